using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Transfers;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>What is missing is asked of one peer after the other, so that one that is silent, slow or lies is left behind. Rules W5, W6 and W8, S1.</summary>
/// <remarks>
/// Wanted are streams that are behind, and (W6) batches that f + 1 acked: at least one correct witness has each, so their number is bounded as its acks are.
/// A fetch that brings nothing for a while gets a second one beside it, later it is given up; so is one that has lasted long, for a trickle is progress too.
/// Neither happens while its bytes arrive at the speed that <see cref="LineSpeeds"/> expects.
/// </remarks>
internal sealed class Fetches(Roster roster, NodeLimits limits)
{
    /// <summary>Most fetches under way.</summary>
    private const int AtOnceMax = 8;

    /// <summary>Most of these that are for batches which others acked and nobody certified, and two more beside those that bring nothing: what is certified is never kept waiting by them.</summary>
    private const int AckedAtOnceMax = AtOnceMax / 2;

    /// <summary>What is missing is waited for so many times as long at most, when much is or it is large.</summary>
    private const int TimeoutScaleMax = 10;

    /// <summary>What a link of 10 Mbit/s brings in the usual wait. Unit: bytes.</summary>
    private const int BytesPerWait = 256 * 1024;

    /// <summary>A fetch lasts at most so many time-outs.</summary>
    private const int TimeoutsMax = 5;

    /// <summary>Most doublings of the wait before what nobody had is asked for again.</summary>
    private const int DoublingsMax = 6;

    /// <summary>Most doublings of the time-out: a peer may be so far away that a session takes longer.</summary>
    private const int TimeoutDoublingsMax = 3;

    /// <summary>Most pursuits looked at in one go: what a tick costs does not follow how many streams are behind.</summary>
    private const int LookedAtMax = 256;

    /// <summary>The length of the host's tick.</summary>
    private const int TickMs = 20;

    /// <summary>Measured speeds are forgotten after so many ticks without a late fetch.</summary>
    private const int ForgetSpeedsTicks = 3000;

    private readonly Dictionary<(StreamId Stream, Sequence From, Digest Batch), Pursuit> _pursuits = [];
    private readonly Queue<Pursuit> _turns = new(); // the same, in the order of their turns
    private readonly List<Pursuit> _busy = [];      // those with a fetch under way
    private LineSpeeds? _speeds;
    private long _lateAt; // the last tick in which a fetch was late
    private long _tick;
    private int _running;
    private int _id;

    /// <summary>E6: publishers wait for the take-over, so each peer is asked once without the usual delay.</summary>
    public bool IsTakingOver { get; set; }

    /// <summary>B4: publishers wait for several rounds of a merge, so the delay does not grow in it.</summary>
    public bool IsMerging { get; set; }

    /// <summary>S5: tells whether the disk has room for more of a stream.</summary>
    public Predicate<StreamHeader> HasRoomFor { get; set; } = static _ => true;

    /// <summary>The stream has taken a batch. Where large ones come by themselves and in order, the next is on its way for longer: to fetch it meanwhile would bring it twice to a witness that is slow already.</summary>
    public void OnBatch(KnownStream stream, VerifiedBatch batch)
    {
        int waits = Math.Min(batch.Body.Length / BytesPerWait, TimeoutScaleMax);
        stream.FetchTimeoutScale = (byte)(waits > 1 && CameByItself(stream, batch.Sequence) ? waits : 0);
        Want(stream);
    }

    /// <summary>A stream may be behind.</summary>
    public void Want(KnownStream stream)
    {
        if (stream.Witness.IsBehind
            && _pursuits.GetValueOrDefault((stream.Witness.Id, Sequence.Zero,
                default)) is null or { Stream.IsForgotten: true })
        {
            Add(new Pursuit(stream, null, _tick));
            stream.Skipping = null;
        }
    }

    /// <summary>W6: f + 1 witnesses acked a batch that is not here.</summary>
    public void Want(KnownStream stream, BatchRef batch)
    {
        if (stream.Witness.Lacks(batch) && !_pursuits.ContainsKey((batch.Stream, batch.Sequence, batch.Digest)))
        {
            Add(new Pursuit(stream, batch, _tick));
        }
    }

    /// <summary>B4: a further member answers, so the rounds that were in vain so far count no more.</summary>
    public void StartOver()
    {
        foreach (Pursuit pursuit in _turns)
        {
            pursuit.Tries = 0;
            pursuit.Stream.FruitlessRounds = 0;
        }
    }

