using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Node;

/// <summary>
/// D8: keeps all topics of an organisation within its <c>retainBytes</c>, by lowering the limit of the largest ones.
/// Where everybody may publish, only those who have published the most lose messages. It runs on the core's thread.
/// </summary>
internal sealed class StorageShares(BatchStore store)
{
    private const int IntervalTicks = 50;

    /// <summary>Others can fill an organisation's mailboxes, so those may push out at most this part of its share.</summary>
    private const int MailDivisor = 10;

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
        ILookup<(string?, bool), TopicStreams> pools =
            (limited.Length == 0 ? [] : store.Topics).Where(topic => !IsBuiltInKeys(cluster, topic.Topic))
            .ToLookup(topic => (directory.OwnerOf(topic.Topic)?.Name, BuiltInTopics.IsMail(topic.Topic.Name)));
        foreach (Organisation one in limited)
        {
            (TopicStreams[] mail, TopicStreams[] others, long share) =
                ([.. pools[(one.Name, true)]], [.. pools[(one.Name, false)]], one.RetainBytes!.Value);
            long forMail =
                Math.Min(mail.Sum(topic => topic.BodyBytes),
                    Math.Max(share / MailDivisor, share - others.Sum(topic => topic.BodyBytes)));
            FitSenders(mail, forMail, directory);
            Fit([.. others.Select(topic => (topic.Topic, topic.BodyBytes))], share - forMail, only: null);
        }
    }

    /// <summary>S2: returns the retention that the witness applies to a topic.</summary>
    public RetentionPolicy PolicyOf(ClusterFile cluster, Topic topic)
    {
        // A witness whose operator has not added the organisations yet must not delete the directory under a wider entry.
        RetentionPolicy own = topic == ClusterDirectory.Topic || cluster.HasLostItsEntry(topic)
            || cluster.PolicyFor(topic) is not { } policy
            ? RetentionPolicy.KeepAll
            : new RetentionPolicy
            {
                Bytes = IsBuiltInKeys(cluster, topic) ? null : policy.RetainBytes,
                Age = policy.RetainAge,
                HistoryAge = policy.RetainHistoryAge,
            };
        return _limits.TryGetValue(topic, out (long Bytes, IReadOnlySet<PublicKey>? Only) limit)
            ? own with { Bytes = limit.Bytes, Only = limit.Only, IsStrict = true }
            : own;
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

    private static bool IsBuiltInKeys(ClusterFile cluster, Topic topic) =>
        topic == Keys && ReferenceEquals(cluster.EntryFor(topic, out _), BuiltInTopics.Keys);

    /// <summary>Divides the bytes between the senders' organisations, and then between the keys of each.</summary>
    private void FitSenders(TopicStreams[] topics, long bytes, ClusterDirectory directory)
    {
        if (topics.Sum(topic => topic.BodyBytes) <= bytes)
        {
            return;
        }

        StreamLog[] streams = [.. topics.SelectMany(topic => store.StoredIn(topic.Topic))];
        IGrouping<string, KeyValuePair<PublicKey, long>>[] senders =
        [
            .. streams.AggregateBy(log => log.Header.Publisher, 0L, (sum, log) => sum + log.BodyBytes).GroupBy(
                key => directory.ManagedBy(key.Key)?.Name
                    ?? DirectoryNames.OrganisationOf(directory.ClaimOf(key.Key)?.Name ?? "") ?? "",
                StringComparer.Ordinal),
        ];
        long forEach = LevelOf(senders.Select(one => one.Sum(key => key.Value)), bytes);
        HashSet<PublicKey> heavy = [];
        foreach (IGrouping<string, KeyValuePair<PublicKey, long>> one in senders)
        {
            long level = LevelOf(one.Select(key => key.Value), forEach);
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
        long level = LevelOf(sizes.Select(one => one.Bytes), bytes);
        foreach ((Topic topic, _) in sizes.Where(one => one.Bytes > level))
        {
            _limits[topic] = (level, only);
        }
    }
}
