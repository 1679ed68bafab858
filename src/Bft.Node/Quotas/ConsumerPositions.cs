using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>U2, M1, O16: takes and records how far the consumers are done. It runs on the core's thread.</summary>
internal sealed class ConsumerPositions(WitnessJournal journal, BatchStore store, Func<ClusterFile> cluster)
{
    private readonly HashSet<Topic> _topics = []; // bound: the stored topics
    private readonly HashSet<StreamLog> _unrecorded = []; // bound: their streams
    private readonly ExpiringMail _expiring = new(journal);
    private readonly NeededRecords _records = new(journal, store);
    private readonly PlacedSlots _placed = new();
    private ClusterFile? _rules;

    /// <summary>The stored topics that name consumers.</summary>
    public IReadOnlySet<Topic> Topics => _topics;

    /// <summary>The number of streams whose positions wait for <see cref="Record"/>.</summary>
    public int UnrecordedCount => _unrecorded.Count;

    /// <summary>Whether a message or a report has come since the last <see cref="Refresh"/>.</summary>
    public bool HasChanged { get; private set; }

    /// <summary>Whether the consumers may need other messages than at the last <see cref="Refresh"/>.</summary>
    public bool IsOutdated => HasChanged || _rules != cluster() || journal.ClockMs >= Math.Min(_expiring.DueMs, _records.DueMs);

    public static IReadOnlyList<string> ConsumersOf(Topic topic, ClusterFile cluster) => cluster.RulesOf(topic).Holders;

    public void OnStored(StreamHeader stream)
    {
        if (ConsumersOf(stream.Topic) is [_, ..])
        {
            _topics.Add(stream.Topic);
            HasChanged = true;
        }
    }

