extern alias Simulator;

using System.CommandLine;
using System.Text.RegularExpressions;
using Bft.Cli;
using Bft.Style.Tests;

namespace Bft.Manual.Tests.Support;

/// <summary>Finds the calls of <c>bft</c> in shell text, and checks them with the programs' own parsers.</summary>
internal static class CommandLine
{
    private const string Token = """
        (?<end>\#.*|\d?>&\d|(&>|\d?>>?|<(?!\())\ *\S+|[$<]?\(|[\n;|&)])
        |(?<word>('[^']*'|"[^"]*"|[^\s;|&()<>'"$]|\$(?!\())+)
        """;

    private static readonly string[] Scripts = ["test", "lint", "pack", "install"];
    private static readonly string[] BeforeCommand = ["do", "then", "if", "until", "while", "!", "sudo", "time", "--"];

    public static Command Root { get; } = Parse([]).RootCommandResult.Command;

    /// <summary>Returns the arguments of each call. A variable is taken for the value 1.</summary>
    public static IEnumerable<string[]> CallsIn(string shell)
    {
        List<string> words = [];
        foreach (Match token in Regex.Matches(shell.Replace("\\\n", " ", StringComparison.Ordinal) + "\n", Token, RegexOptions.IgnorePatternWhitespace))
        {
            if (token.Groups["word"].Success)
            {
                words.Add(Regex.Replace(Regex.Replace(token.Value, @"\$\{?\w+\}?", "1"), "['\"]", ""));
                continue;
            }

            int program = Enumerable.Range(0, words.Count).FirstOrDefault(index => IsProgram(words, index), -1);
            if (program >= 0)
            {
                yield return [.. words.Skip(program + 1)];
            }

            words.Clear();
        }
    }

    /// <summary>Returns the error that the program would print for these arguments, or null.</summary>
    public static string? ProblemOf(string[] arguments) =>
        IsScript(arguments) ? UnknownNameIn(arguments) : UsageProblem.Of(Parse(arguments));

    /// <summary>Checks only the names of the command and the options, because a sentence may leave the rest out.</summary>
    public static string? UnknownNameIn(string[] arguments)
    {
        string[] options = [.. arguments.Where(word => Regex.IsMatch(word, "^--[a-z]")).Select(word => word.Split('=')[0])];
        if (IsScript(arguments))
        {
            string script = Repository.Text($"scripts/{arguments[0]}.sh");
            return options.FirstOrDefault(option => !script.Contains(option, StringComparison.Ordinal));
        }

        Command command = Parse(arguments).CommandResult.Command;
        string? next = arguments.ElementAtOrDefault(command is RootCommand ? 0 : Array.IndexOf(arguments, command.Name) + 1);
        if (command.Subcommands.Count > 0 && next is [>= 'a' and <= 'z', ..])
        {
            return next;
        }

        Option[] known = [.. command.Options, .. Root.Options.Where(option => option.Recursive)];
        return options.FirstOrDefault(name => !known.Any(option => option.Name == name || option.Aliases.Contains(name)));
    }

    private static bool IsScript(string[] arguments) => arguments is [var first, ..] && Scripts.Contains(first);

    /// <summary>"bft" is also the name of a namespace, a release and a user.</summary>
    private static bool IsProgram(List<string> words, int index) => words[index] is "bft" or "./bft"
        && (words.Take(index).All(word => word.Contains('=', StringComparison.Ordinal))
            || BeforeCommand.Contains(words[index - 1])
            || (words[index - 1] != "-n" && Root.Subcommands.Any(command => command.Name == words.ElementAtOrDefault(index + 1))));

    private static ParseResult Parse(string[] arguments)
    {
        using Simulator::Bft.Cli.Interruption simulation = new();
        return arguments switch
        {
            ["sim", .. var rest] => Simulator::Bft.Sim.SimCommand.Create(simulation, Simulator::Bft.Sim.PlantedBugs.Perform).Parse(rest),
            ["bench" or "plan", ..] => Bench.Program.Create().Parse(arguments),
            _ => BftCommand.Parse(arguments),
        };
    }
}
