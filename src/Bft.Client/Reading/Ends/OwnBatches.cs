using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Remembers what a client's publishers have just had certified, so that it reads its own writes. Thread-safe.</summary>
/// <remarks>A publisher holds a certificate before any witness has stored it, and witnesses show only what they have stored.</remarks>
internal sealed class OwnBatches(TimeProvider time)
{
    /// <summary>Witnesses that do not show a batch after this long are not merely a moment behind.</summary>
    private const long WaitMaxMs = 5000;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(20);

    private readonly Lock _gate = new();
    private readonly Dictionary<StreamId, Last> _last = []; // bound: the streams that this client wrote to within WaitMaxMs

    public void OnCertified(Topic topic, Slot slot, ulong counter = 0)
    {
        long nowMs = time.MonotonicMs;
        lock (_gate)
        {
            if (!_last.ContainsKey(slot.Stream))
            {
                foreach ((StreamId stream, _) in _last.Where(entry => entry.Value.UntilMs <= nowMs))
                {
                    _last.Remove(stream);
                }
            }

            _last[slot.Stream] = new Last(topic, slot, nowMs + WaitMaxMs, counter);
        }
    }

    /// <summary>Repeats a search until its result covers the batches that were certified before this call.</summary>
    public async Task<TopicEnd> SearchAsync(
        Topic topic, Func<Task<TopicEnd>> search, CancellationToken cancellationToken, Func<ulong?>? purgedUpTo = null)
    {
        Last[] own;
        lock (_gate)
        {
            own = [.. _last.Values.Where(last => last.Topic == topic)];
        }

        while (true)
        {
            long askedMs = time.MonotonicMs;
            TopicEnd end = await search().ConfigureAwait(false);
            own = Array.FindAll(own, last => !(last.Counter <= purgedUpTo?.Invoke()));
            if (end.Stuck is not null || Array.TrueForAll(own, last => last.UntilMs <= askedMs || Covers(end.Positions, last.Slot)))
            {
                return end;
            }

            await Task.Delay(RetryDelay, time, cancellationToken).ConfigureAwait(false);
        }
    }

    private static bool Covers(Cursor end, Slot slot) => end.PositionOf(slot.Stream).Next > slot.Sequence;

    private readonly record struct Last(Topic Topic, Slot Slot, long UntilMs, ulong Counter);
}
