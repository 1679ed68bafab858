using Bft.Configuration;

namespace Bft.Client;

/// <summary>
/// Decides which publisher of the process sends its next batch when too many bytes are in flight. Thread-safe.
/// </summary>
/// <remarks>
/// A batch costs about the same whatever its size. If a thousand publishers all sent at once, they would send small
/// batches and wait for all of them. Here a publisher's batch grows while it waits, and is certified soon after it is
/// sent.
/// Small batches never wait. A batch that stays unanswered stops counting, so that no publisher waits for another one's
/// witnesses.
/// Publishers are ordered by weight (Start-time Fair Queuing: Goyal, Vin, Cheng, SIGCOMM 1996). Round robin would give
/// them equal shares before the witnesses' admission queues could apply the weights.
/// </remarks>
/// <param name="bytesMax">That are under way before others wait.</param>
/// <param name="nowMs">A clock that only rises.</param>
internal sealed class SendScheduler(long bytesMax, Func<long> nowMs)
{
    /// <summary>Whoever sends no more does not wait. Half of what one may always hold: who would send more than that, if there were room, waits with it until there is. Unit: bytes.</summary>
    internal const int SmallBytes = PublishMemory.LeastBytes / 2;

    private const long UnansweredMs = 5000;

    /// <summary>
    /// How far behind the present a batch may start, in bytes at a weight of 1. This compensates a publisher that was
    /// still filling its batch when it was next.
    /// </summary>
    private const long LateMax = 2L * 1024 * 1024 * ClientEntry.WeightMax;

    private readonly Lock _gate = new();
    private readonly SortedSet<MemoryShare> _waiting = new(MemoryShare.ByPlace); // bound: one for each publisher
    private readonly Queue<SendPermit> _permits = new(); // by when they began; bound: what left in the time above
    private long _underWay;
    private long _present; // where the last batch that left began
    private long _number;
    private MemoryShare? _next; // the publisher that was told that it is next, and
    private long _toldMs; // when

    /// <summary>Somebody waits.</summary>
    public bool HasWaiting => _waiting.Count > 0;

    /// <summary>
    /// Returns true if the batch may be sent now. Otherwise queues the publisher, which is told when it is next.
    /// </summary>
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

    /// <summary>Counts one batch as in flight until <see cref="End"/> is called.</summary>
    internal sealed class SendPermit(SendScheduler scheduler, int bytes, long beganMs)
    {
        public int Bytes => bytes;

        public long BeganMs => beganMs;

        /// <summary>Guarded by the scheduler's lock.</summary>
        public bool IsOver { get; set; }

        public void End()
        {
            MemoryShare? next;
            lock (scheduler._gate)
            {
                scheduler.End(this);
                next = scheduler.Next();
            }

            next?.OnTurn();
        }
    }
}
