using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Storage;

namespace Bft.Node;

/// <summary>All streams that a witness stores: an index over its journal, which holds the bytes.</summary>
/// <remarks>Any thread reads; the thread that owns the journal writes. A stream costs about 700 bytes here, and its older rows stay on the disk.</remarks>
/// <param name="pageRows">Rows of an index that are written together, once, by a checkpoint; it may change from one start to the next. Default 512: 10 KiB.</param>
internal sealed class BatchStore(int pageRows = 512)
{
    internal const string MissingFile = "the file is missing.";

    /// <summary>Tips whose certificates are in memory: the ones that rose last, which are asked for most.</summary>
    private const int RecentTipsMax = 1024;

    private readonly StreamTable<StreamLog> _streams = new();
    private readonly PublisherStreams _publishers = new(); // the same
    private readonly Queue<StreamTip> _recent = new(); // bound: RecentTipsMax
    private readonly ConcurrentDictionary<Topic, TopicStreams> _topics = new();
    private readonly List<TopicStreams> _shown = []; // the same, in the order in which they came
    private readonly ConcurrentDictionary<BatchRef, VerifiedStatement> _reserved = new(); // bound: the shares of E6
    private readonly ConcurrentDictionary<Topic, ulong> _purged = new(); // bound: the records that D7 allows
    private List<TopicStreams> _touched = []; // bound: each topic once

    /// <summary>Streams of which something is recorded.</summary>
    public int StreamCount => _streams.Count;

    /// <summary>All streams, by id.</summary>
    public IEnumerable<StreamLog> Streams => _streams;

    /// <summary>The topics of which something is stored, in no order.</summary>
    public IEnumerable<Topic> TopicNames => _topics.Where(topic => topic.Value.Count > 0).Select(topic => topic.Key);

    /// <summary>What is stored and cannot be read.</summary>
    public StoreDamages Damages { get; } = new();

    public bool TryFind(StreamId stream, [NotNullWhen(true)] out StreamLog? log) => _streams.TryGetValue(stream, out log);

    /// <summary>The certificate of just this batch is recorded, durable or not, or its slot is stored: more acks of it change nothing.</summary>
    public bool IsCertified(BatchRef batch) => _streams.TryGetValue(batch.Stream, out StreamLog? log) && (batch.Sequence < log.End || log.RecordedTip == batch);

    /// <summary>The slot is at or below the stored tip of its stream.</summary>
    public bool IsStored(Slot slot) => _streams.TryGetValue(slot.Stream, out StreamLog? log) && slot.Sequence < log.End;

    /// <summary>
    /// Streams of a topic of which something is stored. Until a purge, their number only rises and their order stays.
    /// </summary>
    public int StreamCountOf(Topic topic) => _topics.TryGetValue(topic, out TopicStreams? streams) ? (int)streams.Count : 0;

    /// <param name="topic">A topic with streams.</param>
    /// <param name="index">Below a <see cref="StreamCountOf"/> that the caller has read.</param>
    public StreamLog StreamOf(Topic topic, int index) => _topics[topic][index];

    /// <summary>Which streams of a topic rose since somebody looked last, by their places (<see cref="StreamOf"/>).</summary>
    /// <param name="topic">Which topic.</param>
    /// <param name="seen">What the last call left here; at first -1. Moves on.</param>
    /// <param name="into">Gets the places.</param>
    /// <returns>False when that is not known: each may have risen.</returns>
    public bool TryGetRisen(Topic topic, ref long seen, List<int> into)
    {
        if (!_topics.TryGetValue(topic, out TopicStreams? streams) || streams.Risen is not { } risen)
        {
            seen = -1;
            return false;
        }

        (long from, seen) = (seen, risen.Count);
        return from >= 0 && risen.TryRead(from, seen, into);
    }

    /// <summary>A publisher's streams in a topic, whether anything of them is stored or not, the newest incarnation first. For the thread that owns the journal.</summary>
    public IEnumerable<StreamLog> StreamsOf(Topic topic, PublicKey publisher) => _publishers.NewestFirst(topic, publisher);

    /// <summary>W7: a stored tip is durable; from now on readers see what it covers.</summary>
    public void OnStoredTip(StoredTip tip)
    {
        ArgumentNullException.ThrowIfNull(tip);
        StreamLog log = _streams[tip.Header.Id];
        bool isNew = log.Tip is null;
        log.OnStoredTip(tip.Certificate);
        _recent.Enqueue(log.TipInMemory!);
        if (_recent.Count > RecentTipsMax)
        {
            _recent.Dequeue().Forget();
        }

        if (isNew)
        {
            Show(log);
        }

        TopicStreams topic = log.Streams!;
        topic.OnStored(log);
        Touch(topic);
    }

