using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Sim.Orders;

internal sealed record StoredBatch(long CertifiedMs, IReadOnlyList<ReadOnlyMemory<byte>> Messages);

/// <summary>A stream as the witnesses keep it.</summary>
internal sealed class StoredStream(StreamHeader header, int number)
{
    public StreamHeader Header => header;

    public int Number => number;

    public List<StoredBatch> Batches { get; } = [];

    public int Floor { get; set; }

    /// <summary>The number of batches that a restore has taken from its end.</summary>
    public int Lost { get; set; }

    public (StoredStream Stream, int Slot)? Link { get; init; }

    public Ancestor AncestorOf(int slot) =>
        slot == 0 && Link is var (target, last) ? Ancestor.Link(target.Header.Incarnation, new Sequence((ulong)last), default) : default;
}

/// <summary>A topic that keeps the protocol's guarantees, and no more: any prefix of a stream may be deleted.</summary>
internal sealed class OrderTopic(Topic name)
{
    public Topic Name => name;

    public List<StoredStream> Streams { get; } = [];

    public ulong PurgedUpTo { get; private set; }

    public ulong EraStart { get; private set; }

    public ulong ClosedUpTo => Math.Max(1, EraStart) - 1;

    /// <summary>Rises with each change, so that a feed that has read all need not look.</summary>
    public long Version { get; set; }

    public TopicEnd Head
    {
        get
        {
            Cursor end = new(name);
            foreach (StoredStream stream in Streams.Where(stream => !IsPurged(stream) && stream.Batches.Count > 0))
            {
                end.Set(stream.Header.Id, new CursorPosition(new Sequence((ulong)stream.Batches.Count)));
            }

            return new TopicEnd(end, [])
            {
                PurgedUpTo = PurgedUpTo,
                Closed = Streams.Where(IsClosed).ToDictionary(stream => stream.Header.Id, stream => stream.Header.Incarnation.Counter),
            };
        }
    }

    public bool IsPurged(StoredStream stream) => stream.Header.Incarnation.Counter <= PurgedUpTo;

    public bool IsKept(StoredStream stream, int slot) => !IsPurged(stream) && slot >= stream.Floor && slot < stream.Batches.Count;

    public bool IsClosed(StoredStream stream) => stream.Header.Incarnation.Counter <= ClosedUpTo;

    /// <summary>Begins a stream, which links to its publisher's last one if that has a batch.</summary>
    public StoredStream NewStream(PublicKey publisher, StoredStream? before)
    {
        StreamHeader header = new(default, publisher, name, new Incarnation(EraStart + (ulong)Streams.Count + 1, 0));
        bool links = before is { Batches.Count: > 0 } && !IsPurged(before);
        Streams.Add(new StoredStream(header, Streams.Count) { Link = links ? (before!, before!.Batches.Count - 1) : null });
        return Streams[^1];
    }

    public void Add(StoredStream stream, StoredBatch batch)
    {
        stream.Batches.Add(batch);
        Version++;
    }

    public void Delete(StoredStream stream, int floor)
    {
        stream.Floor = Math.Clamp(floor, stream.Floor, stream.Batches.Count);
        Version++;
    }

    public void Purge()
    {
        PurgedUpTo = EraStart + (ulong)Streams.Count;
        Version++;
    }

    /// <summary>Closes all streams. Each open one loses up to three of its batches since a time.</summary>
    public void Restore(Random random, long sinceMs)
    {
        foreach (StoredStream stream in Streams.Where(stream => !IsClosed(stream)))
        {
            stream.Lost = Math.Min(random.Next(4), stream.Batches.Skip(stream.Floor).Count(batch => batch.CertifiedMs >= sinceMs));
            stream.Batches.RemoveRange(stream.Batches.Count - stream.Lost, stream.Lost);
        }

        EraStart += Incarnation.EraLength;
        Version++;
    }
}

/// <summary>One subscription. It gets the streams in any interleaving, and late where its line says so.</summary>
internal sealed class TopicFeed(OrdersRun run, OrderTopic topic, Line line, Cursor start)
{
    private readonly List<long> _next = [];
    private ulong _purgedUpTo;
    private long _readVersion = -1;
    private int _turn;

    /// <summary>The stream of the last item.</summary>
    public StoredStream? Last { get; private set; }

    public FeedItem? TryRead()
    {
        if (_readVersion == topic.Version || line.IsCut)
        {
            return null;
        }

        while (_next.Count < topic.Streams.Count)
        {
            _next.Add((long)start.PositionOf(topic.Streams[_next.Count].Header.Id).Next.Value);
        }

        if (_purgedUpTo < topic.PurgedUpTo)
        {
            _purgedUpTo = topic.PurgedUpTo;
            StreamId[] gone = [.. topic.Streams.Where(topic.IsPurged).Select(stream => stream.Header.Id)];
            return new FeedItem { Purge = new Purge(_purgedUpTo, gone, IsNews: true) };
        }

        // A witness may stay with one stream for long.
        _turn = run.Random.Next(line.Stickiness) == 0 ? run.Random.Next(_next.Count) : _turn;
        bool isLate = false;
        for (int tried = 0; tried < _next.Count; tried++, _turn++)
        {
            StoredStream stream = topic.Streams[_turn %= _next.Count];
            long slot = _next[_turn];
            if (slot >= stream.Batches.Count || topic.IsPurged(stream))
            {
                continue;
            }

            if (!line.HasArrived(stream, stream.Batches[(int)slot]) || (slot == 0 && stream.Floor == 0 && AwaitsLink(stream)))
            {
                isLate = true;
                continue;
            }

            Last = stream;
            return Take(stream, (int)slot);
        }

        _readVersion = isLate ? -1 : topic.Version;
        return null;
    }

    private bool AwaitsLink(StoredStream stream) =>
        stream.Link is var (target, last) && !topic.IsPurged(target) && _next[target.Number] < Math.Min(last + 1, target.Batches.Count);

    private FeedItem Take(StoredStream stream, int slot)
    {
        Sequence sequence = new((ulong)slot);
        _next[stream.Number] = Math.Max(slot + 1, stream.Floor);
        return slot < stream.Floor
            ? new FeedItem { Gap = new SlotsSkipped(stream.Header.Id, sequence, new Sequence((ulong)stream.Floor)) }
            : new FeedItem { Stream = stream.Header, Slot = new Slot(stream.Header.Id, sequence), Bytes = 1, Messages = stream.Batches[slot].Messages };
    }
}
