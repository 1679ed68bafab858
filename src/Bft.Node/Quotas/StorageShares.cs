using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>
/// D8: keeps all topics of an organisation within its <c>retainBytes</c>, and divides a topic's own limit between the
/// organisations that publish there. It runs on the core's thread.
/// </summary>
/// <remarks>
/// An organisation's own messages may fill its share, and what others can send gets the rest, so it never deletes them.
/// Each of these accounts loses one range at a time until it fits. A prefix counts once, however many topics it has.
/// </remarks>
internal sealed class StorageShares(BatchStore store)
{
    private const int MailRank = 2;

    /// <summary>Without a reserve, a full share would delete the least important messages before anybody could read them.</summary>
    private const int ReserveDivisor = 10;

    private static readonly TimeSpan DoneHistoryAge = TimeSpan.FromMinutes(10);
    private static readonly Topic Keys = new(BuiltInTopics.Keys.Name);

    private enum Account
    {
        Own,
        DeadLetters,
        Guests,
        ForeignMail,
        UnknownKeys,
    }

    public KeptRetentions Kept { get; set; } = new();

    /// <inheritdoc cref="SharedRetention"/>
    public List<DeletionPlan> CutToShares(ClusterFile cluster, Func<DeletionPlan, bool> mayDelete, PromisedShares? promised = null)
    {
        List<DeletionPlan> all = [];
        ClusterDirectory directory = cluster.Directory;
        Func<StreamHeader, object?>[] bySender = [stream => directory.OrganisationOf(stream.Publisher), stream => stream.Publisher];
        if (store.ListOf(Keys)?.BodyBytes > BuiltInTopics.Keys.RetainBytes && IsBuiltInKeys(cluster, Keys))
        {
            Fit([new DeletionOrder(Begin(store.StoredIn(Keys)), bySender)], BuiltInTopics.Keys.RetainBytes!.Value, mayDelete);
        }

        Organisation[] limited = [.. directory.Organisations.Where(one => one.RetainBytes is not null && !cluster.IsWaiting(one.Name))];
        ILookup<string?, TopicStreams> owned =
            (limited.Length == 0 ? [] : store.Topics)
            .Where(topic => !IsBuiltInKeys(cluster, topic.Topic) && cluster.EnforcedPromiseOf(topic.Topic) is null)
            .ToLookup(topic => directory.OwnerOf(topic.Topic)?.Name, StringComparer.Ordinal);

        // Anybody may write to the mailbox of a client of cluster.yaml. If that has no owner, the sender pays.
        ILookup<string?, StreamLog> sent = owned[null].Where(topic => BuiltInTopics.IsMail(topic.Topic.Name))
            .SelectMany(topic => store.StoredIn(topic.Topic))
            .ToLookup(log => directory.OrganisationOf(log.Header.Publisher), StringComparer.Ordinal);
        foreach (Organisation one in limited)
        {
            ILookup<bool, TopicStreams> topics = owned[one.Name].ToLookup(topic => BuiltInTopics.OrderedBy(topic.Topic.Name) is not null);
            long share = one.RetainBytes!.Value;
            long kept = promised?.OwnBytesOf(one) ?? 0;
            if (topics[false].Sum(topic => topic.BodyBytes) + BytesOf(sent[one.Name]) + kept > share)
            {
                IEnumerable<StreamLog> logs =
                    topics[false].Where(topic => !directory.IsUndecided(topic.Topic)).SelectMany(topic => store.StoredIn(topic.Topic));
                FitShare(Begin(logs.Concat(sent[one.Name])), one, cluster, mayDelete, kept);
            }

            // O1: the records of orders have a share of their own, so that they and the messages never push each other out.
            // The largest order loses first, so each keeps an equal part whatever happens in the others.
            if (topics[true].Sum(topic => topic.BodyBytes) > share)
            {
                DeletionPlan[] records = Begin(topics[true].SelectMany(topic => store.StoredIn(topic.Topic)));
                Fit([new DeletionOrder(records, [stream => stream.Topic, .. bySender])], share, mayDelete);
            }
        }

        return all;

        DeletionPlan[] Begin(IEnumerable<StreamLog> logs)
        {
            DeletionPlan[] streams = [.. logs.Select(log => new DeletionPlan(log)).Where(mayDelete)];
            all.AddRange(streams);
            return streams;
        }
    }

    /// <summary>S2: returns the retention that the witness applies to a topic.</summary>
    public RetentionPolicy PolicyOf(ClusterFile cluster, Topic topic)
    {
        if (cluster.WaitingOwnerOf(topic) is not null)
        {
            // B8: the restored retention may be one that the owner had replaced.
            return RetentionPolicy.KeepAll;
        }

        RetentionPolicy own = OwnPolicyOf(cluster, topic).Keeping(cluster.EnforcedPromiseOf(topic));
        bool isDivided = cluster.Directory.Organisations.Count > 1 && store.ListOf(topic)?.BodyBytes > own.Bytes && !IsState(topic);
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
            Bytes = IsBuiltInKeys(cluster, topic) ? null : policy.RetainBytes,
            Age = policy.RetainAge,
            HistoryAge = policy.RetainHistoryAge,
            Consumers = policy.Consumers is [] ? RetentionPolicy.KeepAll.Consumers : policy.Consumers,
        };

