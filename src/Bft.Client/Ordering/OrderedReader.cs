using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>A batch's position, with the cut that proves it.</summary>
internal sealed record Placement(CharterChain Chain, VotedCut Cut, long Position)
{
    private readonly VotedCut _cut = Cut;

    public bool HasProof => _cut.HasVotes;

    /// <summary>The first cut has what the topic held before its order began. See <see cref="EarlierSlots"/>.</summary>
    public bool IsInFirstCut => _cut.Cut.First == 0;

    /// <exception cref="OrderException">The votes are lost, so no receipt or export can show the position.</exception>
    public VotedCut Cut => HasProof ? _cut : throw new OrderException(
        Chain.Genesis.Topic,
        $"the orderers' signatures for the position {Position} are lost, so no file can prove it. Read the topic without its order "
        + "for a receipt, or export it with --no-order.");

    /// <summary>A cursor treats the order as one stream, whose slots are the positions.</summary>
    public Slot CursorSlot => new(new StreamId(Chain.Genesis.Id), new Sequence((ulong)Position));

    /// <summary>The cuts without slots that come right before this one, the lowest first.</summary>
    public IReadOnlyList<VotedCut> EmptyCuts { get; init; } = [];

    public OrderProof ToProof() => OrderProof.Of(Chain, Cut);
}

/// <summary>A batch with its placement, a gap of positions, or a purge. It may also be empty.</summary>
internal readonly record struct OrderedItem(FeedItem? Item, Placement? Placement = null)
{
    /// <summary>The cause of a gap that follows: slots that a stream lacks, or positions whose cuts are missing.</summary>
    public SlotsSkipped? Cause { get; init; }

    /// <summary>Whether the reader has waited in vain for a cut.</summary>
    public bool HasWaited { get; init; }
}

/// <summary>O7: reads a topic's batches in the order of its cuts.</summary>
/// <remarks>
/// Witnesses serve the streams in any order, so batches wait in a buffer. When that is full, the reader subscribes again, and
/// only to the streams of the next few batches, its window. A window of one batch needs no buffer.
/// </remarks>
internal sealed class OrderedReader(IOrderHost host, CutReader cuts, long bufferBytesMax) : IAsyncDisposable
{
    public const long IdleMs = 2500;

    private const int WindowMax = 4096;

    private readonly Topic _topic = cuts.Cuts.Chain.Genesis.Topic;
    private readonly Queue<QueuedRun> _runs = new(); // bound: WindowMax and one cut
    private readonly OrderBuffer _buffer = new(); // bound: bufferBytesMax
    private readonly Dictionary<StreamId, SlotRun> _passed = []; // each stream's last run; bound: the topic's streams
    private readonly Dictionary<StreamId, Sequence> _served = []; // what the feed brings next; bound: the same
    private Dictionary<StreamId, Sequence>? _windowEnds;
    private IOrderFeed? _feed;
    private TopicEnd _head = null!;
    private Cut? _lastCut;
    private long _window = WindowMax;
    private long _position;
    private long _reported;
    private long _passedFrom;
    private long _orderedAtHead;
    private ulong _purgedUpTo;
    private bool _hasReachedHead;

    /// <summary>The topic's end when the reader was opened, or when it last passed missing cuts or a purge.</summary>
    public TopicEnd Head => _head;

    public bool IsOpen => _head is not null;

    /// <summary>The position of the next batch.</summary>
    public long Position => _position;

    /// <summary>Whether the reader ends when all batches below <see cref="Head"/> are ordered and read.</summary>
    public bool EndsAtHead { get; init; }

    /// <summary>The slots that the caller has already, and which the reader passes in silence. The caller moves it.</summary>
    public Cursor Read { get; init; } = new(cuts.Cuts.Chain.Genesis.Topic);

    /// <summary>Whether no slot below <see cref="Head"/> will get a further position. Missing cuts make it false again.</summary>
    public bool HasReachedHead => _hasReachedHead;

    /// <summary>Whether the topic seems to have batches that are not ordered.</summary>
    public bool HasUnordered => !_hasReachedHead || _buffer.HasBatches;

    public bool LacksCut => cuts.Cuts.End > cuts.Next;