    /// <summary>B4: the witness now asks for statements alone, which no peer has been asked for yet.</summary>
    public void StartOver(KnownStream stream)
    {
        stream.FruitlessRounds = 0;
        _pursuits.GetValueOrDefault((stream.Id, Sequence.Zero, default))?.Tries = 0;
    }

    /// <summary>B4: tells whether each stream that has been behind for so long was asked of all peers so often, or has no room.</summary>
    public bool HasAskedAll(int rounds, long ageTicksMin) => !_turns.Any(pursuit =>
        pursuit is { Batch: null, IsDone: false } && _tick - pursuit.BegunAt >= ageTicksMin && HasRoom(pursuit)
        && pursuit.Tries < rounds * roster.Sources.Count);

    /// <summary>A fetch ended: the peer had no more, or failed. Its place goes to the next that is due.</summary>
    public void OnEnded(FetchOrder order, WitnessEffects effects)
    {
        if (_pursuits.TryGetValue(order.Batch is { } batch ? (order.Stream, order.From, batch) : (order.Stream, Sequence.Zero, default), out Pursuit? pursuit))
        {
            Remove(pursuit, order);
            for (int i = Math.Min(_turns.Count, LookedAtMax); i > 0 && _running < AtOnceMax; i--)
            {
                TakeTurn(effects);
            }
        }
    }

    /// <summary>More bytes have arrived on a fetch's connection, perhaps only part of a batch.</summary>
    public void OnBytes(FetchOrder order, long bytes)
    {
        if (Find(order) is { } running)
        {
            TransferOf(running).OnBytes(bytes, _tick * TickMs);
        }
    }

    /// <summary>W8: a peer says that it waits for its object store. That counts only if no other peer was faster.</summary>
    public void OnStoreWait(FetchOrder order, long storeBytes)
    {
        if (Find(order) is { WereAllAsked: true } running)
        {
            TransferOf(running).OnStoreWait(storeBytes, _tick * TickMs);
        }
    }

    public bool IsIdle => _turns.Count == 0;

    public void OnTick(WitnessEffects effects)
    {
        _tick++;
        foreach (Pursuit pursuit in _busy.ToArray())
        {
            pursuit.OnTick(_tick);
            int timeout = limits.FetchTimeoutTicks << Math.Min(DoublingsOf(pursuit), TimeoutDoublingsMax);
            foreach (Running running in pursuit.Running.ToArray())
            {
                bool isLate = running.Quiet > timeout || running.Age > TimeoutsMax * timeout;
                _lateAt = isLate && running.Transfer is not null ? _tick : _lateAt;
                if (!pursuit.IsDone && (!isLate || IsProgressing(running)))
                {
                    continue;
                }

                if (isLate && running.Transfer is { } transfer)
                {
                    _speeds!.Record(transfer, _tick * TickMs);
                }

                effects.Abandoned.Add(running.Order);
                Remove(pursuit, running.Order);
            }

            if (!pursuit.IsDone && _running < AtOnceMax && IsDue(pursuit))
            {
                Begin(pursuit, effects);
            }
        }

        for (int i = Math.Min(_turns.Count, LookedAtMax); i > 0; i--)
        {
            TakeTurn(effects);
        }
    }

    /// <summary>The next in turn gets a free place if it is due, and leaves when it is done.</summary>
    private void TakeTurn(WitnessEffects effects)
    {
        Pursuit pursuit = _turns.Dequeue();
        if (pursuit.IsDone && pursuit.Running.Count == 0)
        {
            // X4: a stream that was given up may have come back, with a pursuit of its own.
            if (_pursuits.GetValueOrDefault(pursuit.Key) == pursuit)
            {
                _pursuits.Remove(pursuit.Key);
            }

            return;
        }

        _turns.Enqueue(pursuit);
        pursuit.See(_tick);
        if (_running < AtOnceMax && pursuit.Running.Count == 0 && IsDue(pursuit))
        {
            Begin(pursuit, effects);
        }
    }

    private Running? Find(FetchOrder order) =>
        _busy.SelectMany(busy => busy.Running).FirstOrDefault(running => running.Order == order);

