using Bft.Configuration;

namespace Bft.Client;

/// <summary>Who sends next, where the publishers of a process want to send more than is certified at once. Thread-safe.</summary>
/// <remarks>
/// What a batch costs hardly depends on what is in it. A thousand publishers that have all they hold under way send small batches, and wait for all of them; in line each one's batch grows until it is its turn, and is certified soon after.
/// Whoever sends little does not wait. What is under way for so long that nobody seems to answer counts no more, so that no publisher waits for another's witnesses.
/// Next is whose last batch ends earliest by its weight (Start-time Fair Queuing: Goyal, Vin, Cheng, SIGCOMM 1996): in turn they would all get the same, and the witnesses' gates had nothing left to share out.
/// </remarks>
/// <param name="bytesMax">That are under way before others wait.</param>
/// <param name="nowMs">A clock that only rises.</param>
internal sealed class SendScheduler(long bytesMax, Func<long> nowMs)
{
    /// <summary>Whoever sends no more does not wait. Half of what one may always hold: who would send more than that, if there were room, waits with it until there is. Unit: bytes.</summary>
    internal const int SmallBytes = PublishMemory.LeastBytes / 2;

    private const long UnansweredMs = 5000;

    /// <summary>How far behind the present a batch may begin, in bytes at a weight of 1: its publisher was still filling it when its turn came, and another took that.</summary>
    private const long LateMax = 2L * 1024 * 1024 * ClientEntry.WeightMax;

    private readonly Lock _gate = new();
    private readonly SortedSet<MemoryShare> _waiting = new(MemoryShare.ByPlace); // bound: one for each publisher
    private readonly Queue<SendPermit> _permits = new(); // by when they began; bound: what left in the time above
    private long _underWay;
    private long _present; // where the last batch that left began
    private long _number;
    private MemoryShare? _next; // told that it is its turn, and
    private long _toldMs; // when

    /// <summary>Somebody waits.</summary>
    public bool HasWaiting => _waiting.Count > 0;

    /// <summary>Sends a batch on its way; or else its publisher has a place in the line now, and is told when it is next.</summary>
    /// <param name="who">The publisher.</param>
    /// <param name="bytes">Of the batch.</param>
    /// <param name="permit">To be ended with the batch; null for one that is too small to count.</param>
    public bool TryLeave(MemoryShare who, int bytes, out SendPermit? permit)
    {
        permit = null;
        bool isSmall = bytes <= SmallBytes;

        // Where somebody waits, others grow their batches: that ends, whoever looks.
        if (isSmall && !HasWaiting)
        {
            return true;
        }

        MemoryShare? next;
        lock (_gate)
        {
            ForgetUnanswered();
            if (_next is { } late && late != who && nowMs() - _toldMs > UnansweredMs)
            {
                // Perhaps its disk hangs.
                Remove(late);
            }

            permit = isSmall ? null : TryBegin(who, bytes);
            next = Next();
        }

        next?.OnTurn();
        return isSmall || permit is not null;
    }

    /// <summary>It has nothing to send, or may not now.</summary>
    public void Leave(MemoryShare who)
    {
        if (!who.IsWaiting)
        {
            return;
        }

        MemoryShare? next;
        lock (_gate)
        {
            Remove(who);
            next = Next();
        }

        next?.OnTurn();
    }

    private SendPermit? TryBegin(MemoryShare who, int bytes)
    {
        // By what it had it would be last, and hold the memory that those before it need for their batches.
        if (who.IsFarAboveShare(bytes))
        {
            return Begin(who, bytes);
        }

        if (!who.IsWaiting)
        {
            // Within a share of the present: 2 MiB that one sent alone would else wait until each of a thousand has sent as much.
            long share = Math.Min(who.BytesMax, int.MaxValue) * ClientEntry.WeightMax;
            who.Place = (Math.Clamp(who.End, _present - Math.Min(LateMax, share), _present + Math.Max(share, (long)bytes * ClientEntry.WeightMax)), _number++);
        }

        if (_underWay < bytesMax && (_waiting.Min is null || _waiting.Min == who))
        {
            _present = Math.Max(_present, who.Place.Start);
            who.End = who.Place.Start + ((long)bytes * ClientEntry.WeightMax / who.Weight);
            return Begin(who, bytes);
        }

        if (!who.IsWaiting)
        {
            who.IsWaiting = true;
            _waiting.Add(who);
        }

        return null;
    }

    private SendPermit Begin(MemoryShare who, int bytes)
    {
        Remove(who);
        SendPermit permit = new(this, bytes, nowMs());
        _permits.Enqueue(permit);
        _underWay += bytes;
        return permit;
    }

    private MemoryShare? Next()
    {
        MemoryShare? next = _underWay < bytesMax ? _waiting.Min : null;
        if (next != _next)
        {
            (_next, _toldMs) = (next, nowMs());
        }

        return next;
    }

    private void Remove(MemoryShare who)
    {
        if (who.IsWaiting)
        {
            who.IsWaiting = false;
            _waiting.Remove(who);
        }
    }

    private void ForgetUnanswered()
    {
        while (_permits.TryPeek(out SendPermit? oldest) && (oldest.IsOver || nowMs() - oldest.BeganMs > UnansweredMs))
        {
            End(_permits.Dequeue());
        }
    }

    private void End(SendPermit permit)
    {
        if (!permit.IsOver)
        {
            permit.IsOver = true;
            _underWay -= permit.Bytes;
        }
    }

    /// <summary>A batch that is under way.</summary>
    internal sealed class SendPermit(SendScheduler line, int bytes, long beganMs)
    {
        public int Bytes => bytes;

        public long BeganMs => beganMs;

        /// <summary>Guarded by the line's lock.</summary>
        public bool IsOver { get; set; }

        public void End()
        {
            MemoryShare? next;
            lock (line._gate)
            {
                line.End(this);
                next = line.Next();
            }

            next?.OnTurn();
        }
    }
}
