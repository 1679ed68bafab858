namespace Bft.Gateway.Amqp;

/// <summary>What keeps a consumer that has room for a message from getting it.</summary>
internal enum BodyWait
{
    None,

    /// <summary>The gateway is fetching a body, or passing on the messages that have gathered behind it.</summary>
    Fetching,

    /// <summary>A large body fills the consumer's connection.</summary>
    Sending,
}

/// <summary>G6: the time by which a queue's messages age. It stands while a consumer waits only for a body.</summary>
/// <remarks>
/// The clock lags behind the real one by all such waits, until the queue is empty. The lag has bounds, because a TTL
/// and a length limit must still work where a consumer or the gateway cannot keep up.
/// </remarks>
internal sealed class QueueClock
{
    private const long LagMsMax = 10 * 60 * 1000;
    private const long SendingMsMax = 30 * 1000;

    private BodyWait _wait;
    private long _readAt;
    private long _sendingMs;

    public long LagMs { get; private set; }

    public bool IsStopped =>
        LagMs < LagMsMax && (_wait == BodyWait.Fetching || (_wait == BodyWait.Sending && _sendingMs < SendingMsMax));

    public long Read(long now)
    {
        long waitedMs = _wait == BodyWait.None ? 0 : Math.Max(0, now - _readAt);
        if (_wait == BodyWait.Sending)
        {
            waitedMs = Math.Min(waitedMs, SendingMsMax - _sendingMs);
            _sendingMs += waitedMs;
        }

        LagMs = Math.Min(LagMsMax, LagMs + waitedMs);
        _readAt = now;
        return now - LagMs;
    }

    public void Set(BodyWait wait, long now)
    {
        Read(now);
        _wait = wait;
    }

    /// <summary>Lets a message live that would have gone straight to a consumer, although its time is over.</summary>
    public void Spare(long expiresAt) => LagMs = Math.Clamp(_readAt - expiresAt + 1, LagMs, LagMsMax);

    public void Reset()
    {
        _wait = BodyWait.None;
        _sendingMs = 0;
        LagMs = 0;
    }
}
