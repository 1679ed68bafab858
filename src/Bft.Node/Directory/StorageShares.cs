using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Node;

/// <summary>
/// D8: keeps all topics of an organisation within its <c>retainBytes</c>. It runs on the core's thread.
/// </summary>
/// <remarks>
/// The share is divided between ranks, and a rank's part between its entries, so a prefix counts once however many
/// topics somebody opens under it. Where other organisations publish, only those who have sent the most lose messages.
/// </remarks>
internal sealed class StorageShares(BatchStore store)
{
    private const int IntervalTicks = 50;

    private static readonly Topic Keys = new(BuiltInTopics.Keys.Name);

    private readonly Dictionary<Topic, (long Bytes, IReadOnlySet<PublicKey>? Only)> _limits = []; // bound: the topics
    private long _ticks;

    public void OnTick(ClusterFile cluster)
    {
        if (_ticks++ % IntervalTicks != 0)
        {
            return;
        }

        _limits.Clear();
        ClusterDirectory directory = cluster.Directory;
        if (store.ListOf(Keys) is { } keys && IsBuiltInKeys(cluster, Keys))
        {
            FitSenders([keys], BuiltInTopics.Keys.RetainBytes!.Value, directory);
        }

        Organisation[] limited = [.. directory.Organisations.Where(one => one.RetainBytes is not null)];
        ILookup<string?, TopicStreams> owned =
            (limited.Length == 0 ? [] : store.Topics).Where(topic => !IsBuiltInKeys(cluster, topic.Topic))
            .ToLookup(topic => directory.OwnerOf(topic.Topic)?.Name, StringComparer.Ordinal);
        foreach (Organisation one in limited.Where(one => BytesOf(owned[one.Name]) > one.RetainBytes))
        {
            FitOrganisation(one, owned[one.Name], cluster);
        }
    }

