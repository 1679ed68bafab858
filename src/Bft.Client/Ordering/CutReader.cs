using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>O7: reads an order's final cuts from any position on, without those that have no slots.</summary>
/// <remarks>
/// The final cuts in a correct orderer's stream only rise, so a binary search finds where to begin in each stream. A faulty
/// orderer can mislead the search only in its own streams. All waiting is the host's, so the simulator runs this code too.
/// </remarks>
internal sealed class CutReader : IAsyncDisposable
{
    /// <summary>A cut may come after a higher one. After this time the reader searches for it again.</summary>
    private const long HoleMs = 2000;

    private const int EmptyMax = 4096;

    private readonly IOrderHost _host;
    private readonly Dictionary<Digest, VotedCut> _empty = []; // those without slots, from Next on; bound: EmptyMax
    private readonly SortedDictionary<long, VotedCut> _waiting = []; // by first position; bound: RunsMax
    private readonly HashSet<StreamId> _unread = []; // those that have not reached the end; bound: the topic's streams
    private readonly Dictionary<StreamId, long> _shown = []; // the position in each of those; bound: the same
    private IOrderFeed? _feed;
    private Cursor _end;
    private Cut? _last;
    private Cut? _above; // the lowest final cut that was seen beyond a hole, with or without slots
    private (Digest Digest, VotedCut? Found) _sought;
    private long _waitingRuns;
    private long _droppedFrom;
    private long _provenEnd;
    private long? _holeSinceMs;
    private bool _hasSeenLoss;

    public CutReader(IOrderHost host, CharterChain chain)
    {
        _host = host;
        _end = new Cursor(TopicOf(chain.Genesis.Topic));
        Cuts = new CutFinder(chain) { IsWanted = cut => IsWanted(cut) || IsWantedEmpty(cut) || IsLowestAbove(cut), OnFinal = OnFinal };
    }

    public CutFinder Cuts { get; }

    /// <summary>The position up to which the cuts were returned or skipped.</summary>
    public long Next { get; private set; }

    /// <summary>The cuts without slots that lead to the last returned one, as far as they have come before it.</summary>
    public IReadOnlyList<VotedCut> EmptyCuts { get; private set; } = [];

    /// <summary>Bounds the cuts that wait for a lower one. Each counts as its runs and eight more.</summary>
    public long RunsMax { get; init; } = 65_536;

    /// <summary>The search ends when it is this many slots from its goal, because reading those is cheaper than another round.</summary>
    public ulong SearchSlack { get; init; } = 256;

    /// <summary>Gets each record that is well formed and not forged.</summary>
    public Action<PublicKey, OrderRecord>? OnRecord { get; init; }

    public static Topic TopicOf(Topic ordered) => new(BuiltInTopics.Order + ordered.Name);

    /// <summary>Begins at a position, or without one at the order's present end.</summary>
    public async Task OpenAsync(long? position)
    {
        Next = position ?? OrderPosition.BatchMax;
        await SearchAsync(isFromEnd: position is null).ConfigureAwait(false);
    }

    /// <summary>Returns the next cut, or null after the time. If it begins above <see cref="Next"/>, those before are deleted.</summary>
    /// <exception cref="OrderException">The orderers have signed two orders.</exception>
    public async ValueTask<VotedCut?> NextAsync(long timeoutMs)
    {
        long untilMs = _host.NowMs + timeoutMs;
        while (true)
        {
            VotedCut? lowest = _waiting.Values.FirstOrDefault();
            bool isNext = lowest?.Cut.First <= Next;
            if (isNext && _last is not null)
            {
                Cuts.Compare(_last, lowest!.Cut);
            }

            if (Cuts.ForkHeight is { } height)
            {
                throw OrderException.OfFork(Cuts.Chain.Genesis.Topic, height);
            }

            if (isNext)
            {
                Remove(lowest!);
                _last = lowest!.Cut;
                Next = _last.End;
                EmptyCuts = TakeEmptyBefore(_last);
                _holeSinceMs = null;
                return lowest;
            }

            if (Cuts.End > Next && await TryPassHoleAsync(lowest).ConfigureAwait(false))
            {
                continue;
            }

            if (await _feed!.NextAsync(Math.Max(0, untilMs - _host.NowMs)).ConfigureAwait(false) is not { } item)
            {
                return null;
            }

            Take(item);

            // Records without cuts must not keep the caller waiting.
            if (_host.NowMs > untilMs && !(_waiting.Values.FirstOrDefault()?.Cut.First <= Next))
            {
                return null;
            }
        }
    }