    /// <summary>Has retention look at a topic soon. For the thread that owns the journal.</summary>
    internal void Touch(TopicStreams topic)
    {
        if (!topic.IsTouched)
        {
            topic.IsTouched = true;
            _touched.Add(topic);
        }
    }

    /// <summary>Topics of which something is stored. For the thread that owns the journal.</summary>
    internal IReadOnlyList<TopicStreams> Topics => _shown;

    /// <summary>Topics in which a tip rose since this was asked last. For the thread that owns the journal.</summary>
    internal IReadOnlyList<TopicStreams> TakeTouched()
    {
        List<TopicStreams> touched = _touched;
        touched.ForEach(topic => topic.IsTouched = false);
        _touched = [];
        return touched;
    }

    internal bool HasPurges => !_purged.IsEmpty;

    /// <summary>X2: returns the counter up to which a topic is purged, or 0. It rises after the streams have gone.</summary>
    internal ulong PurgedUpTo(Topic topic) => _purged.GetValueOrDefault(topic);

    /// <summary>
    /// Returns the list of a topic's stored streams, which only grows. A purge puts another list in its place.
    /// </summary>
    internal TopicStreams? ListOf(Topic topic) => _topics.GetValueOrDefault(topic);

    internal IEnumerable<StreamLog> StoredIn(Topic topic) =>
        ListOf(topic) is { } list ? Enumerable.Range(0, (int)list.Count).Select(place => list[place]) : [];

    /// <summary>
    /// X2: forgets the streams up to these counters, and returns about how many bytes they take in the journal.
    /// </summary>
    internal long Purge(IReadOnlyList<PurgeMark> marks)
    {
        Dictionary<Topic, ulong> counters = marks.AggregateBy(
            mark => mark.Topic, PurgedUpTo, (most, mark) => Math.Max(most, mark.Counter)).ToDictionary();
        bool IsPurged(StreamHeader header) =>
            counters.TryGetValue(header.Topic, out ulong counter) && header.Incarnation.Counter <= counter;

        StreamLog[] gone = [.. _streams.Where(log => IsPurged(log.Header))];
        Array.ForEach(gone, log => _streams.Remove(log.Header.Id));
        _publishers.RemoveAll(gone, log => IsPurged(log.Header));
        foreach ((BatchRef batch, _) in _reserved.Where(pair => IsPurged(pair.Value.Statement.Header)))
        {
            _reserved.TryRemove(batch, out _);
        }

        HashSet<TopicStreams> old = [.. gone.Select(log => log.Streams).OfType<TopicStreams>()];
        _shown.RemoveAll(old.Contains);
        _touched.RemoveAll(old.Contains);
        foreach (Topic topic in old.Select(list => list.Topic))
        {
            Relist(topic, counters[topic]);
        }

        foreach ((Topic topic, ulong counter) in counters)
        {
            _purged[topic] = counter;
        }

        return gone.Sum(log => log.JournalBytes);
    }

    internal int PageRows => pageRows;

    internal PageCache Pages { get; init; } = new(PageCache.BytesByDefault);

    internal SegmentUse Use => field ??= new(Pages);

    /// <summary>Has the next checkpoint write some of the written pages anew. Returns whether there are any.</summary>
    internal bool MovePages(Predicate<IndexPage> which)
    {
        bool hasAny = false;
        foreach (IndexPage page in _streams.SelectMany(log => log.Index.Pages).Where(page => page.IsWritten && which(page)))
        {
            page.MustMove = true;
            hasAny = true;
        }

        return hasAny;
    }

    /// <summary>Null until it is replayed.</summary>
    internal Journal? Journal { get; private set; }

    internal StreamLog this[StreamId stream] => _streams[stream];

    /// <summary>W11: nothing of the stream was ever certified, and nothing will be acked in it again.</summary>
    /// <returns>Bytes of the bodies that nothing refers to any more.</returns>
    internal long Forget(StreamId stream)
    {
        if (!_streams.TryGetValue(stream, out StreamLog? log) || log.RecordedTip is not null)
        {
            return 0;
        }

        _streams.Remove(stream);
        _publishers.Remove(log);
        return log.Candidates().Sum(candidate => (long)candidate.Slot.BodyLength);
    }

    internal void OnBatch(VerifiedStatement statement, Sequence? ackBase, JournalPosition statementAt, JournalPosition bodyAt) =>
        LogOf(statement.Statement.Header).OnBatch(statement, ackBase, StoredSlot.At(statementAt, bodyAt));