    /// <summary>Ignores a report that does not count. The consumer repeats it, and the witness only keeps more until then.</summary>
    public void OnReport(QueryFrame report, PublicKey sender)
    {
        TopicRules rules = cluster().RulesOf(report.Topic!.Value);
        IReadOnlyList<string> named = rules.Holders;
        if (named.FirstOrDefault(name => name == report.Consumer) is not { } consumer || !MayReport(rules, consumer, sender))
        {
            return;
        }

        Charter? orderers = consumer == BuiltInTopics.OrderConsumer ? rules.Order!.Wanted : null;
        bool hasGoneBack = false;
        foreach (Slot slot in report.Cursors)
        {
            if (!store.TryFind(slot.Stream, out StreamLog? log) || log.Header.Topic != report.Topic || log.Streams is null)
            {
                continue;
            }

            DonePosition position = orderers is null
                ? new(consumer, report.DoneGeneration!.Value, slot.Sequence)
                : new(consumer, Generation: 0, PlacedEnd(log, orderers, sender, slot.Sequence));
            if (position.IsNewerThan(log.DoneBy(consumer)))
            {
                hasGoneBack |= position.End < log.DoneBy(consumer).End;
                SetDone(log, position, named);
                HasChanged = true;
            }
        }

        if (hasGoneBack && rules.Order is not null)
        {
            NeedAllRecords(rules, consumer);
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

    /// <summary>Follows the present rules, and passes the mail and records that nobody needs. Returns the number of streams that it has looked at.</summary>
    public int Refresh()
    {
        HasChanged = false;
        if (_rules != cluster())
        {
            _rules = cluster();
            bool hasHolds = _rules.Directory.HasHolds;
            _topics.Clear();
            _topics.UnionWith(store.Topics.Select(list => list.Topic)
                .Where(topic => (hasHolds || Payers.NeededKindOf(topic) != ShareKind.NeededMessages) && ConsumersOf(topic) is [_, ..]));
        }

        return PassExpiredMail() + PassRecords();
    }

    /// <summary>Names the consumer that needs most of a stream, and its oldest batch there.</summary>
    public string Blame(StreamLog log)
    {
        if (cluster().RulesOf(log.Header.Topic).Ordered is not null)
        {
            // The orders of an owner have one share, and an orderer may not know the others.
            return "consumers still need the messages that the records of its orders place";
        }

        string consumer = ConsumersOf(log.Header.Topic).MinBy(name => log.DoneBy(name).End) ?? "a consumer";
        Sequence oldest = new(Math.Max(log.DoneBy(consumer).End.Value, log.Floor.Value));
        StoredHistory history = new(log);
        long seconds = (journal.ClockMs - history.StoredAt(history.RangeOf(oldest))) / 1000;
        string cause = consumer == BuiltInTopics.OrderConsumer
            ? "the orderers have not reported positions for its messages; the oldest"
            : $"{consumer} is not done; its oldest message";
        return $"{cause} is in batch {oldest} of stream {log.Header.Id.ToString()[..8]}, and {seconds} s old";
    }

    private IReadOnlyList<string> ConsumersOf(Topic topic) => ConsumersOf(topic, cluster());

    private bool MayReport(TopicRules rules, string consumer, PublicKey sender)
    {
        // O16: only the witness moves the positions in an order's records.
        if (rules.Ordered is not null)
        {
            return false;
        }

        if (consumer == BuiltInTopics.OrderConsumer)
        {
            return rules.Order?.Orderers.Contains(sender) == true;
        }
#if PLANTED
        if (Planted.Is("done-by-any-reader"))
        {
            return true;
        }
#endif

        // M1: a group that nobody has added has dead letters too, and whoever may record its progress handles them.
        return cluster().Rules.ActsFor(consumer, sender)
            || (Payers.NeededKindOf(rules.Topic) == ShareKind.NeededDeadLetters && cluster().MayPublish(new Topic(consumer), sender));
    }

    /// <summary>A report that brings no news is not kept, or every stream would have one of the slowest orderer.</summary>
    private Sequence PlacedEnd(StreamLog log, Charter orderers, PublicKey sender, Sequence reported) =>
        reported > log.DoneBy(BuiltInTopics.OrderConsumer).End ? _placed.OnReport(log, orderers, sender, reported) : reported;

    /// <summary>O16: a consumer that is reset needs the records again at once, before retention can look.</summary>
    private void NeedAllRecords(TopicRules ordered, string consumer)
    {
        foreach (StreamLog log in store.StoredIn(new Topic(BuiltInTopics.Order + ordered.Topic.Name)))
        {
            SetDone(log, new DonePosition(consumer, Generation: 0, Sequence.Zero), ordered.Consumers);
        }
    }

    /// <summary>O16: the witness moves the consumers' positions over the records that none of them needs.</summary>
    /// <returns>The number of streams that it has looked at.</returns>
    private int PassRecords()
    {
        StreamLog[] streams = [.. _topics.Where(topic => BuiltInTopics.OrderedBy(topic.Name) is not null).SelectMany(store.StoredIn)];
        foreach ((StreamLog log, Sequence needed) in _records.Round(streams, cluster()))
        {
            IReadOnlyList<string> named = ConsumersOf(log.Header.Topic);
            foreach (string consumer in named.Where(name => log.DoneBy(name).End < needed))
            {
                SetDone(log, new DonePosition(consumer, Generation: 0, needed), named);
            }
        }

        return streams.Length;
    }

    /// <summary>Also forgets the positions of those who are no longer named.</summary>
    private void SetDone(StreamLog log, DonePosition position, IReadOnlyList<string> named)
    {
        log.Done = Array.FindAll(log.Done, one => named.Contains(one.Consumer, StringComparer.Ordinal));
        SetDone(log, position);
    }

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
        (StreamLog Log, Sequence Needed)[] streams = [.. _topics.Where(Payers.IsMailbox).SelectMany(store.StoredIn)
            .Select(log => (log, log.DoneBy(RecipientOf(log)).End))];
        foreach ((StreamLog log, Sequence needed) in _expiring.Round(streams, cluster().Limits))
        {
            SetDone(log, new DonePosition(RecipientOf(log), log.DoneBy(RecipientOf(log)).Generation, needed));
        }

        return streams.Length;

        static string RecipientOf(StreamLog log) => BuiltInTopics.ReaderOf(log.Header.Topic.Name)!;
    }
}
