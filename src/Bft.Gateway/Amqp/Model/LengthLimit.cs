namespace Bft.Gateway.Amqp;

/// <summary>Decides when a queue with drop-head must give up its oldest message.</summary>
/// <remarks>
/// Messages that consumers have do not count, but a crash brings them back, and nobody knows then which they were.
/// So the limit rests until the messages that have arrived since exceed it alone. A queue with a dead-letter
/// exchange loses nothing, and may exist only to pass messages on, so its limit never rests.
/// </remarks>
internal sealed class LengthLimit(VirtualHost host, MessageStore store, QueueSettings settings)
{
    private bool _isResting;
    private long _arrived;
    private long _arrivedBytes;

    public bool MustDrop => settings.Overflow == Overflow.DropHead && IsExceeded && !_isResting;

    private bool IsExceeded => Exceeds(store.Ready, store.ReadyBytes);

    /// <summary>A queue that is too long after a clean stop was still resting.</summary>
    public void OnRestored() => _isResting = settings.DeadLetterExchange is null && (host.HasCrashed || IsExceeded);

    public void OnArrived(QueuedMessage message)
    {
        // Consumers may have had the messages that the recovery routes again.
        if (_isResting && !(host.HasCrashed && host.IsRecovering))
        {
            _arrived++;
            _arrivedBytes += message.BodyBytes;
            _isResting = !Exceeds(_arrived, _arrivedBytes);
        }
    }

    private bool Exceeds(long count, long bytes) => count > settings.LengthMax || bytes > settings.BytesMax;
}