        // U3: without a limit of its own, the topic keeps only what its consumers need.
        // Nobody has asked for that in a mailbox or in dead letters, which name their reader by themselves (M1).
        bool keepsOnlyNeeded = own is { Consumers: [_, ..], Bytes: null, Age: null } && !IsState(topic)
            && BuiltInTopics.ReaderOf(topic.Name) is null;
        return keepsOnlyNeeded ? own with { Bytes = 0, HistoryAge = DoneHistoryAge } : own;
    }

    /// <summary>The retention of a group's or gateway's state is meant to delete only what a snapshot has replaced.</summary>
    internal static bool IsState(Topic topic) => BuiltInTopics.Split(topic.Name) is (BuiltInTopics.Progress or BuiltInTopics.Gateway, _);

    private bool AsksForRetention(ClusterFile cluster, Topic topic) =>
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

    private void FitShare(DeletionPlan[] streams, Organisation owner, ClusterFile cluster, Func<DeletionPlan, bool> mayDelete, long kept)
    {
        long share = owner.RetainBytes!.Value;
#if PLANTED
        if (Planted.Is("guest-pushes-out-other-topics"))
        {
            Fit([new DeletionOrder(streams, [stream => stream.Topic])], share, mayDelete);
            return;
        }
#endif
        long left = share;
        foreach (IGrouping<Account, DeletionPlan> account in
            streams.GroupBy(stream => AccountOf(stream.Log.Header, owner, cluster)).OrderBy(account => account.Key))
        {
            DeletionOrder[] ranks = RanksOf(account, owner, cluster);
            Fit(ranks, account.Key == Account.UnknownKeys ? share : Math.Max(left - kept, share / ReserveDivisor), mayDelete);
            left -= ranks.Sum(rank => rank.Bytes);
        }
    }

    private static Account AccountOf(StreamHeader stream, Organisation owner, ClusterFile cluster)
    {
        if (IsUnknown(stream.Publisher, cluster))
        {
            return Account.UnknownKeys;
        }

        bool isGuest = IsGuest(stream.Publisher, owner, cluster.Directory);
        if (BuiltInTopics.IsMail(stream.Topic.Name))
        {
            return isGuest || cluster.Directory.OwnerOf(stream.Topic) is null ? Account.ForeignMail : Account.Own;
        }

        if (isGuest)
        {
            return Account.Guests;
        }

        // The owner's workers sign dead letters, but a guest's jobs can cause any number of them.
        bool isDeadLetter = BuiltInTopics.Split(stream.Topic.Name) is (BuiltInTopics.Dead, _);
        return isDeadLetter && cluster.Directory.Organisations.Count > 1 ? Account.DeadLetters : Account.Own;
    }

    /// <summary>Deletes from the first rank that is above its reserve, until all of them fit into so many bytes.</summary>
    private static void Fit(DeletionOrder[] ranks, long bytes, Func<DeletionPlan, bool> mayDelete)
    {
        long excess = ranks.Sum(rank => rank.Bytes) - bytes;
        foreach (DeletionOrder rank in ranks)
        {
            while (excess > 0 && rank.Bytes > bytes / ReserveDivisor)
            {
                excess -= rank.DeleteOne(mayDelete);
            }
        }
    }

    private DeletionOrder[] RanksOf(IEnumerable<DeletionPlan> streams, Organisation owner, ClusterFile cluster)
    {
        ClusterDirectory directory = cluster.Directory;
        Func<StreamHeader, object?>[] levels =
        [
            stream => CountsBySender(stream) ? null : cluster.EntryFor(stream.Topic, out _)?.Name ?? "",
            stream => CountsBySender(stream) ? directory.OrganisationOf(stream.Publisher) : null,
            stream => CountsBySender(stream) ? stream.Publisher : null,
            stream => stream.Topic,
        ];
        return [.. streams.GroupBy(stream => RankOf(stream.Log.Header)).OrderByDescending(rank => rank.Key)
            .Select(rank => new DeletionOrder([.. rank], levels))];

        bool CountsBySender(StreamHeader stream) => BuiltInTopics.IsMail(stream.Topic.Name) || IsGuest(stream.Publisher, owner, directory);

        int RankOf(StreamHeader stream) =>
            BuiltInTopics.IsMail(stream.Topic.Name) ? MailRank : AsksForRetention(cluster, stream.Topic) ? 1 : 0;
    }
}
