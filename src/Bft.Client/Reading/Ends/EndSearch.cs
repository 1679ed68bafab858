using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Roles;

namespace Bft.Client;

/// <summary>The result of a search for a topic's end.</summary>
/// <param name="Positions">What f + 1 witnesses store, so that every reader can get it.</param>
/// <param name="Unconfirmed">The tips that witnesses showed above these positions.</param>
/// <param name="Stuck">A certified batch above them that was read whole, and that the other witnesses did not take.</param>
internal sealed record TopicEnd(Cursor Positions, IReadOnlyList<UnconfirmedTip> Unconfirmed, Slot? Stuck = null)
{
    /// <summary>X6: the counter up to which the topic is purged, or 0.</summary>
    public ulong PurgedUpTo { get; init; }

    public bool IsAfterRestore { get; init; }

    /// <summary>B2: the streams that a restore has closed, with their counters. Only the host of an order looks for them.</summary>
    public Dictionary<StreamId, ulong> Closed { get; init; } = [];

    /// <summary>Leaves out the streams that a restore has brought back after the order had recorded their purge.</summary>
    public TopicEnd WithoutPurged(ulong purgedUpTo)
    {
        Cursor kept = new(Positions.Topic);
        foreach ((StreamId stream, CursorPosition end) in Positions.Positions.Where(at => Closed.GetValueOrDefault(at.Key, ulong.MaxValue) > purgedUpTo))
        {
            kept.Set(stream, end);
        }

        return this with { Positions = kept };
    }

    /// <summary>Counts the slots of the closed streams, or of the others.</summary>
    public long SlotsIn(bool isClosed, Func<StreamId, bool>? isLeftOut = null) => Positions.Positions
        .Where(at => Closed.ContainsKey(at.Key) == isClosed && isLeftOut?.Invoke(at.Key) != true).Sum(at => (long)at.Value.Next.Value);
}

/// <summary>R9: settles the tips that fewer than f + 1 witnesses have reached, before a topic's end is named.</summary>
/// <remarks>
/// Such a tip may be the truth about a topic whose other witnesses lag. It may also belong to another topic, stand above
/// a slot that is never certified, or be forged with retired keys. Only reading tells these apart, so each witness with
/// such a tip gets one turn to serve it, and R5 hands the batches to the others. Only certified batches extend a turn.
/// </remarks>
internal sealed class EndSearch(long turnMs)
{
    /// <summary>How long the batches of one search may wait for the other witnesses, beside the time that they earn.</summary>
    private const long HandOverMs = 15_000;

    /// <summary>A hand-over that makes no progress for this long has failed. It is not merely slow.</summary>
    private const long StuckMs = 10_000;

    /// <summary>A longer time between two ticks was a pause of this process, which is not the witnesses' fault.</summary>
    private const long StepMaxMs = 250;

    private const long EarnedPerBatchMs = 20;
    private const long BytesPerEarnedMs = 128;

    private readonly OrderedDictionary<StreamId, ShownTips> _open = []; // bound: the tips that the witnesses listed
    private Cursor? _end;
    private WitnessSet _hadTurn;
    private long _turnLeftMs;
    private long _handOverLeftMs;
    private long _stuckForMs;
    private long? _tickedAt;

    /// <summary>The witness whose turn it is to serve.</summary>
    public WitnessIndex? Server { get; private set; }

    /// <summary>Null until the search is over.</summary>
    public TopicEnd? Result { get; private set; }

    public bool IsOpen(StreamId stream) => _open.ContainsKey(stream);

    /// <summary>Takes the witnesses' lists. It is called again after a change of committee, and keeps what was shown before.</summary>
    /// <param name="agreed">What f + 1 of the lists reach.</param>
    /// <param name="shown">The verified tips, and whether each is of the present epoch.</param>
    public void Begin(Cursor agreed, IEnumerable<(WitnessIndex From, Slot Tip, bool IsOfEpoch)> shown)
    {
        _hadTurn = WitnessSet.Empty;
        Server = null;
        _handOverLeftMs = HandOverMs;
        _stuckForMs = 0;
        _end ??= new Cursor(agreed.Topic);
        foreach ((StreamId stream, CursorPosition position) in agreed.Positions)
        {
            Raise(stream, position);
        }

        foreach (ShownTips open in _open.Values)
        {
            open.Proven = null;
        }

        foreach ((WitnessIndex from, Slot tip, bool isOfEpoch) in shown.Where(one => one.Tip.Sequence >= EndOf(one.Tip.Stream)))
        {
#if PLANTED
            if (Crypto.Planted.Is("end-ignores-single-tips"))
            {
                continue;
            }

            if (Crypto.Planted.Is("end-trusts-single-tips"))
            {
                Raise(tip.Stream, new CursorPosition(tip.Sequence.Following));
            }
#endif
            ShownTips open = _open.TryGetValue(tip.Stream, out ShownTips? known) ? known : _open[tip.Stream] = new ShownTips();
            open.Tips.Add((from, tip.Sequence));
            if (isOfEpoch && !(open.Proven >= tip.Sequence))
            {
                open.Proven = tip.Sequence;
            }
        }

        if (_open.Count == 0)
        {
            Finish(null);
        }
    }

