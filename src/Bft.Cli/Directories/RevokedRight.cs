using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Directories;

/// <summary>A right that a new or changed entry takes away. A list replaces the one that applied before.</summary>
/// <param name="Name">The client, or the wildcard, that had the right.</param>
/// <param name="List">The list in which it stood: publish, read or members.</param>
/// <param name="Entry">The topic, prefix or group.</param>
internal sealed record RevokedRight(string Name, string List, string Entry)
{
    public static IEnumerable<RevokedRight> By(DirectoryEdit edit) => edit.Changes.SelectMany(entry => entry switch
    {
        DirectoryTopic topic when EntryBefore(edit, topic.Name) is { } before =>
            Missing(edit, topic, "publish", before.Publishers, topic.Publishers)
                .Concat(Missing(edit, topic, "read", before.Readers, topic.Readers)),
        DirectoryGroup group when edit.Cluster.Directory.GroupOf(group.Name) is { } before =>
            Missing(edit, group, "members", before.Members, group.Members).Concat(Missing(
                edit, group, "read", before.Readers, [.. group.Readers, .. group.Members, $"*@{edit.Organisation.Name}"])),
        DirectoryGroup group when EntryBefore(edit, BuiltInTopics.Progress + group.Name) is { } before =>
            Missing(edit, group, "members", before.Publishers, group.Members).Concat(Missing(
                edit, group with { Name = BuiltInTopics.Dead + group.Name }, "read",
                [.. before.Readers.Except(before.Publishers, StringComparer.Ordinal)], group.Members)),
        _ => [],
    });

    public string Describe()
    {
        string right = List switch { "publish" => "publish to", "read" => "read", _ => "work in" };
        string who = Name.StartsWith('*') ? $"Each client of '{Name}' that the new list omits" : Name;
        return $"{who} loses the right to {right} {Entry}.";
    }

    /// <summary>D5: an entry of cluster.yaml goes on applying, so the directory takes nothing from it.</summary>
    private static DirectoryTopic? EntryBefore(DirectoryEdit edit, string name) =>
        Topic.WhyIllegal(name) is null && edit.Cluster.RulesOf(new Topic(name)) is { Entry: { } entry, Source: var source }
        && (source != PolicySource.File || entry.Name == "*")
            ? entry
            : null;

    private static IEnumerable<RevokedRight> Missing(
        DirectoryEdit edit, DirectoryEntry entry, string list, IReadOnlyList<string> before, IReadOnlyList<string> after)
    {
        return before.Except(after, StringComparer.Ordinal).Where(name => !IsCovered(name))
            .Select(name => new RevokedRight(name, list, entry.Name));

        bool IsCovered(string name) => edit.Cluster.Rules.Clients.ClientWithName(name) is { } client
            ? after.Any(item => DirectoryNames.Means(item, client))
            : after.Contains(EntryReader.AllClients, StringComparer.Ordinal);
    }
}
