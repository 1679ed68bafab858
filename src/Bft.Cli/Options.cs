using System.CommandLine;
using System.CommandLine.Parsing;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli;

/// <summary>Options that several commands share.</summary>
internal static class Options
{
    /// <summary>The runtime's timers cannot wait much longer.</summary>
    private static readonly TimeSpan TimeMax = TimeSpan.FromDays(49);

    public static Option<bool> Json { get; } = new("--json")
    {
        Description = "Print one JSON object per line instead of text.",
        Recursive = true,
    };

    public static Option<bool> Quiet { get; } = new("--quiet", "-q")
    {
        Description = "Print only results, errors and warnings about skipped messages.",
        Recursive = true,
    };

    public static Option<string?> Context { get; } = new("--context")
    {
        HelpName = "NAME",
        Description = "Use the cluster and identity that `bft context add` saved under this name.",
        Recursive = true,
    };

    public static Option<string?> Cluster { get; } = new("--cluster", "-c")
    {
        HelpName = "FILE",
        Description = "Path of cluster.yaml, or of its directory. Default: $BFT_CLUSTER, or the current context.",
    };

    public static Option<string?> Identity { get; } = new("--identity", "-i")
    {
        HelpName = "FILE|NAME",
        Description = "The client key to use: a key file, or a name in the clients/ directory next to cluster.yaml. "
            + "Default: $BFT_IDENTITY, or the client that was there first.",
    };

    /// <summary>How long to wait; null: for ever.</summary>
    public static Option<TimeSpan?> Timeout(string description) => Time("--timeout", description, "-t");

    /// <summary>A time above 0.</summary>
    public static Option<TimeSpan?> Time(string name, string description, params string[] aliases) => new(name, aliases)
    {
        HelpName = "TIME",
        Description = description,
        CustomParser = result =>
        {
            TimeSpan? time = TryParseTime(result.Tokens[0].Value);
            Demand(time is not null, NotADuration(result.Tokens[0].Value), result.AddError);
            return time;
        },
    };

    /// <summary>What something has to be.</summary>
    public static void Demand(bool isMet, string sentence, Action<string> addError)
    {
        if (!isMet)
        {
            addError(sentence);
        }
    }

    /// <summary>What an option's value has to be.</summary>
    public static void Demand<T>(Option<T> option, Func<T, bool> isLegal, string sentence) =>
        option.Validators.Add(result => Demand(result, () => isLegal(result.GetValueOrDefault<T>()!), sentence));

    /// <summary>What a command's options together have to be.</summary>
    public static void Demand(Command command, Func<CommandResult, bool> isLegal, string sentence) =>
        command.Validators.Add(result => Demand(result, () => isLegal(result), sentence));

    private static void Demand(SymbolResult result, Func<bool> isLegal, string sentence)
    {
        try
        {
            Demand(isLegal(), sentence, result.AddError);
        }
        catch (InvalidOperationException)
        {
            // A value is not even of its type, which the parser tells.
        }
    }

    private static string NotADuration(string text) =>
        $"'{PlainText.Escape(text)}' is not a valid duration. Write a positive number with an optional unit "
        + $"(ms, s, m, h or d), such as 30s, at most {TimeMax.Days}d.";

    /// <summary>Reads a duration above 0. A number without a unit counts seconds.</summary>
    internal static TimeSpan? TryParseTime(string text) =>
        (text.Any(char.IsLetter) ? Quantity.Duration(text) : Quantity.Duration(text + "s")) is { } time
        && time > TimeSpan.Zero && time <= TimeMax
            ? time
            : null;
}