    private Transfer TransferOf(Running running)
    {
        if (_speeds is null || _tick - _lateAt > ForgetSpeedsTicks)
        {
            (_speeds, _lateAt) = (new LineSpeeds(roster.Committee.Size, roster.Committee.Limits.BatchBytesMax), _tick);
        }

        return running.Transfer ??= _speeds.Begin(running.Order.Peer, (_tick - running.Age) * TickMs);
    }

    private bool IsProgressing(Running running) => running.Transfer?.IsProgressing(_tick * TickMs) == true;

    private bool CameByItself(KnownStream stream, Sequence sequence) =>
        (sequence < stream.Witness.NextOpen || sequence < stream.Witness.FirstMissing) && !_busy.Exists(busy => busy.Stream == stream);

    private void Add(Pursuit pursuit)
    {
        _pursuits[pursuit.Key] = pursuit;
        _turns.Enqueue(pursuit);
    }

    /// <summary>The first one is due when what is missing did not come by itself; the second when the first brings nothing.</summary>
    private bool IsDue(Pursuit pursuit)
    {
        return pursuit.Running.Count switch
        {
            _ when !pursuit.IsKnownElsewhere => false,
            _ when !HasRoom(pursuit) => false,
            _ when pursuit.Batch is not null && _busy.Sum(busy => busy.Batch is null ? 0 : busy.Running.Count) >= AckedAtOnceMax + (2 * pursuit.Running.Count) => false,
            0 => _tick - pursuit.Since > DelayOf(pursuit) || (pursuit.Tries == 0 && pursuit.IsFarBehind(roster.Committee))
                || (IsTakingOver && pursuit.Tries < roster.Sources.Count),
            1 => pursuit.Running[0].Quiet > limits.FetchTimeoutTicks / 2 && !IsProgressing(pursuit.Running[0]),
            _ => false,
        };
    }

    private bool HasRoom(Pursuit pursuit) => pursuit.Stream.Witness.Header is not { } header || HasRoomFor(header);

    private int DelayOf(Pursuit pursuit) => IsMerging
        ? limits.FetchAfterTicks
        : (Math.Max(Crowd, pursuit.Stream.FetchTimeoutScale) * limits.FetchAfterTicks) << DoublingsOf(pursuit);

    /// <summary>
    /// More is missing than can be fetched at once: then it is this witness that is slow, and what is missing lies at its own door. To fetch that too would make it slower still.
    /// </summary>
    private int Crowd => Math.Min(1 + (_pursuits.Count / AtOnceMax), TimeoutScaleMax);

    /// <summary>One for each time that all peers were asked in vain: perhaps nobody has it, or all are further away than a time-out (a session takes three round trips).</summary>
    private int DoublingsOf(Pursuit pursuit) => Math.Min(pursuit.Tries / Math.Max(1, roster.Sources.Count), DoublingsMax);

    private void Begin(Pursuit pursuit, WitnessEffects effects)
    {
        if (pursuit.Batch is null && DoublingsOf(pursuit) > 1 && pursuit.Stream.Witness.MissingBody is { } body)
        {
            // W6: nobody has it certified. Perhaps those that acked it never learnt so: the last ack came to me alone, and the publisher is gone.
            Pursuit alone = new(pursuit.Stream, body, _tick, isLastResort: true);
            if (!_pursuits.ContainsKey(alone.Key))
            {
                Add(alone);
            }
        }

        for (int i = 0; i < roster.Sources.Count; i++)
        {
#if PLANTED
            pursuit.Turn = Planted.Is("fetch-one-peer") ? 0 : pursuit.Turn;
#endif
            WitnessIndex peer = roster.Sources[pursuit.Turn++ % roster.Sources.Count];
            pursuit.Stream.FetchTurn = pursuit.Turn; // where the next pursuit begins
            if (pursuit.MayHave(peer) && pursuit.Running.TrueForAll(running => running.Order.Peer != peer) && IsFree(peer, isAcked: pursuit.Batch is not null))
            {
                FetchOrder order = new(pursuit.Stream.Witness.Id, pursuit.Missing, peer, pursuit.Batch?.Digest, _id++)
                {
                    To = pursuit.Batch is null ? pursuit.Stream.Witness.CertifiedEnd.Preceding : pursuit.Missing,
                    BodiesFrom = pursuit.Batch is null ? pursuit.Stream.Witness.BodiesFrom : Sequence.Zero,
                };
                pursuit.Running.Add(new Running(order) { WereAllAsked = pursuit.Tries + 1 >= roster.Sources.Count });
                pursuit.Since = _tick;
                pursuit.Stream.FruitlessRounds = (byte)DoublingsOf(pursuit);
                pursuit.Tries++;
                _running++;
                if (pursuit.Running.Count == 1)
                {
                    _busy.Add(pursuit);
                }

                effects.Fetches.Add(order);
                return;
            }
        }
    }

