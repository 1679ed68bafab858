using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Node;

/// <summary>
/// D8: keeps all topics of an organisation within its <c>retainBytes</c>, by lowering the limit of the largest ones. It
/// runs on the core's thread.
/// </summary>
internal sealed class StorageShares(BatchStore store)
{
    private const int IntervalTicks = 50;

    /// <summary>Others can fill an organisation's mailboxes, so those may push out at most this part of its share.</summary>
    private const int MailDivisor = 10;

    private readonly Dictionary<(string Organisation, bool IsMail), long> _limits = []; // bound: the organisations
    private long _ticks;

    public void OnTick(ClusterDirectory directory)
    {
        if (_ticks++ % IntervalTicks != 0)
        {
            return;
        }

        _limits.Clear();
        if (!directory.Organisations.Any(one => one.RetainBytes is not null))
        {
            return;
        }

        ILookup<(string, bool), long> sizes = store.Topics.ToLookup(topic => PoolOf(directory, topic.Topic), topic => topic.BodyBytes);
        foreach (Organisation one in directory.Organisations.Where(one => one.RetainBytes is not null))
        {
            long share = one.RetainBytes!.Value;
            long forMail = Math.Min(sizes[(one.Name, true)].Sum(), Math.Max(share / MailDivisor, share - sizes[(one.Name, false)].Sum()));
            Fit((one.Name, true), forMail);
            Fit((one.Name, false), share - forMail);
        }

        void Fit((string, bool) pool, long bytes)
        {
            if (LevelOf(sizes[pool], bytes) is { } level)
            {
                _limits[pool] = level;
            }
        }
    }

    /// <summary>
    /// Returns the highest limit for each topic at which all of them fit into so many bytes, or null if they fit as
    /// they are.
    /// </summary>
    public static long? LevelOf(IEnumerable<long> sizes, long bytes)
    {
        long[] rising = [.. sizes.Order()];
        for (int i = 0; i < rising.Length; bytes -= rising[i++])
        {
            if (bytes / (rising.Length - i) is var level && rising[i] > level)
            {
                return level;
            }
        }

        return null;
    }

    /// <summary>S2: returns the retention that the witness applies to a topic.</summary>
    public RetentionPolicy PolicyOf(ClusterFile cluster, Topic topic)
    {
        // A witness whose operator has not added the organisations yet must not delete the directory under a wider entry.
        RetentionPolicy own = topic == ClusterDirectory.Topic || cluster.PolicyFor(topic) is not { } policy ? RetentionPolicy.KeepAll
            : new RetentionPolicy { Bytes = policy.RetainBytes, Age = policy.RetainAge, HistoryAge = policy.RetainHistoryAge };
        return _limits.Count > 0 && _limits.TryGetValue(PoolOf(cluster.Directory, topic), out long level)
            && (!(own.Bytes <= level) || store.ListOf(topic)?.BodyBytes > level)
            ? own with { Bytes = level, IsStrict = true }
            : own;
    }

    private static (string, bool) PoolOf(ClusterDirectory directory, Topic topic) =>
        (directory.OwnerOf(topic)?.Name ?? "", BuiltInTopics.IsOpenToAll(topic.Name));
}
