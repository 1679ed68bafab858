using System.CommandLine;
using Bft.Configuration;

namespace Bft.Cli.Directories;

/// <summary>The options that set, extend and shorten one list of clients.</summary>
internal sealed class ListOptions(EntryLists list, string name, string who)
{
    private readonly Option<string[]> _add = Names($"--add-{name}", $"Add these to the clients that {who}.");
    private readonly Option<string[]> _remove = Names($"--remove-{name}", $"Take these from the clients that {who}.");

    public Option<string[]> Set { get; } =
        Names($"--{name}", $"The clients that {who}, separated by commas. '*@acme' means all of one organisation, and '*' all.");

    public Option[] All => [Set, _add, _remove];

    /// <exception cref="CommandException">A client that is to be removed would keep its right.</exception>
    public string[] Apply(Session session, DirectoryEdit edit, IReadOnlyList<string> before)
    {
        IEnumerable<string> Given(Option<string[]> option) => (session.Has(option) ? session.Get(option) : [])
            .SelectMany(text => text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
            .Select(item => before.Contains(item, StringComparer.Ordinal) ? item : edit.Draft.ListName(item));
        string[] after =
            [.. (session.Has(Set) ? Given(Set) : before).Concat(Given(_add))
                .Except(Given(_remove), StringComparer.Ordinal)];
        foreach (string removed in Given(_remove))
        {
            ClientEntry? client = edit.Cluster.Rules.Clients.ClientWithName(removed);
            CommandException.ThrowIfAny(
                client is null
                    ? (before.Contains(removed, StringComparer.Ordinal)
                        ? null
                        : $"{_remove.Name}: the list has no '{removed}'.")
                : Array.Find(after, item => DirectoryNames.Means(item, client)) is { } wider
                    ? $"{_remove.Name}: {removed} would keep its right through '{wider}'. Name the others with {Set.Name}."
                : null,
                ExitCode.Invalid);
        }

        edit.ReplacedLists |= session.Has(Set) ? list : EntryLists.None;
        return after;
    }

    private static Option<string[]> Names(string option, string description) =>
        new(option) { HelpName = "NAMES", Description = description };
}

/// <summary>An option for a limit, which the word "none" removes.</summary>
internal sealed class LimitOption<T>
    where T : struct, IComparable<T>
{
    private readonly Func<string, T?> _parse;

    public LimitOption(string name, string helpName, string description, string example, Func<string, T?> parse)
    {
        _parse = parse;
        Option = new(name) { HelpName = helpName, Description = $"{description}, such as {example}, or none." };
        Options.Demand(Option, text => IsNone(text) || parse(text)?.CompareTo(default) > 0,
            $"{name} takes a value above 0 such as {example}, or none.");
    }

    public Option<string> Option { get; }

    public T? Apply(Session session, T? before) =>
        !session.Has(Option) ? before : IsNone(session.Get(Option)) ? null : _parse(session.Get(Option));

    private static bool IsNone(string text) => string.Equals(text, "none", StringComparison.OrdinalIgnoreCase);
}
