using Bft.Protocol.Membership;

namespace Bft.Protocol.Transfers;

/// <summary>Measures whether bytes from one witness arrive fast enough to keep waiting for a message that is late.</summary>
internal sealed class Transfer
{
    /// <summary>A burst pays for a pause of at most this length, such as the wait for a lost packet.</summary>
    private const long PauseMsMax = 2000;

    /// <summary>Reported bytes are taken to have arrived within this time, so a few of them pay for nothing.</summary>
    private const long ReportMs = 200;

    private readonly long _speedMin;
    private readonly long _durationMs;
    private long _beganMs;
    private long _bytes;
    private long _paidUntilMs;

    /// <param name="from">The witness.</param>
    /// <param name="speedMin">The speed below which the witness is replaced. Unit: bytes per second.</param>
    /// <param name="durationMs">The time after which it is replaced at any speed, because the bytes may be junk.</param>
    /// <param name="nowMs">The present time.</param>
    internal Transfer(WitnessIndex from, long speedMin, long durationMs, long nowMs) =>
        (From, _speedMin, _durationMs, _beganMs, _paidUntilMs) = (from, speedMin, durationMs, nowMs, nowMs);

    /// <summary>The witness that sends.</summary>
    public WitnessIndex From { get; }

    /// <summary>Whether a verified batch came of it.</summary>
    public bool HasDelivered { get; set; }

    /// <summary>More bytes have arrived from the witness.</summary>
    public void OnBytes(long bytes, long nowMs)
    {
        _bytes += bytes;
        _paidUntilMs = Math.Min(Math.Max(_paidUntilMs, nowMs - ReportMs) + (bytes * 1000 / _speedMin), nowMs + PauseMsMax);
    }

    /// <summary>Nothing is late any more, so the allowed time and the measurement begin again.</summary>
    public void Restart(long nowMs) => (_beganMs, _bytes, HasDelivered) = (nowMs, 0, false);

    /// <summary>Whether the bytes so far justify waiting on.</summary>
    public bool IsProgressing(long nowMs) => IsFastEnough(nowMs) && nowMs - _beganMs < _durationMs;

    /// <summary>Whether bytes are arriving at the expected speed, even if the allowed time is over.</summary>
    public bool IsFastEnough(long nowMs) => nowMs < _paidUntilMs;

    /// <summary>The witness says that it waits for its object store. That pays for a pause, as junk would.</summary>
    internal void OnStoreWait(long storeBytes, long nowMs)
    {
        _bytes += storeBytes;
        _paidUntilMs = nowMs + PauseMsMax;
    }

    internal long SpeedAt(long nowMs) => _bytes * 1000 / Math.Max(1, nowMs - _beganMs);
}
