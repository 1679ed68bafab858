using Bft.Client;

namespace Bft.Gateway.Amqp;

/// <summary>G3: the messages of a virtual host that are confirmed and not routed yet. The state's lock guards it.</summary>
/// <remarks>Every method except a publish and an ack waits for them, so that no client can tell that they were late.</remarks>
internal sealed class EarlyConfirms(HostFeed feed, StateLock stateLock, TimeProvider time)
{
    /// <summary>A message that takes longer waits for a quorum, and clients must still be able to empty their queues.</summary>
    private const long ShortWaitMs = 2000;

    /// <summary>Without a pause, each of many gets or rejections would wait for another message.</summary>
    private const long PauseMs = 100;

    private readonly List<Confirmed> _highest = []; // bound: one for each stream of the gateway, since a stream is routed in order
    private long _pausedUntilMs = long.MinValue;

    /// <summary>Whether a method has just had to wait, so that confirms wait for the routing instead.</summary>
    public bool IsPaused => time.MonotonicMs < _pausedUntilMs;

    public void Add(CertifiedBatch batch, int index)
    {
        Confirmed message = new(batch, index, time.MonotonicMs);
        int at = _highest.FindIndex(one => one.Batch.Header.Id == batch.Header.Id);
        if (at < 0)
        {
            _highest.Add(message);
        }
        else if (message.IsAfter(_highest[at]))
        {
            _highest[at] = message;
        }
    }

    public void ForgetRouted() => _highest.RemoveAll(IsRouted);

    /// <summary>Waits until all that is confirmed by now is in its queues. The caller must not hold the lock.</summary>
    /// <remarks>It does not wait while the queues are full, because the caller may be the one who empties them.</remarks>
    /// <param name="isShort">Whether it gives up on a message that is late, which suits a method that changes no route.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public Task WhenRoutedAsync(bool isShort, CancellationToken cancellationToken)
    {
        Confirmed[] confirmed;
        using (stateLock.Enter())
        {
            if (_highest.Count == 0)
            {
                return Task.CompletedTask;
            }

            confirmed = [.. _highest];
            _pausedUntilMs = time.MonotonicMs + PauseMs;
        }

        return stateLock.WaitUntilAsync(
            feed.Progress, () => feed.Host.Room.IsFull || Array.TrueForAll(confirmed, IsOver), cancellationToken);

        bool IsOver(Confirmed one) => IsRouted(one) || (isShort && time.MonotonicMs - one.AtMs >= ShortWaitMs);
    }

    private bool IsRouted(Confirmed message) => feed.HasRouted(message.Batch, message.Index);

    private readonly record struct Confirmed(CertifiedBatch Batch, int Index, long AtMs)
    {
        public bool IsAfter(Confirmed other) =>
            Batch.Sequence > other.Batch.Sequence || (Batch.Sequence == other.Batch.Sequence && Index > other.Index);
    }
}
