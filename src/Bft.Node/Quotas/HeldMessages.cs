using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>U2, U3, M2: takes the consumers' positions, and stops publishers while the needed messages fill a topic or a share.</summary>
/// <remarks>It runs on the core's thread. It measures soon after a change, and less often the more streams there are.</remarks>
internal sealed class HeldMessages(WitnessJournal journal, BatchStore store, Func<ClusterFile> cluster)
{
    private const int PauseTicks = 5;
    private const int RecordTicks = 50;
    private const int StreamsPerTick = 256;

    /// <summary>Beside its own messages, an owner has a quarter of its share for each other use.</summary>
    private const int PartDivisor = 4;

    private readonly HashSet<Topic> _topics = []; // that name consumers; bound: the stored topics
    private readonly HashSet<StreamLog> _unrecorded = []; // bound: their streams
    private readonly ExpiringMail _expiring = new(journal);
    private volatile Dictionary<Account, string> _stopped = [];
    private ClusterFile? _rules;
    private bool _hasChanged;
    private long _tick;
    private long _measureAt;
    private long _recordAt;

    private enum Use
    {
        OneTopic,
        Messages,
        State,
        Copies,
        Mail,
        DeadLetters,
    }

    /// <summary>M2: the unread mail of one organisation in one mailbox. The simulator lowers it.</summary>
    public long UnreadBytesMax { get; set; } = BuiltInTopics.UnreadBytesMax;

    /// <summary>M2: a sender of mail does not wait for room, because the recipient may stay away. Any thread may call it.</summary>
    public ExceededLimit? WhyRefused(StreamHeader stream, Slot slot) =>
        WhyNoRoom(stream) is not null && UseOf(stream.Topic) == Use.Mail && !store.IsStored(slot) ? ExceededLimit.Mailbox : null;

    /// <summary>Returns why a stream's publisher must wait, or null. Any thread may call it.</summary>
    public string? WhyNoRoom(StreamHeader stream) =>
        _stopped is { Count: > 0 } stopped && ConsumersOf(stream.Topic) is [_, ..]
            ? stopped.GetValueOrDefault(TopicAccountOf(stream)) ?? stopped.GetValueOrDefault(ShareAccountOf(stream))
            : null;

    public void OnStored(StreamHeader stream)
    {
        if (ConsumersOf(stream.Topic) is [_, ..])
        {
            _topics.Add(stream.Topic);
            _hasChanged = true;
        }
    }

    /// <summary>Ignores a report that does not count. The consumer repeats it, and the witness only keeps more until then.</summary>
    public void OnReport(QueryFrame report, PublicKey sender)
    {
        IReadOnlyList<string> named = ConsumersOf(report.Topic!.Value);

        // M1: a group that nobody has added has dead letters too, and whoever may record its progress handles them.
        bool isAllowed = cluster().ActsFor(report.Consumer!, sender)
            || (UseOf(report.Topic.Value) == Use.DeadLetters && cluster().MayPublish(new Topic(report.Consumer!), sender));
#if PLANTED
        isAllowed |= Planted.Is("done-by-any-reader");
#endif
        if (!isAllowed || named.FirstOrDefault(name => name == report.Consumer) is not { } consumer)
        {
            return;
        }

        foreach (Slot slot in report.Cursors)
        {
            DonePosition position = new(consumer, report.DoneGeneration!.Value, slot.Sequence);
            if (store.TryFind(slot.Stream, out StreamLog? log) && log.Header.Topic == report.Topic && log.Streams is not null
                && position.IsNewerThan(log.DoneBy(consumer)))
            {
                log.Done = Array.FindAll(log.Done, one => named.Contains(one.Consumer, StringComparer.Ordinal));
                SetDone(log, position);
                _hasChanged = true;
            }
        }
    }

    /// <summary>Positions that wait for their record can wait for the next second, because they are recorded only that often.</summary>
    public bool IsIdle => !_hasChanged && _stopped.Count == 0;

