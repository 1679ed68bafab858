using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>
/// Says what retention applies to one topic, and divides the topic's own limit between the organisations that publish
/// there (D8). It runs on the core's thread.
/// </summary>
internal sealed class RetentionPolicies(BatchStore store)
{
    private static readonly TimeSpan DoneHistoryAge = TimeSpan.FromMinutes(10);

    public KeptRetentions Kept { get; set; } = new();

    /// <summary>S2: returns the retention that the witness applies to a topic.</summary>
    public RetentionPolicy PolicyOf(ClusterFile cluster, Topic topic)
    {
        if (cluster.WaitingOwnerOf(topic) is not null)
        {
            // B8: the restored retention may be one that the owner had replaced.
            return RetentionPolicy.KeepAll;
        }

        RetentionPolicy own = OwnPolicyOf(cluster, topic).Keeping(cluster.EnforcedPromiseOf(topic));
        bool isDivided = cluster.Directory.Organisations.Count > 1 && store.ListOf(topic)?.BodyBytes > own.Bytes && !Payers.IsState(topic);
#if PLANTED
        isDivided &= !Planted.Is("guest-uses-up-retention");
#endif
        return isDivided ? own with { Limits = Divide(topic, own.Bytes!.Value, cluster) } : own;
    }

    public bool HasWaitingRetention(ClusterFile cluster, Topic topic) => cluster.WaitingOwnerOf(topic) is not null
        && OwnPolicyOf(cluster, topic).Keeping(cluster.EnforcedPromiseOf(topic)).MayDelete;

    private RetentionPolicy OwnPolicyOf(ClusterFile cluster, Topic topic)
    {
        // A witness whose operator has not added the organisations yet must not delete the directory under a wider entry.
        if (topic == ClusterDirectory.Topic || Kept.RetentionOf(cluster, topic) is not { } policy)
        {
            return RetentionPolicy.KeepAll;
        }

        RetentionPolicy own = new()
        {
            Bytes = Payers.IsBuiltInKeys(cluster, topic) ? null : policy.RetainBytes,
            Age = policy.RetainAge,
            HistoryAge = policy.RetainHistoryAge,
            Consumers = policy.Consumers is [] ? RetentionPolicy.KeepAll.Consumers : policy.Consumers,
        };

        // U3: without a limit of its own, the topic keeps only what its consumers need.
        // Nobody has asked for that in a mailbox or in dead letters, which name their reader by themselves (M1).
        bool keepsOnlyNeeded = own is { Consumers: [_, ..], Bytes: null, Age: null } && !Payers.IsState(topic)
            && BuiltInTopics.ReaderOf(topic.Name) is null;
        return keepsOnlyNeeded ? own with { Bytes = 0, HistoryAge = DoneHistoryAge } : own;
    }

    public bool AsksForRetention(ClusterFile cluster, Topic topic) =>
        !Payers.IsState(topic) && OwnPolicyOf(cluster, topic) != RetentionPolicy.KeepAll;

    private static long BytesOf(IEnumerable<StreamLog> streams) => streams.Sum(log => log.BodyBytes);

    /// <summary>Only the organisations above an equal part lose messages. The clients of cluster.yaml count as the owner's.</summary>
    private IEnumerable<ByteLimit> Divide(Topic topic, long bytes, ClusterFile cluster)
    {
        ClusterDirectory directory = cluster.Directory;
        Organisation? owner = directory.OwnerOf(topic);
        IGrouping<PublicKey, StreamLog>[] all = [.. store.StoredIn(topic).GroupBy(log => log.Header.Publisher)];
        HashSet<PublicKey> unknown = [.. all.Select(key => key.Key).Where(key => Payers.IsUnknown(key, cluster))];
        if (unknown.Count > 0)
        {
            yield return new ByteLimit(bytes, unknown);
        }

        ILookup<string?, IGrouping<PublicKey, StreamLog>> senders = all.Where(key => !unknown.Contains(key.Key)).ToLookup(
            key => owner is null || Payers.IsGuest(key.Key, owner, directory) ? directory.OrganisationOf(key.Key) : null,
            StringComparer.Ordinal);
        long level = LevelOf(senders.Select(keys => keys.Sum(BytesOf)), bytes);
        foreach (IEnumerable<IGrouping<PublicKey, StreamLog>> keys in senders)
        {
            yield return new ByteLimit(level, keys.Count() == all.Length ? null : keys.Select(key => key.Key).ToHashSet());
        }
    }

    /// <summary>Returns the highest limit for each size at which all of them fit into so many bytes.</summary>
    private static long LevelOf(IEnumerable<long> sizes, long bytes)
    {
        long[] rising = [.. sizes.Order()];
        for (int i = 0; i < rising.Length; bytes -= rising[i++])
        {
            if (bytes / (rising.Length - i) is var level && rising[i] > level)
            {
                return level;
            }
        }

        return long.MaxValue;
    }
}
