namespace Bft.Client;

/// <summary>P5: decides how long a new certificate waits before it is handed over. The caller supplies the time.</summary>
/// <remarks>
/// A caller that awaits each certificate and sends again at once makes a batch of every message. Each certificate covers the
/// earlier batches too, so the witnesses need to verify, store and announce only one in every few. Any other certificate
/// leaves at the end of the loop's turn, with a batch if one is ready.
/// </remarks>
/// <param name="windowSlots">W. Witnesses ack only so far above the last certificate that they have.</param>
internal sealed class HandOverDelay(int windowSlots)
{
    /// <summary>A few messages in a row are no loop, and their readers should not wait.</summary>
    private const int InRowMin = 3;

    private static readonly TimeSpan NextBatchWait = TimeSpan.FromMilliseconds(2);

    /// <summary>The witnesses must have stored the certificate before they give up and exchange their acks (W7).</summary>
    private static readonly TimeSpan DelayMax = TimeSpan.FromMilliseconds(16);

    private TimeSpan _certifiedAt;
    private TimeSpan _certifyTime;
    private TimeSpan _latest; // for the oldest batch that waits
    private int _inRow;
    private int _passes;
    private bool _wasAwaited;

    /// <summary>When the certificate must leave. Null if none waits.</summary>
    public TimeSpan? Deadline { get; private set; }

    /// <summary>Whether the certificate of the batch that leaves next may wait.</summary>
    public bool IsDeferring => _inRow >= InRowMin;

    /// <summary>Whether the batch that leaves next goes without the certificate, which its own will replace.</summary>
    public bool MayPass { get; private set; }

    /// <param name="now">A monotonic clock.</param>
    /// <param name="certifyTime">How long the batch took.</param>
    /// <param name="hasMessages">Whether further messages were sent before this certificate.</param>
    public void OnCertificate(TimeSpan now, TimeSpan certifyTime, bool hasMessages)
    {
        _certifiedAt = now;
        _certifyTime = certifyTime;
        _wasAwaited = !hasMessages;
        if (Deadline is null)
        {
            _latest = now + DelayMax;
            _passes = 0;
        }

#if PLANTED
        _latest = Crypto.Planted.Is("hand-over-delay-restarts") ? now + DelayMax : _latest;
#endif
        TimeSpan wait = _wasAwaited && IsDeferring ? NextBatchWait : TimeSpan.Zero;
        Deadline = now + wait < _latest ? now + wait : _latest;
        MayPass = false;
    }

    /// <summary>A batch was sealed, and leaves after its flush.</summary>
    public void OnBatch(TimeSpan now)
    {
        // A delivery takes more than half as long as a certificate, so a quicker caller cannot have waited for one.
        TimeSpan gap = now - _certifiedAt;
        bool isPrompt = _wasAwaited && (Deadline is not null || (2 * gap < _certifyTime && gap < NextBatchWait));
        _inRow = isPrompt ? Math.Min(_inRow + 1, InRowMin) : 0;
        _wasAwaited = false;
        MayPass = Deadline is not null && IsDeferring && now + _certifyTime < _latest && ++_passes <= windowSlots / 4;
        if (Deadline is not null)
        {
            Deadline = MayPass ? _latest : now;
        }
    }

    public void OnHandedOver()
    {
        Deadline = null;
        MayPass = false;
    }
}