    public ValueTask DisposeAsync() => _feed?.DisposeAsync() ?? default;

    public static long CostOf(VotedCut cut) => cut.Cut.Runs.Count + 8;

    private bool IsWanted(Cut cut) => cut.Runs.Count > 0 && cut.End > Next && cut.First < _droppedFrom
        && _waiting.GetValueOrDefault(cut.First)?.Cut.Digest != cut.Digest;

    private bool IsLowestAbove(Cut cut) => cut.First > Next && !(_above?.First > Next && _above.Height <= cut.Height);

    private bool IsWantedEmpty(Cut cut) =>
        cut.Runs is [] && cut.First >= Next && _empty.Count < EmptyMax && !_empty.ContainsKey(cut.Digest);

    private VotedCut[] TakeEmptyBefore(Cut cut)
    {
        Stack<VotedCut> before = [];
        for (Digest digest = cut.Previous; _empty.Remove(digest, out VotedCut? empty); digest = empty.Cut.Previous)
        {
            before.Push(empty);
        }

        foreach ((Digest digest, VotedCut empty) in _empty)
        {
            if (empty.Cut.First < Next)
            {
                _empty.Remove(digest);
            }
        }

        return [.. before];
    }

    private void OnFinal(VotedCut final)
    {
        if (IsWantedEmpty(final.Cut))
        {
            _empty.Add(final.Cut.Digest, final);
        }

        if (IsLowestAbove(final.Cut))
        {
            _above = final.Cut;
        }

        if (!IsWanted(final.Cut))
        {
            return;
        }

        if (!_waiting.TryAdd(final.Cut.First, final))
        {
            Cuts.Compare(_waiting[final.Cut.First].Cut, final.Cut);
            return;
        }

        _waitingRuns += CostOf(final);
        if (_waitingRuns > RunsMax && _waiting.Count > 1)
        {
            // One stream is far ahead. The reader drops the upper half, and searches again when it gets there.
            VotedCut[] upper = [.. _waiting.Values.Skip(_waiting.Count / 2)];
            _droppedFrom = upper[0].Cut.First;
            foreach (VotedCut cut in upper)
            {
                Remove(cut);
            }
        }
    }

    private void Remove(VotedCut cut)
    {
        _waiting.Remove(cut.Cut.First);
        _waitingRuns -= CostOf(cut);
    }

    /// <summary>A higher cut is final, and the next one is missing. Returns false if it may still come.</summary>
    private async ValueTask<bool> TryPassHoleAsync(VotedCut? lowest)
    {
        // No stream can still bring a cut below this position.
        long readUpTo = _unread.Select(stream => _shown.GetValueOrDefault(stream)).Append(_droppedFrom).Min();
        bool isDeleted = _hasSeenLoss && Next < Math.Min(readUpTo, _provenEnd);
#if PLANTED
        isDeleted |= Planted.Is("order-reader-skips-holes") && Next < readUpTo && Next < (_provenEnd = Cuts.End);
#endif
        if (isDeleted)
        {
            Cut above = lowest?.Cut ?? Cuts.Top!.Cut;
            if (_above?.First > Next && _above.Height < above.Height)
            {
                above = _above;
            }

            if (await TryFillHoleAsync(above).ConfigureAwait(false))
            {
                return true;
            }

            Next = Math.Min(above.First, Math.Min(readUpTo, _provenEnd));
            _last = null;
            return true;
        }

        _holeSinceMs ??= _host.NowMs;
        if (Next < _droppedFrom && (readUpTo <= Next || _host.NowMs < _holeSinceMs + HoleMs))
        {
            return false;
        }

        await SearchAsync(isFromEnd: false).ConfigureAwait(false);
        return true;
    }

    /// <summary>
    /// A cut's proof may be lost or late while a commit still has the cut, and the digest in the next final cut then proves it. The
    /// reader keeps no commits, so it reads the records once more for that digest. Returns false if that was in vain.
    /// </summary>
    private async ValueTask<bool> TryFillHoleAsync(Cut above)
    {
#if PLANTED
        if (Planted.Is("order-reader-ignores-digest") || Planted.Is("order-reader-skips-holes"))
        {
            return false;
        }
#endif
        if (_sought.Digest != above.Previous)
        {
            // Parts of a snapshot may follow the last record with that commit.
            _sought = (above.Previous, null);
            await SearchAsync(isFromEnd: false, slotsBefore: SearchSlack).ConfigureAwait(false);
            return true;
        }

        if (_sought.Found is not { } found)
        {
            return false;
        }

        _sought.Found = null;
        if (found.Cut.Runs is [])
        {
            _above = found.Cut;
        }
        else
        {
            OnFinal(found with { Votes = new OrderVotes(found.Votes.Vote, []) });
        }

        return true;
    }

