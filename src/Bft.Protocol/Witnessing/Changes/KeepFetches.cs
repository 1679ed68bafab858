using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>E6: fetches the open batches that inventories name, each from a peer that named it.</summary>
/// <remarks>Each peer has places of its own, so one that stalls delays only its own inventory.</remarks>
internal sealed class KeepFetches(NodeLimits limits)
{
    private const int PerPeerMax = 4;

    private readonly List<(FetchOrder Order, long Since)> _running = []; // bound: PerPeerMax for each peer
    private readonly long[] _pausedUntil = new long[CommitteeSize.Max];
    private int _id;

    public bool HasPlaceAt(WitnessIndex peer, long tick) =>
        tick >= _pausedUntil[peer.Value] && _running.Count(running => running.Order.Peer == peer) < PerPeerMax;

    /// <summary>Tells whether a batch was asked for.</summary>
    public bool IsRunning(BatchRef batch) => _running.Exists(running => BatchOf(running.Order) == batch);

    public void Want(BatchRef batch, WitnessIndex peer, long tick, WitnessEffects effects)
    {
        if (HasPlaceAt(peer, tick) && !_running.Exists(running =>
            BatchOf(running.Order) == batch && (running.Order.Peer == peer || tick - running.Since < limits.FetchAfterTicks)))
        {
            FetchOrder order = new(batch.Stream, batch.Sequence, peer, batch.Digest, _id++) { To = batch.Sequence, IsToKeep = true };
            _running.Add((order, tick));
            effects.Fetches.Add(order);
        }
    }

    public void OnEnded(FetchOrder order, bool hasFailed, long tick)
    {
        if (_running.RemoveAll(running => running.Order == order) > 0 && hasFailed)
        {
            _pausedUntil[order.Peer.Value] = tick + limits.FetchAfterTicks;
        }
    }

    public void AbandonAll(WitnessEffects effects)
    {
        effects.Abandoned.AddRange(_running.Select(running => running.Order));
        _running.Clear();
    }

    public static BatchRef BatchOf(FetchOrder order) => new(order.Stream, order.From, order.Batch ?? default);
}