    public void OnTick()
    {
        if (++_tick >= _recordAt && _unrecorded.Count > 0)
        {
            _recordAt = _tick + RecordTicks + (_unrecorded.Count / StreamsPerTick);
            Record();
        }

        if (_tick >= _measureAt && (_hasChanged || _rules != cluster() || _stopped.Count > 0 || journal.ClockMs >= _expiring.DueMs))
        {
            _hasChanged = false;
            _measureAt = _tick + PauseTicks + ((Measure() + store.Topics.Count) / StreamsPerTick);
        }
    }

    /// <summary>Adds the new positions to the journal's next commit.</summary>
    public void Record()
    {
        foreach (StreamLog log in _unrecorded)
        {
            journal.AppendDone(log);
        }

        _unrecorded.Clear();
    }

    private IReadOnlyList<string> ConsumersOf(Topic topic) => cluster().PolicyFor(topic)?.UntilDone ?? [];

    private void SetDone(StreamLog log, DonePosition position)
    {
        log.SetDone(position);
        store.Touch(log.Streams!);
        _unrecorded.Add(log);
    }

    /// <summary>M1: the witness moves the recipient's position over the mail that has expired.</summary>
    /// <returns>The number of streams that it has looked at.</returns>
    private int PassExpiredMail()
    {
        (StreamLog Log, Sequence Needed)[] streams = [.. _topics.Where(topic => UseOf(topic) == Use.Mail).SelectMany(store.StoredIn)
            .Select(log => (log, log.DoneBy(RecipientOf(log)).End))];
        foreach ((StreamLog log, Sequence needed) in _expiring.Round(streams, cluster().Limits))
        {
            SetDone(log, new DonePosition(RecipientOf(log), log.DoneBy(RecipientOf(log)).Generation, needed));
        }

        return streams.Length;

        static string RecipientOf(StreamLog log) => BuiltInTopics.ReaderOf(log.Header.Topic.Name)!;
    }

    /// <summary>Returns the number of streams that it has looked at.</summary>
    private int Measure()
    {
        if (_rules != cluster())
        {
            _rules = cluster();
            bool hasHolds = _rules.Directory.HasHolds;
            _topics.Clear();
            _topics.UnionWith(store.Topics.Select(list => list.Topic)
                .Where(topic => (hasHolds || UseOf(topic) != Use.Messages) && ConsumersOf(topic) is [_, ..]));
        }

        int mail = PassExpiredMail();
        Held[] all = [.. _topics.Where(IsLimited).SelectMany(store.StoredIn)
            .Select(log => new Held(log, log.BodyBytesFrom(log.NeededFrom(ConsumersOf(log.Header.Topic)))))];
        Held[] needed = Array.FindAll(all, one => one.Bytes > 0);
        _stopped = FullTopics(needed).Concat(FullMailboxes(needed)).Concat(FullShares(needed)).ToDictionary();
        return all.Length + mail;
    }

    private bool IsLimited(Topic topic) =>
        store.ListOf(topic)?.BodyBytes > (cluster().PolicyFor(topic)?.RetainBytes ?? (UseOf(topic) == Use.Mail ? UnreadBytesMax : null))
        || cluster().Directory.OwnerOf(topic)?.RetainBytes is not null;

    /// <summary>M2: a mailbox's own <c>retainBytes</c> takes the place of this bound.</summary>
    private IEnumerable<(Account, string)> FullMailboxes(Held[] needed) => needed
#if PLANTED
        .Where(_ => !Planted.Is("mailbox-unbounded"))
#endif
        .Where(one => UseOf(one.Log.Header.Topic) == Use.Mail && cluster().PolicyFor(one.Log.Header.Topic)?.RetainBytes is null)
        .GroupBy(one => TopicAccountOf(one.Log.Header))
        .Where(sender => BytesOf(sender) > UnreadBytesMax)
        .Select(sender => (sender.Key, "the mailbox is full"));