    /// <summary>A batch is held by f + 1 witnesses. Batches that are published meanwhile earn no time.</summary>
    public void OnDelivered(Slot slot, int bytes)
    {
        if (_open.TryGetValue(slot.Stream, out ShownTips? open) && slot.Sequence <= open.Proven)
        {
            long earnedMs = EarnedPerBatchMs + (bytes / BytesPerEarnedMs);
            _turnLeftMs = Math.Min(_turnLeftMs + earnedMs, turnMs);
            _handOverLeftMs = Math.Min(_handOverLeftMs + earnedMs, HandOverMs);
            _stuckForMs = 0;
        }
    }

    public void OnTick(long nowMs, ReceiverRole role)
    {
        long stepMs = Math.Min(nowMs - (_tickedAt ?? nowMs), StepMaxMs);
        _tickedAt = nowMs;
        if (Settle(role) is { } waiting)
        {
            // The server has done its part, so its turn does not run out.
            (_handOverLeftMs, _stuckForMs) = (_handOverLeftMs - stepMs, _stuckForMs + stepMs);
            if (_handOverLeftMs <= 0)
            {
                Finish(_stuckForMs >= StuckMs ? waiting : null);
            }

            return;
        }

        (_turnLeftMs, _stuckForMs) = (_turnLeftMs - stepMs, 0);
#if PLANTED
        _turnLeftMs = Crypto.Planted.Is("end-waits-for-any-tip") ? turnMs : _turnLeftMs;
#endif
        WitnessIndex[] servers = [.. _open.Values.SelectMany(open => open.Tips).Select(tip => tip.From).Distinct()];
        if (Server is { } present && _turnLeftMs > 0 && servers.Contains(present))
        {
            return;
        }

        if (Array.FindIndex(servers, witness => !_hadTurn.Contains(witness)) is >= 0 and int next)
        {
            Server = servers[next];
            _hadTurn = _hadTurn.With(servers[next]);
            _turnLeftMs = turnMs;
        }
        else
        {
            Finish(null);
        }
    }

    private Sequence EndOf(StreamId stream) => _end!.PositionOf(stream).Next;

    /// <summary>Moves the end over what f + 1 witnesses have reached. Returns a batch that waits for its hand-over.</summary>
    private Slot? Settle(ReceiverRole role)
    {
        Slot? waiting = null;
        for (int i = _open.Count - 1; i >= 0; i--)
        {
            (StreamId stream, ShownTips open) = _open.GetAt(i);
            if (role.StoredTipOf(stream) is { } stored)
            {
                Sequence highest = open.Tips.Max(tip => tip.Sequence);
                Raise(stream, new CursorPosition((stored < highest ? stored : highest).Following));
            }

            open.Tips.RemoveAll(tip => tip.Sequence < EndOf(stream));
            if (open.Tips.Count == 0)
            {
                _open.RemoveAt(i);
            }
            else if (role.WaitingForHandOver(stream) is { } batch && batch <= open.Proven)
            {
                waiting = new Slot(stream, batch);
            }
        }

        return waiting;
    }

    private void Raise(StreamId stream, CursorPosition position)
    {
        if (position.Next > EndOf(stream))
        {
            _end!.Set(stream, position);
        }
    }

    private void Finish(Slot? stuck)
    {
        UnconfirmedTip[] unconfirmed =
        [
            .. _open.SelectMany(stream => stream.Value.Tips.Distinct()
                .Select(tip => new UnconfirmedTip(tip.From, stream.Key, EndOf(stream.Key), tip.Sequence))),
        ];
        Result = new TopicEnd(_end!, unconfirmed, stuck);
    }

    private sealed class ShownTips
    {
        public List<(WitnessIndex From, Sequence Sequence)> Tips { get; } = []; // bound: one for each witness and epoch

        /// <summary>The highest of them with a certificate of the present epoch, which no thief of retired keys can forge.</summary>
        public Sequence? Proven { get; set; }
    }
}