    /// <summary>S2: returns the retention that the witness applies to a topic.</summary>
    public RetentionPolicy PolicyOf(ClusterFile cluster, Topic topic)
    {
        RetentionPolicy own = OwnPolicyOf(cluster, topic);
        return _limits.TryGetValue(topic, out (long Bytes, IReadOnlySet<PublicKey>? Only) limit)
            ? own with { Bytes = limit.Bytes, Only = limit.Only, IsStrict = true }
            : own;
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
    private static bool AsksForRetention(ClusterFile cluster, Topic topic) =>
        BuiltInTopics.Split(topic.Name) is not (BuiltInTopics.Progress or BuiltInTopics.Gateway, _)
        && OwnPolicyOf(cluster, topic) != RetentionPolicy.KeepAll;

    private static long BytesOf(IEnumerable<TopicStreams> topics) => topics.Sum(topic => topic.BodyBytes);

    /// <summary>Returns the organisation that a key has published for, or null for a client of cluster.yaml.</summary>
    private static string? SenderOf(PublicKey key, ClusterDirectory directory) =>
        (directory.ManagedBy(key) ?? directory.Organisations.FirstOrDefault(one => directory.HasNamed(one.Name, key)))?.Name;

    private static bool IsBuiltInKeys(ClusterFile cluster, Topic topic) =>
        topic == Keys && ReferenceEquals(cluster.EntryFor(topic, out _), BuiltInTopics.Keys);

    private void FitOrganisation(Organisation owner, IEnumerable<TopicStreams> topics, ClusterFile cluster)
    {
        ILookup<bool, TopicStreams> isMail = topics.ToLookup(topic => BuiltInTopics.IsMail(topic.Topic.Name));
        IEnumerable<Entry> entries = isMail[false]
            .GroupBy(topic => (cluster.EntryFor(topic.Topic, out _)?.Name, Asks: AsksForRetention(cluster, topic.Topic)))
            .Select(entry => new Entry([.. entry], entry.Key.Asks, HasGuests(entry, owner, cluster.Directory)));
        IGrouping<int, Entry>[] ranks = [.. entries.GroupBy(entry => entry.Rank).OrderBy(rank => rank.Key)];
        long[] parts = ShareLevels.ByRank(
            [.. ranks.Select(rank => rank.Sum(entry => entry.Bytes)), BytesOf(isMail[true])], owner.RetainBytes!.Value);
        foreach ((IGrouping<int, Entry> rank, long part) in ranks.Zip(parts))
        {
            FitEntries([.. rank], part, cluster.Directory);
        }

        FitSenders([.. isMail[true]], parts[^1], cluster.Directory);
    }

    /// <summary>The stored streams decide and not the lists, because a guest's messages outlast its right.</summary>
    private bool HasGuests(IEnumerable<TopicStreams> topics, Organisation owner, ClusterDirectory directory) =>
        directory.Organisations.Count > 1
        && topics.SelectMany(topic => store.StoredIn(topic.Topic)).Select(log => log.Header.Publisher).Any(key =>
            !directory.HasNamed(owner.Name, key) && SenderOf(key, directory) is { } sender && sender != owner.Name);

    private void FitEntries(Entry[] entries, long bytes, ClusterDirectory directory)
    {
        long level = ShareLevels.LevelOf(entries.Select(entry => entry.Bytes), bytes);
        foreach (Entry entry in entries.Where(entry => entry.Bytes > level))
        {
            if (entry.HasGuests)
            {
                FitSenders(entry.Topics, level, directory);
            }
            else
            {
                Fit([.. entry.Topics.Select(topic => (topic.Topic, topic.BodyBytes))], level, only: null);
            }
        }
    }

    /// <summary>Divides the bytes between the senders' organisations, and then between the keys of each.</summary>
    private void FitSenders(TopicStreams[] topics, long bytes, ClusterDirectory directory)
    {
        if (BytesOf(topics) <= bytes)
        {
            return;
        }

        StreamLog[] streams = [.. topics.SelectMany(topic => store.StoredIn(topic.Topic))];
        IGrouping<string, KeyValuePair<PublicKey, long>>[] senders =
        [
            .. streams.AggregateBy(log => log.Header.Publisher, 0L, (sum, log) => sum + log.BodyBytes)
                .GroupBy(key => SenderOf(key.Key, directory) ?? "", StringComparer.Ordinal),
        ];
        long forEach = ShareLevels.LevelOf(senders.Select(one => one.Sum(key => key.Value)), bytes);
        HashSet<PublicKey> heavy = [];
        foreach (IGrouping<string, KeyValuePair<PublicKey, long>> one in senders)
        {
            long level = ShareLevels.LevelOf(one.Select(key => key.Value), forEach);
            heavy.UnionWith(one.Where(key => key.Value > level).Select(key => key.Key));
        }

        ILookup<bool, StreamLog> isHeavy = streams.ToLookup(log => heavy.Contains(log.Header.Publisher));
        Fit(
            [.. isHeavy[true].GroupBy(log => log.Header.Topic, (topic, logs) => (topic, logs.Sum(log => log.BodyBytes)))],
            bytes - isHeavy[false].Sum(log => log.BodyBytes),
            heavy);
    }

    private void Fit((Topic Topic, long Bytes)[] sizes, long bytes, IReadOnlySet<PublicKey>? only)
    {
        long level = ShareLevels.LevelOf(sizes.Select(one => one.Bytes), bytes);
        foreach ((Topic topic, _) in sizes.Where(one => one.Bytes > level))
        {
            _limits[topic] = (level, only);
        }
    }

    /// <summary>The topics to which one entry applies.</summary>
    private sealed record Entry(TopicStreams[] Topics, bool HasRetention, bool HasGuests)
    {
        public long Bytes => BytesOf(Topics);

        /// <summary>Rank 0 is cut last.</summary>
        public int Rank => (HasRetention ? 1 : 0) + (HasGuests ? 1 : 0);
    }
}
