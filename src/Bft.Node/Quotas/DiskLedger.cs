using System.Collections.Concurrent;
using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>Who uses how much of the disk: all shares, each with its size and its use. It decides nothing.</summary>
/// <remarks>
/// The rules count three different things, and each is measured at its own rate. D8 counts the stored bodies whenever
/// retention looks, U3 the bodies that a consumer needs soon after they change, and A4 the records of append-only topics as
/// they are stored. The core's thread measures, and any thread may read <see cref="Shares"/> and <see cref="TopicSizes"/>.
/// </remarks>
internal sealed class DiskLedger(BatchStore store, Func<ClusterFile> cluster)
{
    private readonly Dictionary<StreamLog, long> _counted = []; // bound: the streams of append-only topics
    private readonly Dictionary<ShareId, (int Orderers, int Orders)> _orderParts = []; // bound: the pairs of organisations
    private volatile IReadOnlyList<Share> _stored = []; // bound: the organisations
    private volatile IReadOnlyList<Share> _needed = []; // bound: the streams of topics with consumers
    private volatile ConcurrentDictionary<ShareId, Share> _appendOnly = new(); // bound: the streams of append-only topics

    /// <summary>M2: the unread mail of one organisation in one mailbox. The simulator lowers it.</summary>
    public long UnreadBytesMax { get; init; } = BuiltInTopics.UnreadBytesMax;

    /// <summary>The shares as they were last measured. Those of U3 and A4 exist only while something counts in them.</summary>
    public IEnumerable<Share> Shares => _stored.Concat(_needed).Concat(_appendOnly.Values);

    /// <summary>The shares of a <c>retainBytes</c>, as operators see them.</summary>
    public IEnumerable<ShareUse> Uses => Shares.Select(ShareNames.UseOf).OfType<ShareUse>();

    /// <summary>About what each topic takes of the disk now, with its statements and certificates.</summary>
    public IEnumerable<TopicSize> TopicSizes =>
        store.TopicNames.Select(topic => new TopicSize(topic, store.StoredIn(topic).Sum(log => log.StoredBytes)));

    /// <summary>A4: returns what an owner has published in its own append-only topics.</summary>
    public long AppendOnlyBytesOf(string owner) =>
        _appendOnly.TryGetValue(new ShareId(ShareKind.AppendOnly, owner, owner), out Share? share) ? share.UsedBytes : 0;

    /// <summary>D8: measures the stored bodies. An owner whose retention waits (B8) has no such shares.</summary>
    public IReadOnlyList<Share> MeasureStored()
    {
        ClusterFile rules = cluster();
        List<Share> shares = [];
        if (store.ListOf(Payers.Keys) is { } keys && rules.RulesOf(Payers.Keys).IsBuiltInKeys)
        {
            shares.Add(new Share(new ShareId(ShareKind.Keys, Topic: Payers.Keys), BuiltInTopics.Keys.RetainBytes)
            {
                UsedBytes = keys.BodyBytes,
                Deletable = StreamsIn([Payers.Keys]),
            });
        }

        Organisation[] owners = [.. rules.Directory.Organisations.Where(one => one.RetainBytes is not null && !rules.Rules.IsWaiting(one.Name))];
        if (owners.Length > 0)
        {
            shares.AddRange(StoredSharesOf(owners, rules));
        }

        _stored = shares;
        return shares;
    }

    /// <summary>U3, M2: measures what the consumers of these topics need.</summary>
    /// <param name="topics">All topics that name consumers.</param>
    /// <param name="streams">The number of streams that it has looked at.</param>
    public IReadOnlyList<Share> MeasureNeeded(IReadOnlySet<Topic> topics, out int streams)
    {
        ClusterFile rules = cluster();
        Needed[] all = [.. StreamsIn(topics.Where(topic => CanBeHalfFull(topic, rules)))
            .Select(log => new Needed(log, log.BodyBytesFrom(log.NeededFrom(ConsumerPositions.ConsumersOf(log.Header.Topic, rules)))))];
        streams = all.Length;
        Needed[] needed = Array.FindAll(all, one => one.Bytes > 0);

        List<Share> shares = [];
        foreach (IGrouping<Topic, Needed> topic in needed.GroupBy(one => one.Log.Header.Topic))
        {
            shares.AddRange(NeededSharesIn(topic, rules));
        }

        foreach (IGrouping<ShareId, Needed> share in needed.GroupBy(one => Payers.Needed(one.Log.Header, rules)))
        {
            long otherBytes = OtherBytesFor(share.Key, topics, rules.Directory);
            Share whole = NeededShare(share.Key, ShareSizes.Of(share.Key, rules.Directory.Ownership, otherBytes), share);
            shares.Add(whole);
            if (share.Key.Kind == ShareKind.NeededOrders)
            {
                shares.AddRange(PartsOf(whole, share, rules));
            }
        }

        _needed = shares;
        return shares;
    }

