using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>U2, M1: takes and records how far the consumers are done. It runs on the core's thread.</summary>
internal sealed class ConsumerPositions(WitnessJournal journal, BatchStore store, Func<ClusterFile> cluster)
{
    private readonly HashSet<Topic> _topics = []; // bound: the stored topics
    private readonly HashSet<StreamLog> _unrecorded = []; // bound: their streams
    private readonly ExpiringMail _expiring = new(journal);
    private ClusterFile? _rules;

    /// <summary>The stored topics that name consumers.</summary>
    public IReadOnlySet<Topic> Topics => _topics;

    /// <summary>The number of streams whose positions wait for <see cref="Record"/>.</summary>
    public int UnrecordedCount => _unrecorded.Count;

    /// <summary>Whether a message or a report has come since the last <see cref="Refresh"/>.</summary>
    public bool HasChanged { get; private set; }

    /// <summary>Whether the consumers may need other messages than at the last <see cref="Refresh"/>.</summary>
    public bool IsOutdated => HasChanged || _rules != cluster() || journal.ClockMs >= _expiring.DueMs;

    public static IReadOnlyList<string> ConsumersOf(Topic topic, ClusterFile cluster) => cluster.RulesOf(topic).Consumers;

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
        IReadOnlyList<string> named = ConsumersOf(report.Topic!.Value);

        // M1: a group that nobody has added has dead letters too, and whoever may record its progress handles them.
        bool isAllowed = cluster().Rules.ActsFor(report.Consumer!, sender)
            || (Payers.NeededKindOf(report.Topic.Value) == ShareKind.NeededDeadLetters
                && cluster().MayPublish(new Topic(report.Consumer!), sender));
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
                HasChanged = true;
            }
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

    /// <summary>Follows the present rules, and passes expired mail. Returns the number of streams that it has looked at.</summary>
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

        return PassExpiredMail();
    }

    /// <summary>Names the consumer that needs most of a stream, and its oldest batch there.</summary>
    public string Blame(StreamLog log)
    {
        string consumer = ConsumersOf(log.Header.Topic).MinBy(name => log.DoneBy(name).End) ?? "a consumer";
        Sequence oldest = new(Math.Max(log.DoneBy(consumer).End.Value, log.Floor.Value));
        StoredHistory history = new(log);
        long seconds = (journal.ClockMs - history.StoredAt(history.RangeOf(oldest))) / 1000;
        return $"{consumer} is not done; its oldest message is in batch {oldest} of stream {log.Header.Id.ToString()[..8]}, and {seconds} s old";
    }

    private IReadOnlyList<string> ConsumersOf(Topic topic) => ConsumersOf(topic, cluster());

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
