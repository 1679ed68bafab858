namespace Bft.Gateway.Amqp;

/// <summary>Deletes a queue that was unused for as long as its x-expires says.</summary>
/// <remarks>A delay queue expires just after its messages, so those must first pass through it.</remarks>
internal sealed class QueueExpiry(VirtualHost host, MessageQueue queue, long unusedMs)
{
    private const int RetryMsMin = 50;
    private const int RetryMsMax = 500;

    /// <summary>A client whose request has waited this long may have been kept from using the queue.</summary>
    private const int StallMs = 500;

    private long _endsAt;
    private long? _secondRoundAt;
    private bool _hasStalled;
    private bool _isExtended;

    /// <summary>Whether messages that had expired before the queue are still to be forwarded.</summary>
    private bool OwesLetters => queue.Settings.DeadLetterExchange is not null && queue.DeadLetters.Waiting
        .Concat(queue.Store.Waiting.Take(1)).Any(message => message.ExpiresAt > 0 && message.ExpiresAt <= _endsAt);

    /// <summary>Whether the pending messages may be waiting for the room that this queue's end would make.</summary>
    private bool MustMakeRoom => host.Room.IsNearlyFull && queue.Store.Ready > 0;

    public void Restart()
    {
        (_endsAt, _secondRoundAt, _hasStalled, _isExtended) = (host.Now + unusedMs, null, false, false);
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
        else if (FindAwaited(now) is { } since && !MustMakeRoom)
        {
            _hasStalled |= now - since >= StallMs;
            host.SetTimer(queue, now + (_hasStalled ? RetryMsMax : RetryMsMin));
        }
        else if (_hasStalled && !_isExtended && !MustMakeRoom)
        {
            // It is extended only once, or no queue would ever expire beside slow witnesses.
            Restart();
            _isExtended = true;
        }
        else if (OwesLetters)
        {
            host.SetTimer(queue, now + RetryMsMin);
        }
        else
        {
            host.Events.OnDropped(queue, queue.Store.Ready, "the queue was unused for longer than its x-expires");
            host.Topology.Delete(queue);
        }
    }

    /// <summary>Returns when the oldest request began, if it may have been sent in time.</summary>
    /// <remarks>A message that has waited for room or behind a declaration begins later, so a second round follows.</remarks>
    private long? FindAwaited(long now) =>
        host.Pending.OldestSince is { } since && (since <= _endsAt || since <= (_secondRoundAt ??= now)) ? since : null;
}