    /// <summary>A4: measures all append-only topics anew, so that deletions and other settings show.</summary>
    public IEnumerable<Share> MeasureAppendOnly()
    {
        _counted.Clear();
        _orderParts.Clear();
        ClusterFile rules = cluster();
        ConcurrentDictionary<ShareId, Share> shares = new();
        foreach (StreamLog log in StreamsIn(rules.Directory.Promises.Made.Keys.Where(topic => rules.RulesOf(topic).EnforcedPromise is not null)))
        {
            Count(log, shares);
        }

        _appendOnly = shares;
        return shares.Values;
    }

    /// <summary>A4: counts the growth of a stream in an append-only topic, and returns its smallest share.</summary>
    public Share CountAppendOnly(StreamLog log) => Count(log, _appendOnly);

    private IEnumerable<StreamLog> StreamsIn(IEnumerable<Topic> topics) => topics.SelectMany(store.StoredIn);

    private IEnumerable<Share> StoredSharesOf(Organisation[] owners, ClusterFile rules)
    {
        ClusterDirectory directory = rules.Directory;
        ILookup<string?, TopicStreams> owned = store.Topics
            .Where(topic => !rules.RulesOf(topic.Topic).IsBuiltInKeys && rules.RulesOf(topic.Topic).EnforcedPromise is null)
            .ToLookup(topic => directory.OwnerOf(topic.Topic)?.Name, StringComparer.Ordinal);

        // Anybody may write to the mailbox of a client of cluster.yaml. If that has no owner, the sender pays.
        ILookup<string?, StreamLog> sent = StreamsIn(owned[null].Select(topic => topic.Topic).Where(topic => BuiltInTopics.IsMail(topic.Name)))
            .ToLookup(log => directory.OrganisationOf(log.Header.Publisher), StringComparer.Ordinal);
        foreach (Organisation owner in owners)
        {
            ILookup<bool, TopicStreams> isOrder = owned[owner.Name].ToLookup(topic => BuiltInTopics.OrderedBy(topic.Topic.Name) is not null);
            IEnumerable<StreamLog> mail = sent[owner.Name];
            ShareId messages = new(ShareKind.Messages, owner.Name);
            yield return new Share(messages, ShareSizes.Of(messages, directory.Ownership))
            {
                UsedBytes = isOrder[false].Sum(topic => topic.BodyBytes) + mail.Sum(log => log.BodyBytes) + AppendOnlyBytesOf(owner.Name),
                Deletable = StreamsIn(isOrder[false].Select(topic => topic.Topic).Where(topic => !directory.IsUndecided(topic))).Concat(mail),
            };

            // O1: the records of orders have a share of their own, so that they and the messages never push each other out.
            ShareId orders = new(ShareKind.Orders, owner.Name);
            yield return new Share(orders, ShareSizes.Of(orders, directory.Ownership))
            {
                UsedBytes = isOrder[true].Sum(topic => topic.BodyBytes),
                Deletable = StreamsIn(isOrder[true].Select(topic => topic.Topic)),
            };
        }
    }

    /// <summary>Finding the needed bytes may read the index, so it is spared where all stored bytes are too few for a warning.</summary>
    private bool CanBeHalfFull(Topic topic, ClusterFile rules)
    {
        long? limit = rules.RulesOf(topic).Policy?.RetainBytes ?? (Payers.IsMailbox(topic) ? UnreadBytesMax : null);
        return store.ListOf(topic)?.BodyBytes >= limit / 2 || rules.Directory.OwnerOf(topic)?.RetainBytes is not null;
    }

    private IEnumerable<Share> NeededSharesIn(IGrouping<Topic, Needed> topic, ClusterFile rules)
    {
        if (NeededLimitOf(topic.Key, rules) is { } limit)
        {
            Share whole = NeededShare(new ShareId(ShareKind.NeededInTopic, Topic: topic.Key), limit, topic);
            return PartsOf(whole, topic, rules).Prepend(whole);
        }

        // M2: a mailbox's own retainBytes takes the place of this bound.
        bool isBounded = Payers.IsMailbox(topic.Key);
#if PLANTED
        isBounded &= !Crypto.Planted.Is("mailbox-unbounded");
#endif
        return isBounded ? BySender(topic, rules).Select(sender => NeededShare(sender.Key, UnreadBytesMax, sender)) : [];
    }

    private static ILookup<ShareId, Needed> BySender(IEnumerable<Needed> streams, ClusterFile rules) =>
        streams.ToLookup(one => Payers.InTopic(one.Log.Header, rules));