    /// <summary>E6: returns the original of a batch that is recorded without its body. Any thread may call it.</summary>
    internal VerifiedStatement? FindReserved(BatchRef batch) => _reserved.GetValueOrDefault(batch);

    internal void OnReserved(VerifiedStatement original) => _reserved[original.Reference] = original;

    internal void DropStoredReservations()
    {
        foreach (BatchRef batch in _reserved.Keys.Where(batch => IsStored(batch.Slot)))
        {
            _reserved.TryRemove(batch, out _);
        }
    }

    internal void OnCertificate(VerifiedCertificate certificate, JournalPosition position, long now) =>
        _streams[certificate.Batch.Stream].OnCertificate(certificate, position, now);

    /// <summary>S3: bodies below the floor are not kept.</summary>
    internal void Skip(StreamHeader header, Sequence floor) => LogOf(header).Skip(floor);

    internal void OnSkipped(VerifiedStatement statement, JournalPosition at)
    {
        StreamLog log = LogOf(statement.Statement.Header);
        log.SkipOnly(statement.Sequence);
        log.OnBatch(statement, null, StoredSlot.At(at));
    }

    internal void OnJump(JumpRecord jump, JournalPosition position, long now) => LogOf(jump.Header).OnCertificate(jump.Certificate, position, now, jump);

    /// <summary>S2: a stream as a checkpoint has it.</summary>
    internal void Restore(StoredStream stream)
    {
        StreamLog log = LogOf(stream.Header);
        log.Restore(stream.Index, stream.Floor, stream.Tip, stream.Bodiless);
        if (stream.Tip is not null)
        {
            Show(log);
        }
    }

    /// <summary>The journal is replayed: reading begins.</summary>
    internal void Attach(Journal journal)
    {
        _publishers.Sort();
        Journal = journal;

        // A checkpoint that a crash has interrupted has no second copy, and the place of that may not be written yet.
        Pages.Read = (at, bytes) => journal.IsDurable(at) ? journal.Read(at, bytes) : new JournalRead(JournalReadStatus.Dropped);
    }

    /// <summary>Reads a part of a stream.</summary>
    /// <param name="position">Where it lay a moment ago; null when it was deleted.</param>
    /// <param name="now">Where it lies now.</param>
    /// <param name="destination">As long as the position says.</param>
    /// <param name="part">What it is; noted when it is damaged.</param>
    /// <exception cref="StoreDamageException">The disk gave other bytes, or it is deleted.</exception>
    internal void Read(JournalPosition? position, Func<JournalPosition?> now, Span<byte> destination, DamagedPart part)
    {
        Journal journal = Journal ?? throw new InvalidOperationException("The journal is not open yet.");
        JournalRead read = new(JournalReadStatus.Dropped);
        while (position is { } place && place.Length == destination.Length)
        {
            read = journal.Read(place, destination);
            if (read.IsOk)
            {
                return;
            }

            // Moved while it was read? Then it is read again from there.
            position = now();
            if (position == place)
            {
                break;
            }
        }

        // A segment is dropped only when no index names it, so this file was missing at the start.
        if (read.Status == JournalReadStatus.Dropped && position is { } named && !journal.Keeps(named.Segment) && TryFind(part.Stream, out _))
        {
            read = new JournalRead(JournalReadStatus.Damaged, SegmentName.Of(named.Segment), named.Offset, MissingFile);
        }

        if (read.Status == JournalReadStatus.Damaged)
        {
            Damages.Add(part);
        }

        throw new StoreDamageException(part.Stream, read);
    }

    /// <summary>The new list is whole before a reader can see it.</summary>
    private void Relist(Topic topic, ulong purged)
    {
        TopicStreams rest = new();
        foreach (StreamLog log in StoredIn(topic).Where(log => log.Header.Incarnation.Counter > purged))
        {
            log.Orders = 0;
            log.Join(rest);
        }

        if (rest.Count == 0)
        {
            _topics.TryRemove(topic, out _);
        }
        else
        {
            _shown.Add(_topics[topic] = rest);
        }
    }

    private StreamLog LogOf(StreamHeader header)
    {
        if (!_streams.TryGetValue(header.Id, out StreamLog? log))
        {
            log = new StreamLog(header, this);
            _publishers.Add(log);
            _streams.TryAdd(log);
        }

        return log;
    }

    private void Show(StreamLog log)
    {
        TopicStreams topic = _topics.GetOrAdd(log.Header.Topic, static _ => new TopicStreams());
        if (topic.Count == 0)
        {
            _shown.Add(topic);
        }

        log.Join(topic);
    }
}