    /// <summary>f peers that are silent hold half of all fetches at most, and half of those for what is acked alone.</summary>
    private bool IsFree(WitnessIndex peer, bool isAcked)
    {
        Pursuit[] there = [.. _busy.Where(busy => busy.Running.Exists(running => running.Order.Peer == peer))];
        return there.Length < MostOf(AtOnceMax) && (!isAcked || there.Count(busy => busy.Batch is not null) < MostOf(AckedAtOnceMax));

        int MostOf(int all) => Math.Max(1, all / (2 * roster.Committee.Size.FaultyMax));
    }

    private void Remove(Pursuit pursuit, FetchOrder order)
    {
        int removed = pursuit.Running.RemoveAll(running => running.Order == order);
        _running -= removed;
        if (removed > 0 && pursuit.Running.Count == 0)
        {
            _busy.Remove(pursuit);
        }
    }

    private sealed class Running(FetchOrder order)
    {
        public FetchOrder Order => order;

        /// <summary>Whether all other peers were asked in vain before this fetch began.</summary>
        public bool WereAllAsked { get; init; }

        /// <summary>Ticks without progress.</summary>
        public int Quiet { get; set; }

        public int Age { get; set; }

        /// <summary>Null until the host has reported bytes.</summary>
        public Transfer? Transfer { get; set; }
    }

    /// <summary>One thing that is missing: all that is certified in a stream, or one batch.</summary>
    private sealed class Pursuit(KnownStream stream, BatchRef? batch, long tick, bool isLastResort = false)
    {
        private Sequence _position = PositionOf(stream, batch);

        public (StreamId Stream, Sequence From, Digest Batch) Key => batch is { } one ? (one.Stream, one.Sequence, one.Digest) : (stream.Witness.Id, Sequence.Zero, default);

        public KnownStream Stream => stream;

        public BatchRef? Batch => batch;

        public List<Running> Running { get; } = [];

        /// <summary>The peer to ask next. Its own: where two pursuits of a stream took turns, each would ask the same half of the peers for ever.</summary>
        public int Turn { get; set; } = stream.FetchTurn;

        public long BegunAt { get; } = tick;

        /// <summary>The tick of the last progress seen, or of the last fetch begun.</summary>
        public long Since { get; set; } = tick;

        /// <summary>Fetches begun since the last progress.</summary>
        public int Tries { get; set; }

        public Sequence Missing => batch?.Sequence ?? stream.Witness.FirstMissing;

        public bool IsDone => stream.IsForgotten || (isLastResort ? stream.Witness.MissingBody != batch : batch is { } one ? !stream.Witness.Lacks(one) : !stream.Witness.IsBehind);

        /// <summary>Not only the flush is missing.</summary>
        public bool IsKnownElsewhere => batch is not null || Missing < stream.Witness.CertifiedEnd;

        public bool IsFarBehind(Committee committee) => batch is null && stream.Witness.CertifiedEnd.Value > Missing.Value + (ulong)committee.Limits.WindowSlots;

        public bool MayHave(WitnessIndex peer) =>
            batch is not { } one || stream.Collector.AckOf(peer, one.Sequence) is not { } ack || ack.Batch == one;

        /// <summary>What comes by itself comes in order: a batch is missing once the stream stands still below it, or has passed it by.</summary>
        private static Sequence PositionOf(KnownStream stream, BatchRef? batch) =>
            batch is not { } one ? stream.Witness.FirstMissing : stream.Witness.NextOpen < one.Sequence ? stream.Witness.NextOpen : one.Sequence;

        /// <summary>Looks whether there is progress.</summary>
        public bool See(long now)
        {
            Sequence position = PositionOf(stream, batch);
            bool isProgress = position > _position;
            _position = position;
            if (isProgress)
            {
                Since = now;
                Tries = 0;
            }

            return isProgress;
        }

        public void OnTick(long now)
        {
            bool isProgress = See(now);
            foreach (Running running in Running)
            {
                running.Quiet = isProgress ? 0 : running.Quiet + 1;
                running.Age++;
                running.Transfer?.HasDelivered |= isProgress;
            }
        }
    }
}
