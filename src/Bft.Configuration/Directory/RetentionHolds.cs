using Bft.Protocol.Model;
using static Bft.Configuration.DirectoryCodec;

namespace Bft.Configuration;

/// <summary>The topics for which a witness of 0.3.0 or 0.4.0 has stored a longer retention, when an admin was removed.</summary>
/// <remarks>
/// A hold ends when a later change gives its topic another retention. No new ones are made, because a closed entry keeps
/// everything (D2). A retention is kept as an entry without publishers, whose readers are the consumers of U1.
/// </remarks>
internal sealed class RetentionHolds
{
    private const ulong Ended = 1;

    private readonly Dictionary<Topic, (DirectoryTopic Kept, DirectoryEntry Listed)> _holds = []; // bound: the topics at each removal

    /// <summary>The topics that keep more than the directory says.</summary>
    public IEnumerable<Topic> Topics =>
        _holds.Where(hold => hold.Value.Listed is DirectoryTopic listed && !AreEqual(listed, hold.Value.Kept)).Select(hold => hold.Key);

    /// <summary>Returns an entry with the retention that applies to a topic, or null if it keeps everything.</summary>
    public DirectoryTopic? RetentionOf(ClusterFile cluster, Topic topic) =>
        ListedFor(cluster, topic) is not DirectoryTopic listed ? null
        : _holds.TryGetValue(topic, out (DirectoryTopic Kept, DirectoryEntry Listed) hold) && AreEqual(listed, hold.Listed) ? hold.Kept
        : listed;

    /// <summary>Ends the holds of the topics whose retention has changed, and returns what must be recorded.</summary>
    public List<AdminPart> OnChanged(ClusterFile cluster)
    {
        List<AdminPart> parts = [.. _holds.Where(hold => !AreEqual(hold.Value.Listed, ListedFor(cluster, hold.Key)))
            .Select(hold => PartOf(hold.Value.Kept, hold.Value.Listed, Ended))];
        parts.ForEach(Restore);
        return parts;
    }

    public IEnumerable<AdminPart> Save() => _holds.Values.Select(hold => PartOf(hold.Kept, hold.Listed));

    public void Restore(AdminPart part)
    {
        DirectoryEntry kept = part.Records[0].Entry, listed = part.Records[1].Entry;
        if (part.Records[0].Version == Ended)
        {
            _holds.Remove(new Topic(kept.Name));
        }
        else
        {
            _holds[new Topic(kept.Name)] = ((DirectoryTopic)kept, listed);
        }
    }

    private static AdminPart PartOf(DirectoryTopic kept, DirectoryEntry listed, ulong version = 0) =>
        AdminPart.OfNote(AdminPart.HoldNote) with { Records = [new(kept, version), new(listed, 0)] };

    private static DirectoryEntry ListedFor(ClusterFile cluster, Topic topic)
    {
        if (cluster.PolicyFor(topic) is not { } policy)
        {
            return new Removal(EntryKind.Topic, topic.Name);
        }

        return new DirectoryTopic(topic.Name, [], policy.UntilDone)
        {
            RetainBytes = policy.RetainBytes,
            RetainAge = policy.RetainAge,
            RetainHistoryAge = policy.RetainHistoryAge,
        };
    }
}
