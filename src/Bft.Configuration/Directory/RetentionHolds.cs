using Bft.Protocol.Model;
using static Bft.Configuration.DirectoryCodec;

namespace Bft.Configuration;

/// <summary>D2: the topics that keep the retention which they had before an admin's records were voided.</summary>
/// <remarks>
/// Voiding can bring a topic under another retention in many ways, so only the results are compared. A hold ends when a later
/// change gives its topic another retention. An admin that adopts an entry or changes a list has not chosen to delete anything.
/// A retention is kept as an entry without publishers, whose readers are the consumers of U1.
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

    /// <summary>Takes a change of the admins, which ends no hold, and returns what must be recorded.</summary>
    /// <param name="before">The settings with the records of the earlier admins.</param>
    /// <param name="after">The present settings.</param>
    /// <param name="affected">The topics whose entries may have been voided.</param>
    public List<AdminPart> OnAdminsChanged(ClusterFile before, ClusterFile after, IEnumerable<Topic> affected)
    {
        List<AdminPart> parts = [];
        foreach (Topic topic in _holds.Keys.Union(affected).ToArray())
        {
            DirectoryEntry earlier = ListedFor(before, topic), listed = ListedFor(after, topic);
            (DirectoryTopic Kept, DirectoryEntry Listed) hold = _holds.GetValueOrDefault(topic);
            if (!AreEqual(listed, earlier))
            {
                DirectoryTopic kept = (AreEqual(earlier, hold.Listed) ? hold.Kept : earlier as DirectoryTopic) ?? Unlimited(topic.Name);
                bool hasConsumers = kept.Readers is [_, ..] || listed is DirectoryTopic { Readers: [_, ..] };
                parts.Add(PartOf(hasConsumers ? Unlimited(topic.Name) : Longer(kept, listed), listed));
            }
        }

        parts.ForEach(Restore);
        return parts;
    }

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

    private static DirectoryTopic Unlimited(string name) => new(name, [], []);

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

    private static DirectoryTopic Longer(DirectoryTopic one, DirectoryEntry entry) => entry is not DirectoryTopic other ? one : one with
    {
        RetainBytes = Higher(one.RetainBytes, other.RetainBytes),
        RetainAge = Higher(one.RetainAge, other.RetainAge),
        RetainHistoryAge = Higher(one.RetainHistoryAge, other.RetainHistoryAge),
    };

    private static T? Higher<T>(T? one, T? other)
        where T : struct => one is null || other is null ? null : new[] { one, other }.Max();
}
