using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>
/// Gives a topic's rules the witness's own notes, and divides the topic's limit between the organisations that publish
/// there (D8). It runs on the core's thread.
/// </summary>
internal sealed class RetentionPolicies(BatchStore store)
{
    public KeptRetentions Kept { get; set; } = new();

    /// <summary>S2: returns the retention that the witness applies to a topic.</summary>
    public RetentionPolicy PolicyOf(ClusterFile cluster, Topic topic)
    {
        TopicRules rules = cluster.RulesOf(topic);
        RetentionPolicy own = rules.Retention(Kept);
        bool isDivided = cluster.Directory.Organisations.Count > 1 && store.ListOf(topic)?.BodyBytes > own.Bytes && !rules.IsState;
#if PLANTED
        isDivided &= !Planted.Is("guest-uses-up-retention");
#endif
        return isDivided ? own with { Limits = Divide(topic, own.Bytes!.Value, cluster) } : own;
    }

    public bool HasWaitingRetention(ClusterFile cluster, Topic topic) => cluster.RulesOf(topic).HasWaitingRetention(Kept);

    public bool AsksForRetention(ClusterFile cluster, Topic topic) => cluster.RulesOf(topic).AsksForRetention(Kept);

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
