using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Node;

/// <summary>
/// D8: keeps all topics of an organisation within its <c>retainBytes</c>, and divides a topic's own limit between the
/// organisations that publish there. It runs on the core's thread.
/// </summary>
/// <remarks>
/// The share is divided between ranks, and a rank's part between its entries, so a prefix counts once however many
/// topics somebody opens under it. What guests have sent ranks below the owner's messages in the same topic.
/// </remarks>
internal sealed class StorageShares(BatchStore store)
{
    private const int IntervalTicksMin = 25;
    private const int MailRank = 3;

    /// <summary>Each limit costs a pass over its topic's streams, so very many keys of similar sizes share one.</summary>
    private const int KeyGroupsMax = 16;

    private static readonly Topic Keys = new(BuiltInTopics.Keys.Name);

    private readonly Dictionary<Topic, List<ByteLimit>> _limits = []; // bound: the topics, times the organisations
    private long _ticks = IntervalTicksMin;

    /// <summary>Measures right after retention has run, so that no bytes count which their topic's own limit deletes anyway.</summary>
    public void OnTick(ClusterFile cluster, bool hasRetentionRun)
    {
        if (++_ticks < IntervalTicksMin || !hasRetentionRun)
        {
            return;
        }

        _ticks = 0;
        _limits.Clear();
        ClusterDirectory directory = cluster.Directory;
        if (store.ListOf(Keys)?.BodyBytes > BuiltInTopics.Keys.RetainBytes && IsBuiltInKeys(cluster, Keys))
        {
            FitSenders(store.StoredIn(Keys), BuiltInTopics.Keys.RetainBytes!.Value, directory);
        }

        Organisation[] limited = [.. directory.Organisations.Where(one => one.RetainBytes is not null)];
        ILookup<string?, TopicStreams> owned =
            (limited.Length == 0 ? [] : store.Topics).Where(topic => !IsBuiltInKeys(cluster, topic.Topic))
            .ToLookup(topic => directory.OwnerOf(topic.Topic)?.Name, StringComparer.Ordinal);
        foreach (Organisation one in limited.Where(one => owned[one.Name].Sum(topic => topic.BodyBytes) > one.RetainBytes))
        {
            FitOrganisation(one, owned[one.Name], cluster);
        }
    }

    /// <summary>S2: returns the retention that the witness applies to a topic.</summary>
    public RetentionPolicy PolicyOf(ClusterFile cluster, Topic topic)
    {
        RetentionPolicy own = OwnPolicyOf(cluster, topic);
        IEnumerable<ByteLimit>? limits = _limits.GetValueOrDefault(topic);
        bool isDivided = cluster.Directory.Organisations.Count > 1 && store.ListOf(topic)?.BodyBytes > own.Bytes && !IsState(topic);
#if PLANTED
        isDivided &= !Planted.Is("guest-uses-up-retention");
#endif
        return own with
        {
            Limits = isDivided ? Divide(topic, own.Bytes!.Value, cluster).Concat(limits ?? []) : limits?.Append(new ByteLimit(own.Bytes)),
        };
    }

    // A witness whose operator has not added the organisations yet must not delete the directory under a wider entry.
    private static RetentionPolicy OwnPolicyOf(ClusterFile cluster, Topic topic) =>
        topic == ClusterDirectory.Topic || cluster.HasLostItsEntry(topic) || cluster.PolicyFor(topic) is not { } policy
            ? RetentionPolicy.KeepAll
            : new RetentionPolicy
            {
                Bytes = IsBuiltInKeys(cluster, topic) ? null : policy.RetainBytes,
                Age = policy.RetainAge,
                HistoryAge = policy.RetainHistoryAge,
            };

    /// <summary>The retention of a group's or gateway's state is meant to delete only what a snapshot has replaced.</summary>
    private static bool IsState(Topic topic) => BuiltInTopics.Split(topic.Name) is (BuiltInTopics.Progress or BuiltInTopics.Gateway, _);

    private static bool AsksForRetention(ClusterFile cluster, Topic topic) =>
        !IsState(topic) && OwnPolicyOf(cluster, topic) != RetentionPolicy.KeepAll;

    private static long BytesOf(IEnumerable<StreamLog> streams) => streams.Sum(log => log.BodyBytes);

    private static bool IsBuiltInKeys(ClusterFile cluster, Topic topic) =>
        topic == Keys && ReferenceEquals(cluster.EntryFor(topic, out _), BuiltInTopics.Keys);

    private static bool IsGuest(PublicKey key, Organisation owner, ClusterDirectory directory) =>
        !directory.HasNamed(owner.Name, key) && directory.OrganisationOf(key) is { } sender && sender != owner.Name;

    /// <summary>A witness that lags may store a key's batches before it reads whose key that is.</summary>
    private static bool IsUnknown(PublicKey key, ClusterFile cluster) =>
        cluster.Directory.Organisations.Count > 1 && cluster.Directory.OrganisationOf(key) is null && cluster.NameOf(key) is null;