    /// <summary>Divides a share equally between the senders that have needed bytes in it.</summary>
    private static IEnumerable<Share> PartsOf(Share whole, IEnumerable<Needed> streams, ClusterFile rules)
    {
        ILookup<ShareId, Needed> senders = BySender(streams, rules);
        return senders.Select(sender => NeededShare(sender.Key, ShareSizes.EqualPart(whole.LimitBytes, senders.Count), sender, whole));
    }

    /// <summary>A consumer's state is freed by writing more. So a group's has no limit, and a gateway's a distant one.</summary>
    private static long? NeededLimitOf(Topic topic, ClusterFile rules)
    {
        TopicPolicy? policy = rules.RulesOf(topic).Policy;
        if (GatewayState.IsIn(topic))
        {
            return GatewayState.NeededBytesMax(policy);
        }

        return rules.RulesOf(topic).IsState ? null : policy?.RetainBytes;
    }

    /// <summary>Returns the bytes of the owner's topics without consumers, if the share's size depends on them.</summary>
    private long OtherBytesFor(ShareId id, IReadOnlySet<Topic> withConsumers, ClusterDirectory directory)
    {
        if (id.Kind != ShareKind.NeededMessages || id.Sender != id.Owner || directory.Ownership.Named(id.Owner) is not { RetainBytes: not null } owner)
        {
            return 0;
        }

        return store.Topics.Where(list => !withConsumers.Contains(list.Topic) && directory.OwnerOf(list.Topic) == owner).Sum(list => list.BodyBytes);
    }

    private static Share NeededShare(ShareId id, long? limit, IEnumerable<Needed> streams, Share? whole = null) => new(id, limit)
    {
        UsedBytes = streams.Sum(one => one.Bytes),
        Largest = streams.MaxBy(one => one.Bytes).Log,
        Whole = whole,
    };

    private Share Count(StreamLog log, ConcurrentDictionary<ShareId, Share> shares)
    {
        ClusterFile rules = cluster();
        long bytes = log.JournalBytes;
        long growth = bytes - _counted.GetValueOrDefault(log);
        _counted[log] = bytes;

        ShareId id = Payers.AppendOnly(log.Header, rules);
        if (id.Kind == ShareKind.AppendOnly)
        {
            Share messages = shares.GetOrAdd(id, static id => new Share(id, limitBytes: null));
            messages.LimitBytes = ShareSizes.Of(id, rules.Directory.Ownership);
            messages.UsedBytes += growth;
            return messages;
        }

        Share inOrder = shares.TryGetValue(id, out Share? known) ? known : AddOrderer(id, shares, rules.Directory);
        Share orderer = inOrder.Whole!;
        Share orders = orderer.Whole!;
        orders.ExcessBytes += ExcessOf(orderer, orderer.UsedBytes + growth) - ExcessOf(orderer, orderer.UsedBytes);
        orders.UsedBytes += growth;
        orderer.UsedBytes += growth;
        inOrder.UsedBytes += growth;
        return inOrder;
    }

    /// <summary>Adds the share of one key in one order, and those that it is a part of. Their sizes last until the next measurement.</summary>
    private Share AddOrderer(ShareId id, ConcurrentDictionary<ShareId, Share> shares, ClusterDirectory directory)
    {
        ShareId allId = Payers.AllOrders(id);
        if (!shares.TryGetValue(allId, out Share? all))
        {
            all = new Share(allId, ShareSizes.Of(allId, directory.Ownership));
            shares[allId] = all;
            _orderParts[allId] = PartsOf(allId, directory);
        }

        (int orderers, int orders) = _orderParts[allId];
        ShareId ordererId = id with { Kind = ShareKind.Orderer, Topic = null };
        Share orderer = shares.GetOrAdd(ordererId, new Share(ordererId, ShareSizes.EqualPart(all.LimitBytes, orderers)) { Whole = all });
        return shares.GetOrAdd(id, new Share(id, ShareSizes.EqualPart(orderer.LimitBytes, orders)) { Whole = orderer });
    }

    /// <summary>Counts an owner's append-only orders, and the sender's keys that those name.</summary>
    private static (int Orderers, int Orders) PartsOf(ShareId id, ClusterDirectory directory)
    {
        string[] topics = [.. directory.Promises.Made.Keys.Select(topic => BuiltInTopics.OrderedBy(topic.Name)).OfType<string>()
            .Where(topic => directory.Ownership.OwnerOf(topic)?.Name == id.Owner)];
        int orderers = topics.SelectMany(topic => directory.OrderOf(topic)?.Orderers ?? []).Distinct()
            .Count(key => (directory.OrganisationOf(key) ?? id.Owner) == id.Sender);
        return (orderers, topics.Length);
    }

    private static long ExcessOf(Share orderer, long bytes) =>
        orderer.LimitBytes is { } part && bytes / ShareSizes.OrderStretch >= part ? bytes - (part * ShareSizes.OrderStretch) : 0;

    private readonly record struct Needed(StreamLog Log, long Bytes);
}