    /// <summary>Returns the position that the item's last record claims, or null if there is none.</summary>
    private long? Take(FeedItem item)
    {
        _hasSeenLoss |= item.Stream is null;
        _unread.ExceptWith(item.StreamsPassing(_end));
        long? position = null;
        foreach (ReadOnlyMemory<byte> message in item.Messages)
        {
            if (OrderRecord.Parse(message.Span, Cuts.Chain.Genesis) is { } record && Cuts.TryAdd(item.Stream!.Publisher, record))
            {
                position = record.Final?.Cut.First;
                OnRecord?.Invoke(item.Stream.Publisher, record);
                if (record.Commit?.Cut.Digest == _sought.Digest)
                {
                    _sought.Found = record.Commit;
                }
            }
        }

        if (position is { } shown && _unread.Contains(item.Slot.Stream))
        {
            _shown[item.Slot.Stream] = shown;
        }

        return position;
    }

    private async Task SearchAsync(bool isFromEnd, ulong slotsBefore = 0)
    {
        await DisposeAsync().ConfigureAwait(false);
        _feed = null;
        _end = (await _host.GetHeadAsync(_end.Topic).ConfigureAwait(false)).Positions;
        _droppedFrom = long.MaxValue;
        if (Cuts.Top is { } top)
        {
            OnFinal(top); // It may have been dropped, and no record may have its proof.
        }

        // In each stream, the record at Low is not above the position, or is the first one. The record at High is above it.
        Dictionary<StreamId, (ulong Low, ulong High)> ranges = _end.Positions.ToDictionary(at => at.Key, at => (0UL, at.Value.Next.Value));
        await ProbeAsync(ranges, ranges.Where(one => one.Value.High > 0).ToDictionary(one => one.Key, one => one.Value.High - 1))
            .ConfigureAwait(false);
        _provenEnd = Cuts.End;
        if (isFromEnd)
        {
            Next = Cuts.End;
        }

        // Most readers begin near the end, so the steps start small.
        for (ulong step = SearchSlack; Next > 0; step = Math.Min(8 * step, uint.MaxValue))
        {
            Dictionary<StreamId, ulong> probes = ranges.Where(one => one.Value.High - one.Value.Low > SearchSlack)
                .ToDictionary(one => one.Key, one => one.Value.High - Math.Min(step, (one.Value.High - one.Value.Low) / 2));
            if (probes.Count == 0)
            {
                break;
            }

            await ProbeAsync(ranges, probes).ConfigureAwait(false);
        }

        Cursor start = new(_end.Topic);
        foreach ((StreamId stream, (ulong low, _)) in ranges)
        {
            start.Set(stream, new CursorPosition(new Sequence(low - Math.Min(low, slotsBefore))));
        }

        _unread.Clear();
        _unread.UnionWith(ranges.Keys);
        _shown.Clear();
        _holeSinceMs = null;
        _hasSeenLoss = _host.ClosedUpTo > 0;
        _feed = await _host.OpenAsync(start, _end).ConfigureAwait(false);
    }

    /// <summary>Reads one batch of each of these streams, and narrows their ranges.</summary>
    private async Task ProbeAsync(Dictionary<StreamId, (ulong Low, ulong High)> ranges, Dictionary<StreamId, ulong> probes)
    {
        Cursor start = new(_end.Topic);
        Cursor end = new(_end.Topic);
        foreach (StreamId stream in ranges.Keys)
        {
            start.Set(stream, FeedItem.Never);
        }

        foreach ((StreamId stream, ulong slot) in probes)
        {
            start.Set(stream, new CursorPosition(new Sequence(slot)));
            end.Set(stream, new CursorPosition(new Sequence(slot + 1)));
        }

        IOrderFeed feed = await _host.OpenAsync(start, end).ConfigureAwait(false);
        await using (feed.ConfigureAwait(false))
        {
            while (probes.Count > 0)
            {
                FeedItem? item = await feed.NextAsync(HoleMs).ConfigureAwait(false);
                foreach (StreamId stream in item?.StreamsPassing(end) ?? [])
                {
                    if (probes.Remove(stream, out ulong slot))
                    {
                        ranges[stream] = Take(item!) > Next ? (ranges[stream].Low, slot) : (slot, ranges[stream].High);
                    }
                }
            }
        }
    }
}
