using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>B4: knows the topics that have had a retention in the directory since this witness started, even if it has ended.</summary>
/// <remarks>After a restore, a newer snapshot may have deleted messages under it. Only the core's thread uses this.</remarks>
internal sealed class FormerRetentions
{
    private readonly Dictionary<string, bool> _atStart = new(StringComparer.Ordinal); // bound: the directory's entries
    private readonly HashSet<string> _since = new(StringComparer.Ordinal); // bound: the bytes that D7 allows each admin

    public FormerRetentions(ClusterDirectory atStart)
    {
        IEnumerable<DirectoryEntry> entries = atStart.Organisations
            .SelectMany(one => atStart.EntriesOf(one.Name)?.Records.Values ?? []).Select(signed => signed.Record.Entry);
        foreach (DirectoryEntry entry in entries.Where(entry => entry is DirectoryTopic || Deletes(entry)))
        {
            _atStart[entry.Name] = _atStart.GetValueOrDefault(entry.Name) || Deletes(entry);
        }
    }

    public void OnRead(DirectoryEntry entry)
    {
        if (Deletes(entry))
        {
            _since.Add(entry.Name);
        }
    }

    public bool Includes(Topic topic)
    {
        // An order's records are kept as long as the messages that they order.
        string[] patterns = [.. TopicPatterns.Matching(BuiltInTopics.OrderedBy(topic.Name) ?? topic.Name)];
        return patterns.Any(_since.Contains) || (patterns.FirstOrDefault(_atStart.ContainsKey) is { } closest && _atStart[closest]);
    }

    private static bool Deletes(DirectoryEntry entry) =>
        entry is DirectoryTopic { RetainBytes: not null } or DirectoryTopic { RetainAge: not null } or TopicConsumers { Consumers: [_, ..] };
}