    /// <summary>Only the organisations above an equal part lose messages. The clients of cluster.yaml count as the owner's.</summary>
    private IEnumerable<ByteLimit> Divide(Topic topic, long bytes, ClusterFile cluster)
    {
        ClusterDirectory directory = cluster.Directory;
        Organisation? owner = directory.OwnerOf(topic);
        IGrouping<PublicKey, StreamLog>[] all = [.. store.StoredIn(topic).GroupBy(log => log.Header.Publisher)];
        HashSet<PublicKey> unknown = [.. all.Select(key => key.Key).Where(key => IsUnknown(key, cluster))];
        if (unknown.Count > 0)
        {
            yield return new ByteLimit(bytes, unknown);
        }

        ILookup<string?, IGrouping<PublicKey, StreamLog>> senders = all.Where(key => !unknown.Contains(key.Key)).ToLookup(
            key => owner is null || IsGuest(key.Key, owner, directory) ? directory.OrganisationOf(key.Key) : null,
            StringComparer.Ordinal);
        long level = ShareLevels.LevelOf(senders.Select(keys => keys.Sum(BytesOf)), bytes);
        foreach (IEnumerable<IGrouping<PublicKey, StreamLog>> keys in senders)
        {
            yield return new ByteLimit(level, keys.Count() == all.Length ? null : keys.Select(key => key.Key).ToHashSet());
        }
    }

    private void FitOrganisation(Organisation owner, IEnumerable<TopicStreams> topics, ClusterFile cluster)
    {
#if PLANTED
        if (Planted.Is("guest-pushes-out-other-topics"))
        {
            FitTopics(topics.SelectMany(topic => store.StoredIn(topic.Topic)), owner.RetainBytes!.Value);
            return;
        }
#endif
        ILookup<Pool, StreamLog> pools = topics.SelectMany(topic => PoolsOf(topic.Topic, owner, cluster))
            .ToLookup(stream => IsUnknown(stream.Log.Header.Publisher, cluster) ? Pool.Unknown : stream.Pool, stream => stream.Log);
        FitSenders(pools[Pool.Unknown], owner.RetainBytes!.Value, cluster.Directory);
        IGrouping<int, Pool>[] ranks =
            [.. pools.Select(pool => pool.Key).Except([Pool.Unknown]).GroupBy(pool => pool.Rank).OrderBy(rank => rank.Key)];
        long[] parts = ShareLevels.ByRank(
            [.. ranks.Select(rank => rank.Sum(pool => BytesOf(pools[pool])))], owner.RetainBytes!.Value);
        foreach ((IGrouping<int, Pool> rank, long part) in ranks.Zip(parts))
        {
            long level = ShareLevels.LevelOf(rank.Select(pool => BytesOf(pools[pool])), part);
            foreach (Pool pool in rank.Where(pool => BytesOf(pools[pool]) > level))
            {
                if (pool.Entry is null)
                {
                    FitSenders(pools[pool], level, cluster.Directory);
                }
                else
                {
                    FitTopics(pools[pool], level);
                }
            }
        }
    }

    private IEnumerable<(Pool Pool, StreamLog Log)> PoolsOf(Topic topic, Organisation owner, ClusterFile cluster)
    {
        if (BuiltInTopics.IsMail(topic.Name))
        {
            return store.StoredIn(topic).Select(log => (new Pool(MailRank, null), log));
        }

        Pool own = new(AsksForRetention(cluster, topic) ? 1 : 0, cluster.EntryFor(topic, out _)?.Name ?? "");
        Pool guests = new(own.Rank + 1, null);
        return store.StoredIn(topic)
            .Select(log => (IsGuest(log.Header.Publisher, owner, cluster.Directory) ? guests : own, log));
    }

    /// <summary>Divides the bytes between the senders' organisations, and then between the keys of each.</summary>
    private void FitSenders(IEnumerable<StreamLog> streams, long bytes, ClusterDirectory directory)
    {
        ILookup<string?, StreamLog> senders =
            streams.ToLookup(log => directory.OrganisationOf(log.Header.Publisher), StringComparer.Ordinal);
        long forEach = ShareLevels.LevelOf(senders.Select(BytesOf), bytes);
        foreach (IEnumerable<StreamLog> sender in senders)
        {
            ILookup<PublicKey, StreamLog> keys = sender.ToLookup(log => log.Header.Publisher);
            long level = ShareLevels.LevelOf(keys.Select(BytesOf), forEach);
            IEnumerable<StreamLog>[] heavy = [.. keys.Where(key => BytesOf(key) > level).OrderBy(BytesOf)];
            foreach (IEnumerable<StreamLog>[] group in heavy.Chunk((heavy.Length / KeyGroupsMax) + 1))
            {
                FitTopics(group.SelectMany(key => key), group.Length * level);
            }
        }
    }

    /// <summary>Lowers the largest topics of these streams until all of them fit.</summary>
    private void FitTopics(IEnumerable<StreamLog> streams, long bytes)
    {
        ILookup<Topic, StreamLog> topics = streams.ToLookup(log => log.Header.Topic);
        long level = ShareLevels.LevelOf(topics.Select(BytesOf), bytes);
        foreach (IGrouping<Topic, StreamLog> topic in topics.Where(topic => BytesOf(topic) > level))
        {
            _limits.TryAdd(topic.Key, []);
            _limits[topic.Key].Add(new ByteLimit(level, topic.Select(log => log.Header.Publisher).ToHashSet(), IsStrict: true));
        }
    }

    /// <summary>Streams that count as one.</summary>
    /// <param name="Rank">Rank 0 is cut last.</param>
    /// <param name="Entry">The entry that applies to the owner's own streams, or null for guests and mail.</param>
    private readonly record struct Pool(int Rank, string? Entry)
    {
        /// <summary>The streams of unknown keys, which count against nobody and have a share of their own.</summary>
        public static Pool Unknown => new(-1, null);
    }
}
