namespace Bft.Gateway.Amqp;

/// <summary>Decides when a queue with drop-head must give up its oldest message.</summary>
/// <remarks>
/// Messages that consumers have do not count, but a stop or a crash brings them back, and after a crash nobody knows which
/// they were. So the limit rests until the messages that have arrived since exceed it alone. A queue with a dead-letter
/// exchange loses nothing, and may exist only to pass messages on, so its limit never rests.
/// </remarks>
internal sealed class LengthLimit(VirtualHost host, MessageStore store, QueueSettings settings)
{
    private bool _isResting;
    private long _arrived;
    private long _arrivedBytes;

    public bool MustDrop => settings.Overflow == Overflow.DropHead && IsExceeded && !_isResting && !(host.IsStopping && MayRest);

    private bool MayRest => settings is { IsDurable: true, DeadLetterExchange: null };

    private bool IsExceeded => Exceeds(store.Ready, store.ReadyBytes);

    public void OnRestored() => _isResting = MayRest && (host.HasCrashed || IsExceeded);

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
