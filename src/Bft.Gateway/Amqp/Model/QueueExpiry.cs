namespace Bft.Gateway.Amqp;

/// <summary>Deletes a queue that was unused for as long as its x-expires says.</summary>
/// <remarks>
/// A delay queue expires just after its messages, so those must first pass through it. The time is therefore read from a clock
/// that stands at the oldest message or declaration which the gateway has accepted and not finished.
/// </remarks>
internal sealed class QueueExpiry(VirtualHost host, MessageQueue queue, long unusedMs)
{
    private const int RetryMsMin = 50;
    private const int RetryMsMax = 500;

    private long _endsAt;

    /// <summary>The clock does not stand for messages that may be waiting for the room which this queue's end would make.</summary>
    private long Clock => host.Room.IsNearlyFull && queue.Store.Ready > 0 ? host.Now : host.Pending.OldestSince ?? host.Now;

    /// <summary>Whether a message that had expired before the queue is still to become a dead letter.</summary>
    private bool OwesLetter => queue.Store.Peek() is { ExpiresAt: > 0 } head && head.ExpiresAt <= _endsAt;

    public void Restart()
    {
        _endsAt = host.Now + unusedMs;
        host.SetTimer(queue, _endsAt);
    }

    /// <summary>Call it only while the queue has no consumer.</summary>
    public void OnTimer()
    {
        long now = host.Now;
        if (host.IsRecovering)
        {
            Restart();
        }
        else if (_endsAt > now)
        {
            host.SetTimer(queue, _endsAt);
        }
        else if (_endsAt > Clock || OwesLetter)
        {
            host.SetTimer(queue, now + Math.Clamp(now - _endsAt, RetryMsMin, RetryMsMax));
        }
        else
        {
            host.Events.OnDropped(
                queue, queue.Store.Ready + queue.Delayed.Count, "the queue was unused for longer than its x-expires");
            host.Topology.Delete(queue);
        }
    }
}
