using Bft.Protocol.Model;
using Bft.Protocol.Transfers;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>Decides whether a serving witness that lags keeps its turn, because its bytes are still arriving (R4).</summary>
internal sealed class ServingTurn(SubscriptionLink serving, LineSpeeds speeds, int witnesses)
{
    /// <summary>Measured speeds are forgotten after so long without lag.</summary>
    private const long ForgetAfterMs = 60_000;

    private readonly HashSet<StreamId> _lagging = []; // bound: ReceiverOptions.StreamsMax
    private long? _laggedAtMs;

    /// <summary>The turns since a witness first waited for its object store, including that one; or else 0.</summary>
    private int _turnsSinceStoreWait;

    /// <summary>How long the serving witness has waited for its store in this turn, by its own word.</summary>
    private long _storeWaitMs;

    /// <summary>Whether the witness is behind in a stream that it was asked for.</summary>
    public bool IsLagging => _lagging.Count > 0;

    public void OnBegin()
    {
        _storeWaitMs = 0;
        if (_turnsSinceStoreWait > 0 && _turnsSinceStoreWait < witnesses)
        {
            _turnsSinceStoreWait++;
        }
    }

    /// <summary>The witness waits for its object store. That counts once all others have had a turn and were no faster.</summary>
    public void OnStoreWait(long storeBytes, long nowMs)
    {
        _storeWaitMs += HeartbeatFrame.StoreWaitMs;
        _turnsSinceStoreWait = Math.Max(_turnsSinceStoreWait, 1);
        _laggedAtMs = nowMs;
        if (_turnsSinceStoreWait == witnesses)
        {
            serving.Transfer?.OnStoreWait(storeBytes, nowMs);
        }
    }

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
            _turnsSinceStoreWait = 0;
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
            if (transfer.HasDelivered && transfer.IsFastEnough(nowMs) && 2 * _storeWaitMs < serving.AgeAt(nowMs))
            {
                // This witness has hardly waited for a store, so the others are not worth waiting for.
                _turnsSinceStoreWait = 0;
            }
        }
    }

    /// <summary>The call has ended, or the subscription itself has stopped reading.</summary>
    public void Clear() => _lagging.Clear();
}
