using Bft.Crypto;

namespace Bft.Node;

/// <summary>Calls that wait for their reader: each holds a batch, and what its connection has of others. Thread-safe.</summary>
/// <remarks>
/// Bounded for each key, and for all together as far as they have waited for a second, in which whoever reads at all takes a batch. Beyond it the key that holds most loses the call that has waited longest,
/// which resumes from its cursor (R6). A party is also bounded at once, because its many keys could fill the heap within that second.
/// </remarks>
internal sealed class SlowReaders(EdgeLimits limits, TimeProvider time)
{
    private const int TimeoutMs = 1000;

    /// <summary>A call that has waited so long gives its party's memory to a new one.</summary>
    private const int StalledMs = 10_000;

    /// <summary>What a call may have gathered before the frame that waits.</summary>
    private const int GatheredBytes = 64 * 1024;

    private readonly Lock _lock = new();
    private readonly LinkedList<Wait> _waits = []; // the longest first; bound: EdgeLimits.CallsMax

    public Parties Parties { get; init; } = Parties.None;

    /// <summary>D8: the memory for unread replies, which publishers' outboxes use too.</summary>
    public SharedLimit? Replies { get; init; }

    /// <summary>A write did not complete at once.</summary>
    /// <param name="reader">Whose call it is.</param>
    /// <param name="bytes">Of what is written.</param>
    /// <returns>To be disposed when the call waits no longer.</returns>
    public Wait Begin(PublicKey reader, int bytes)
    {
        Wait begun = new(this, reader, bytes + limits.ResponseBufferBytes, time.MonotonicMs)
        {
            Share = Replies?.ShareOf(reader),
            SharedBytes = bytes + GatheredBytes,
        };
        lock (_lock)
        {
            _waits.AddLast(begun.Place);
            begun.Share?.Add(begun.SharedBytes);
            while (_waits.Where(wait => wait.Reader == reader).Sum(wait => wait.Bytes) > limits.UnsentBytesPerIdentityMax)
            {
                End(_waits.First(wait => wait.Reader == reader));
            }

            while (!begun.Ended.IsCompleted && begun.Share?.IsExceededBy(begun.SharedBytes) == true)
            {
                // An earlier call may be half through its frame, which would have to be sent again.
                Wait oldest = _waits.First(wait => wait.Share == begun.Share);
                End(begun.SinceMs - oldest.SinceMs >= StalledMs ? oldest : begun);
            }
        }

        return begun;
    }

    /// <summary>Looks at what all hold together; to be called every second.</summary>
    public void Relieve(long nowMs)
    {
        lock (_lock)
        {
            List<Wait> old = [.. _waits.TakeWhile(wait => nowMs - wait.SinceMs >= TimeoutMs)];
            for (long held = old.Sum(wait => wait.Bytes); held > limits.UnsentBytesMax;)
            {
                Wait longest = LongestOfHeaviestKey(Parties.Heaviest(old, wait => wait.Reader, wait => wait.Bytes));
                old.Remove(longest);
                held -= longest.Bytes;
                End(longest);
            }
        }
    }

    private static Wait LongestOfHeaviestKey(IEnumerable<Wait> all) =>
        all.GroupBy(wait => wait.Reader).MaxBy(waits => waits.Sum(wait => wait.Bytes))!.First();

    private void Remove(Wait wait)
    {
        _waits.Remove(wait.Place);
        wait.Share?.Add(-wait.SharedBytes);
    }

    private void End(Wait wait)
    {
        Remove(wait);
        wait.End();
    }

    /// <summary>One call that waits.</summary>
    internal sealed class Wait : IDisposable
    {
        private readonly SlowReaders _readers;
        private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Wait(SlowReaders readers, PublicKey reader, long bytes, long sinceMs)
        {
            (_readers, Reader, Bytes, SinceMs) = (readers, reader, bytes, sinceMs);
            Place = new LinkedListNode<Wait>(this);
        }

        public PublicKey Reader { get; }

        public long Bytes { get; }

        public SharedLimit.Share? Share { get; init; }

        public long SharedBytes { get; init; }

        public long SinceMs { get; }

        public LinkedListNode<Wait> Place { get; }

        /// <summary>Completes when the call has to go.</summary>
        public Task Ended => _ended.Task;

        public void End() => _ended.TrySetResult();

        public void Dispose()
        {
            lock (_readers._lock)
            {
                if (Place.List is not null)
                {
                    _readers.Remove(this);
                }
            }
        }
    }
}
