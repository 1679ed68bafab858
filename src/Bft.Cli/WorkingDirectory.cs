using System.CommandLine;
using System.CommandLine.Parsing;
using Bft.Cli.Clusters;

namespace Bft.Cli;

/// <summary>Explains why a relative path cannot be used when the working directory has been deleted.</summary>
/// <remarks>The runtime only says "Unable to find the specified file". Absolute paths work as usual.</remarks>
internal static class WorkingDirectory
{
    private static readonly string[] PathNames = ["FILE", "DIR", "PATH"];

    /// <summary>Returns null if the working directory exists or the command needs none.</summary>
    public static string? ProblemOf(ParseResult parse)
    {
        if (Exists() || parse.Action != parse.CommandResult.Command.Action
            || Paths(parse).FirstOrDefault(path => path != "-" && !Path.IsPathRooted(path)) is not { } relative)
        {
            return null;
        }

        return $"the working directory no longer exists, so the relative path '{relative}' cannot be used. "
            + "Change to another directory, or give an absolute path.";
    }

    private static bool Exists()
    {
        try
        {
            return Directory.GetCurrentDirectory().Length > 0;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private static IEnumerable<string> Paths(ParseResult parse)
    {
        Command command = parse.CommandResult.Command;
        IEnumerable<string> options = command.Options
            .Where(option => IsPath(option.HelpName))
            .Select(parse.GetResult).OfType<OptionResult>()
            .SelectMany(result => result.Implicit ? DefaultOf(result.Option) : result.Tokens.Select(token => token.Value))

            // --identity also takes a client's name.
            .Where(value => value != parse.GetValue(Options.Identity) || value.Contains('/', StringComparison.Ordinal));
        IEnumerable<string> arguments = command.Arguments
            .Where(argument => IsPath(argument.Name))
            .SelectMany(argument => parse.GetResult(argument)?.Tokens ?? [])
            .Select(token => token.Value);
        bool usesVariable = command.Options.Contains(Options.Cluster) && parse.GetValue(Options.Cluster) is null;
        return usesVariable && Environment.GetEnvironmentVariable(ClusterFolder.ClusterVariable) is { Length: > 0 } cluster
            ? [cluster, .. options, .. arguments]
            : [.. options, .. arguments];
    }

    private static string[] DefaultOf(Option option) => option.HasDefaultValue && option.GetDefaultValue() is string path ? [path] : [];

    private static bool IsPath(string? name) => name is not null && PathNames.Any(word => name.StartsWith(word, StringComparison.Ordinal));
}
