using Bft.Protocol.Model;
using Bft.Protocol.Transfers;

namespace Bft.Client;

/// <summary>Decides whether a serving witness that lags keeps its turn, because its bytes are still arriving (R4).</summary>
internal sealed class ServingTurn(SubscriptionLink serving, LineSpeeds speeds)
{
    /// <summary>Measured speeds are forgotten after so long without lag.</summary>
    private const long ForgetAfterMs = 60_000;

    private readonly HashSet<StreamId> _lagging = []; // bound: ReceiverOptions.StreamsMax
    private long? _laggedAtMs;

    /// <summary>Whether the witness is behind in a stream that it was asked for.</summary>
    public bool IsLagging => _lagging.Count > 0;

    public void OnLag(StreamId stream) => _lagging.Add(stream);

    public void OnDelivered() => serving.Transfer?.HasDelivered = true;

    /// <param name="nowMs">The present time.</param>
    /// <param name="isWithheld">Tells whether the witness is still behind in a stream.</param>
    public void OnTick(long nowMs, Func<StreamId, bool> isWithheld)
    {
        if (IsLagging)
        {
            _laggedAtMs = nowMs;
            _lagging.RemoveWhere(stream => !isWithheld(stream));
        }
        else if (nowMs - _laggedAtMs > ForgetAfterMs)
        {
            _laggedAtMs = null;
            speeds.Reset();
            serving.MeasureAnew(nowMs);
        }
    }

    /// <summary>The witness is about to be replaced because it is too slow.</summary>
    public void OnTooSlow(long nowMs)
    {
        _laggedAtMs = nowMs;
        if (serving.Transfer is { } transfer)
        {
            speeds.Record(transfer, nowMs);
        }
    }

    /// <summary>The call has ended, or the subscription itself has stopped reading.</summary>
    public void Clear() => _lagging.Clear();
}
