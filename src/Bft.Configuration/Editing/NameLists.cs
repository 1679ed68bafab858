using static Bft.Configuration.EditDraft;

namespace Bft.Configuration;

/// <summary>Turns the names that an admin writes into the lists of an entry.</summary>
internal sealed class NameLists(DirectoryEdit edit, EditDraft draft)
{
    public static IEnumerable<string> ListsOf(DirectoryEntry? entry) => entry switch
    {
        DirectoryTopic topic => topic.Publishers.Concat(topic.Readers),
        DirectoryGroup group => group.Members.Concat(group.Readers),
        _ => [],
    };

    public static DirectoryEntry WithLists(DirectoryEntry entry, Func<IReadOnlyList<string>, string[]> change) => entry switch
    {
        DirectoryTopic topic => topic with { Publishers = change(topic.Publishers), Readers = change(topic.Readers) },
        DirectoryGroup group => group with { Members = change(group.Members), Readers = change(group.Readers) },
        _ => entry,
    };

    public static DirectoryException NoSuchName(string name) => new(TopicConsumers.IsGroup(name)
        ? $"There is no group '{name}'. `bft group list` shows the names."
        : $"There is no client '{name}'. `bft client list` shows the names.");

    public DirectoryEntry Resolved(DirectoryEntry entry)
    {
        Refuse(draft.WhyNot(entry));
        HashSet<string> earlier = [.. ListsOf(draft.Find(entry.Id))];

        // A new entry may copy a wider one, which still names a client that another organisation has removed.
        earlier.UnionWith(entry is DirectoryTopic ? ListsOf(draft.Base.TopicFor(entry.Name)).Where(IsOfOther) : []);
        return WithLists(entry, names => names.Count > DirectoryCodec.NamesMax
            ? throw new DirectoryException(
                $"A list can name at most {DirectoryCodec.NamesMax} clients. Use *@ORGANISATION for more.")
            : [.. names.Select(name => earlier.Contains(name) ? name : Known(draft.ListName(name)))
                .Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)]);
    }

    public void Unlist(string client)
    {
        DirectoryEntry[] naming = [.. draft.Entries.Where(entry => ListsOf(entry).Contains(client, StringComparer.Ordinal))];
        foreach (DirectoryEntry entry in naming)
        {
            draft.Put(WithLists(entry, names => [.. names.Where(other => other != client)]));
        }
    }

    private bool IsOfOther(string name) =>
        name.Contains('@', StringComparison.Ordinal) && DirectoryNames.OrganisationOf(name) != draft.Organisation.Name;

    /// <summary>A mistyped name must not wait for whoever takes it later.</summary>
    private string Known(string name)
    {
        bool isKnown = name == EntryReader.AllClients
            || (name.StartsWith("*@", StringComparison.Ordinal) ? draft.Cluster.Directory.Ownership.Named(name[2..]) is not null
                : draft.Find(new(EntryKind.Client, name)) is { } own ? own is DirectoryClient
                : draft.Cluster.Rules.Clients.ClientWithName(name) is not null);
        if (isKnown)
        {
            return name;
        }

        if (edit.UnknownNames is null || DirectoryNames.OrganisationOf(name) == draft.Organisation.Name)
        {
            throw NoSuchName(name);
        }

        edit.UnknownNames.Add(name);
        return name;
    }
}