    /// <summary>A consumer's state is freed by writing more. So a group's has no limit, and a gateway's a distant one.</summary>
    private long? LimitOf(Topic topic)
    {
        TopicPolicy? policy = cluster().PolicyFor(topic);
        if (GatewayState.IsIn(topic))
        {
            return GatewayState.NeededBytesMax(policy);
        }

        return UseOf(topic) == Use.State ? null : policy?.RetainBytes;
    }

    /// <summary>Only the organisations above an equal part wait.</summary>
    private IEnumerable<(Account, string)> FullTopics(Held[] needed)
    {
        foreach (IGrouping<Topic, Held> topic in needed.GroupBy(one => one.Log.Header.Topic))
        {
            if (LimitOf(topic.Key) is not { } limit || BytesOf(topic) <= limit)
            {
                continue;
            }

            string why = $"the topic's retainBytes is used up, because {Blame(topic)}";
            ILookup<Account, Held> senders = topic.ToLookup(one => TopicAccountOf(one.Log.Header));
            foreach (IGrouping<Account, Held> sender in senders.Where(sender => BytesOf(sender) > limit / senders.Count))
            {
                yield return (sender.Key, why);
            }
        }
    }

    private IEnumerable<(Account, string)> FullShares(Held[] needed) => needed.GroupBy(one => ShareAccountOf(one.Log.Header))
        .Where(account => BytesOf(account) > RoomOf(account.Key))
        .Select(account => (account.Key, $"the retainBytes of {account.Key.Place} is used up, because {Blame(account)}"));

    private long? RoomOf(Account account)
    {
        ClusterDirectory directory = cluster().Directory;
        if (directory.Ownership.Named(account.Place) is not { RetainBytes: { } share } owner)
        {
            return null;
        }

        if (account.Sender != owner.Name)
        {
            return share / PartDivisor / Math.Max(1, directory.Organisations.Count - 1);
        }

        // A backlog gets what the owner's other topics leave, and never pushes their messages out.
        IEnumerable<TopicStreams> others = store.Topics.Where(list => !_topics.Contains(list.Topic) && directory.OwnerOf(list.Topic) == owner);
        return Math.Max(share / PartDivisor, account.Use == Use.Messages ? share - others.Sum(list => list.BodyBytes) : 0);
    }

    /// <summary>Names the consumer that needs most of the largest stream, and its oldest batch there.</summary>
    private string Blame(IEnumerable<Held> streams)
    {
        StreamLog log = streams.MaxBy(one => one.Bytes).Log;
        string consumer = ConsumersOf(log.Header.Topic).MinBy(name => log.DoneBy(name).End) ?? "a consumer";
        Sequence oldest = new(Math.Max(log.DoneBy(consumer).End.Value, log.Floor.Value));
        StoredHistory history = new(log);
        long seconds = (journal.ClockMs - history.StoredAt(history.RangeOf(oldest))) / 1000;
        return $"{consumer} is not done; its oldest message is in batch {oldest} of stream {log.Header.Id.ToString()[..8]}, and {seconds} s old";
    }

    private Account TopicAccountOf(StreamHeader stream) => new(Use.OneTopic, stream.Topic.Name, cluster().SenderOf(stream));

    private Account ShareAccountOf(StreamHeader stream) =>
        new(UseOf(stream.Topic), cluster().Directory.OwnerOf(stream.Topic)?.Name, cluster().SenderOf(stream));

    /// <summary>Guests can cause mail and dead letters, so neither may take the room of the owner's own backlog.</summary>
    private static Use UseOf(Topic topic) => BuiltInTopics.Split(topic.Name)?.Prefix switch
    {
        BuiltInTopics.Parked => Use.Copies,
        BuiltInTopics.Inbox => Use.Mail,
        BuiltInTopics.Dead => Use.DeadLetters,
        _ => StorageShares.IsState(topic) ? Use.State : Use.Messages,
    };

    private static long BytesOf(IEnumerable<Held> streams) => streams.Sum(one => one.Bytes);

    private readonly record struct Held(StreamLog Log, long Bytes);

    /// <summary>What one organisation has in a place, which is a topic or the share of an owner.</summary>
    private readonly record struct Account(Use Use, string? Place, string? Sender);
}