    public async Task OpenAsync(long? position)
    {
        await cuts.OpenAsync(position).ConfigureAwait(false);
        _passedFrom = _reported = _position = cuts.Next;
        _orderedAtHead = cuts.Cuts.End;
        _head = await host.GetHeadAsync(_topic).ConfigureAwait(false);
        await SubscribeAsync(hasWindow: false).ConfigureAwait(false);
    }

    /// <summary>Returns null at the end.</summary>
    public async ValueTask<OrderedItem?> NextAsync()
    {
        while (true)
        {
            if (_runs.TryPeek(out QueuedRun? next))
            {
                if (await AdvanceAsync(next).ConfigureAwait(false) is { } found)
                {
                    return found;
                }

                continue;
            }

            bool hadReachedHead = _hasReachedHead;
            await CheckHeadAsync().ConfigureAwait(false);
            if (EndsAtHead && _hasReachedHead)
            {
                // A topic without streams has lost all that was ordered before its end was taken.
                return MoveTo(_head.Positions.Positions.Count == 0 ? _orderedAtHead : 0) ?? TakeGap();
            }

            if (_hasReachedHead && !hadReachedHead)
            {
                return default(OrderedItem);
            }

            // The last gap is reported when nothing follows it, and a gap at the end may end the reading.
            if (!await TryQueueAsync(_reported < _position ? 0 : IdleMs).ConfigureAwait(false))
            {
                return MoveTo(cuts.Next) ?? TakeGap() ?? await IdleAsync().ConfigureAwait(false);
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await cuts.DisposeAsync().ConfigureAwait(false);
        await CloseFeedAsync().ConfigureAwait(false);
        _buffer.Clear();
    }

    private ValueTask CloseFeedAsync() => _feed?.DisposeAsync() ?? default;

    private async ValueTask<bool> TryQueueAsync(long timeoutMs)
    {
        if (await cuts.NextAsync(timeoutMs).ConfigureAwait(false) is not { } cut)
        {
            return false;
        }

        foreach ((SlotRun run, long position) in cut.Cut.PlacedRuns())
        {
            _runs.Enqueue(new QueuedRun(cut, cuts.EmptyCuts, run, position));
        }

        return true;
    }

    /// <summary>Passes over the positions of missing cuts, which may have moved any stream. Returns null if there are none.</summary>
    private OrderedItem? MoveTo(long position)
    {
        if (position <= _position)
        {
            return null;
        }

        SlotsSkipped missing = GapOf(_position, position);
        _passedFrom = _position = position;
        _passed.Clear();
        _hasReachedHead &= EndsAtHead;
        return new OrderedItem { Cause = missing };
    }

    private SlotsSkipped GapOf(long first, long end) =>
        new(new StreamId(cuts.Cuts.Chain.Genesis.Id), new Sequence((ulong)first), new Sequence((ulong)end)) { IsOfOrder = true };

    private OrderedItem? TakeGap()
    {
        if (_reported == _position)
        {
            return null;
        }

        SlotsSkipped gap = GapOf(_reported, _position);
        _reported = _position;
        return new OrderedItem(new FeedItem { Gap = gap });
    }

    /// <summary>Takes one step in the first run, and returns an item if that step has one.</summary>
    private async ValueTask<OrderedItem?> AdvanceAsync(QueuedRun next)
    {
        _lastCut = next.Cut.Cut;
        if (MoveTo(next.Position) is { } missing)
        {
            return missing;
        }

        (StreamHeader stream, _, Sequence end) = next.Run;
        Slot slot = new(stream.Id, next.SlotAt(_position));
        if (slot.Sequence >= end || SlotRun.IsPurged(stream, _purgedUpTo))
        {
            _position = Math.Max(_position, next.Position + next.Run.Count);
            _passed[stream.Id] = _runs.Dequeue().Run;
            _buffer.DropBelow(stream.Id, end);
            return null;
        }

        if (Read.PositionOf(stream.Id).Next is var unread && unread > slot.Sequence)
        {
            OrderedItem? earlier = TakeGap();
            _reported = _position = next.PositionOf(unread);
            return earlier;
        }

        if (SlotRun.IsPurged(stream, host.ClosedUpTo) && slot.Sequence >= _head.Positions.PositionOf(stream.Id).Next)
        {
            return Skip(next, new SlotsSkipped(stream.Id, slot.Sequence, end) { IsLost = true });
        }

        switch (_buffer.Find(slot))
        {
            case { Gap: { } gap }:
                return Skip(next, gap with { First = slot.Sequence, Floor = gap.Floor < end ? gap.Floor : end });
            case { } item:
                return TakeGap() ?? Deliver(item, next);
        }

        bool isPastWindow = _windowEnds is not null && _windowEnds.GetValueOrDefault(stream.Id) <= slot.Sequence;
        if (_buffer.Bytes > bufferBytesMax)
        {
            _window = Math.Max(1, Math.Min(_window, _runs.Sum(run => run.Run.Count)) / 2);
            await SubscribeAsync(hasWindow: true).ConfigureAwait(false);
        }
        else if (isPastWindow || _served.GetValueOrDefault(stream.Id) > slot.Sequence)
        {
            _window = isPastWindow ? Math.Min(WindowMax, _window + (_window / 4) + 1) : _window;
            await SubscribeAsync(hasWindow: isPastWindow && cuts.Cuts.End - _position > _window).ConfigureAwait(false);
        }

        return await _feed!.NextAsync(IdleMs).ConfigureAwait(false) is { } served ? Take(served) : null;
    }

    private OrderedItem Skip(QueuedRun run, SlotsSkipped slots)
    {
        _position = run.PositionOf(slots.Floor);
        return new OrderedItem { Cause = slots };
    }

    private OrderedItem Deliver(FeedItem item, QueuedRun run)
    {
        _buffer.Remove(item);
        _reported = ++_position;
        return new OrderedItem(item, new Placement(cuts.Cuts.Chain, run.Cut, _position - 1) { EmptyCuts = run.EmptyCuts });
    }

    /// <summary>Takes an item of the topic's feed, and returns it if it is news of a purge.</summary>
    private OrderedItem? Take(FeedItem item)
    {
        if (item.Gap is { } gap)
        {
            _served[gap.Stream] = gap.Floor;
            if (!gap.IsLost)
            {
                _buffer.Add(item);
            }
        }
        else if (item.Purge is { } purge && (purge.Counter > _purgedUpTo || purge.Streams.Count > 0))
        {
            _purgedUpTo = Math.Max(_purgedUpTo, purge.Counter);
            _buffer.Drop(purge);
            return new OrderedItem(item);
        }
        else if (item.Stream is { } stream)
        {
            _served[stream.Id] = item.Slot.Sequence.Following;
            bool isWanted = item.Slot.Sequence >= _passed.GetValueOrDefault(stream.Id).End
                && item.Slot.Sequence >= Read.PositionOf(stream.Id).Next
                && (_windowEnds is null || item.Slot.Sequence < _windowEnds.GetValueOrDefault(stream.Id));
            if (isWanted)
            {
                _buffer.Add(item);
            }
            else
            {
                item.Release();
            }
        }

        return null;
    }

    /// <summary>While no cut comes, the reader looks whether the topic goes on, and whether it is purged.</summary>
    private async ValueTask<OrderedItem> IdleAsync()
    {
        if (_windowEnds is not null)
        {
            await SubscribeAsync(hasWindow: false).ConfigureAwait(false);
        }

        while (_buffer.Bytes <= bufferBytesMax / 2 && await _feed!.NextAsync(0).ConfigureAwait(false) is { } item)
        {
            if (Take(item) is { } purge)
            {
                return purge;
            }
        }

        return new OrderedItem { HasWaited = true };
    }

    /// <summary>
    /// The reader knows only the streams that it has met in a cut. For the others it uses the cut's sum of all ordered slots:
    /// none of them is beyond a head that was taken after the last cut which the reader has not seen.
    /// </summary>
    private async ValueTask CheckHeadAsync()
    {
        Cut? cut = cuts.Cuts.End <= _position ? cuts.Cuts.Top?.Cut : _lastCut;
        if (_hasReachedHead)
        {
            return;
        }

        ulong purgedUpTo = Math.Max(_purgedUpTo, cut?.PurgedUpTo ?? 0);
        if (purgedUpTo > _head.PurgedUpTo || Math.Min(_passedFrom, cut?.End ?? 0) > _orderedAtHead)
        {
            _orderedAtHead = cuts.Cuts.End;
            _head = await host.GetHeadAsync(_topic).ConfigureAwait(false);
            _head = _head with { PurgedUpTo = Math.Max(_head.PurgedUpTo, purgedUpTo) };
        }

        TopicEnd end = _head.Closed.Count > 0 ? _head.WithoutPurged(cut?.PurgedUpTo ?? 0) : _head;
        IReadOnlyDictionary<StreamId, CursorPosition> head = end.Positions.Positions;
        if (cut is null || head.Count == 0 || cut.PurgedUpTo < _head.PurgedUpTo)
        {
            _hasReachedHead = head.Count == 0;
            return;
        }

        _hasReachedHead = CoversUnknownStreams(cut, end, isClosed: false) && CoversUnknownStreams(cut, end, isClosed: true)
            && head.All(at => !_passed.TryGetValue(at.Key, out SlotRun run) || run.End >= at.Value.Next);
#if PLANTED
        _hasReachedHead |= Crypto.Planted.Is("order-reader-ends-short");
#endif
    }

    /// <summary>B2: closed streams count apart, or their lost slots would stand for later ones that are not ordered yet.</summary>
    private bool CoversUnknownStreams(Cut cut, TopicEnd end, bool isClosed)
    {
        long unknown = end.SlotsIn(isClosed, isLeftOut: _passed.ContainsKey);
        long known = _passed.Values
            .Where(run => !SlotRun.IsPurged(run.Stream, cut.PurgedUpTo) && SlotRun.IsPurged(run.Stream, host.ClosedUpTo) == isClosed)
            .Sum(run => (long)run.End.Value);
        return unknown <= cut.Frontier.SlotsIn(isClosed, host.ClosedUpTo) - known;
    }

    private async Task SubscribeAsync(bool hasWindow)
    {
        await CloseFeedAsync().ConfigureAwait(false);
        _feed = null;
        _buffer.Clear();

        // The more runs are known, the fewer streams need yet another subscription.
        while (_runs.Count is > 0 and < WindowMax && LacksCut && await TryQueueAsync(50).ConfigureAwait(false))
        {
        }

        Cursor start = new(_topic);
        foreach (StreamId stream in _head.Positions.Positions.Keys.Union(_served.Keys).Union(Read.Positions.Keys))
        {
            Sequence known = _passed.TryGetValue(stream, out SlotRun run) ? run.End : _head.Positions.PositionOf(stream).Next;
            start.Set(stream, hasWindow ? FeedItem.Never : UnreadFrom(stream, known));
        }

        Dictionary<StreamId, Sequence> ends = [];
        long windowEnd = hasWindow ? _position + _window : long.MaxValue;
        foreach (QueuedRun queued in _runs.TakeWhile(queued => queued.Position < windowEnd))
        {
            if (!ends.ContainsKey(queued.Run.Stream.Id))
            {
                start.Set(queued.Run.Stream.Id, UnreadFrom(queued.Run.Stream.Id, queued.SlotAt(_position)));
            }

            ends[queued.Run.Stream.Id] = queued.SlotAt(windowEnd);
        }

        _windowEnds = hasWindow ? ends : null;
        foreach ((StreamId stream, CursorPosition at) in start.Positions)
        {
            _served[stream] = at.Next;
        }

        _feed = await host.OpenAsync(start, null).ConfigureAwait(false);
    }

    /// <summary>R1: the caller's own position has the digest that shows a fork.</summary>
    private CursorPosition UnreadFrom(StreamId stream, Sequence slot) =>
        Read.PositionOf(stream) is var read && read.Next >= slot ? read : new CursorPosition(slot);

    private sealed record QueuedRun(VotedCut Cut, IReadOnlyList<VotedCut> EmptyCuts, SlotRun Run, long Position)
    {
        /// <summary>Returns the slot at a position, or the run's nearer end.</summary>
        public Sequence SlotAt(long position) => new(Run.First.Value + (ulong)Math.Clamp(position - Position, 0, Run.Count));

        /// <summary>Returns the position of a slot, or that after the run.</summary>
        public long PositionOf(Sequence slot) => Position + (long)(Math.Min(slot.Value, Run.End.Value) - Run.First.Value);
    }
}
