using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>E6: fetches the open batches that inventories name, each from a peer that named it.</summary>
/// <remarks>Each peer has places of its own, so one that stalls delays only its own inventory.</remarks>
internal sealed class KeepFetches(NodeLimits limits)
{
    public const int PerPeerMax = 4;

    private readonly List<(FetchOrder Order, long Since, bool IsOfTip)> _running = []; // bound: PerPeerMax for each peer
    private readonly long[] _pausedUntil = new long[CommitteeSize.Max];
    private WitnessSet _failed;
    private int _id;

    public bool HasPlaceAt(WitnessIndex peer, long tick) =>
        tick >= _pausedUntil[peer.Value] && _running.Count(running => running.Order.Peer == peer) < PerPeerMax;

    /// <summary>Tells whether a peer is being asked for a batch, and if so whether that is for its tip.</summary>
    public bool IsAsked(WitnessIndex peer, BatchRef batch, out bool isOfTip)
    {
        int place = _running.FindIndex(running => running.Order.Peer == peer && BatchOf(running.Order) == batch);
        isOfTip = place >= 0 && _running[place].IsOfTip;
        return place >= 0;
    }

    /// <summary>No further fetch from the peer begins before a tick.</summary>
    public void Pause(WitnessIndex peer, long until) => _pausedUntil[peer.Value] = Math.Max(_pausedUntil[peer.Value], until);

    public void Want(BatchRef batch, WitnessIndex peer, bool isOfTip, bool isBodyOptional, long tick, WitnessEffects effects)
    {
        // A young fetch from another peer is awaited, unless that peer has failed before. Two liars could otherwise take turns for ever.
        if (HasPlaceAt(peer, tick) && !_running.Exists(running => BatchOf(running.Order) == batch
            && (running.Order.Peer == peer || (tick - running.Since < limits.FetchAfterTicks && !_failed.Contains(running.Order.Peer)))))
        {
            FetchOrder order = new(batch.Stream, batch.Sequence, peer, batch.Digest, _id++)
            {
                To = batch.Sequence,
                IsToKeep = true,
                IsBodyOptional = isBodyOptional,
            };
            _running.Add((order, tick, isOfTip));
            effects.Fetches.Add(order);
        }
    }

    public void OnEnded(FetchOrder order, bool hasFailed, long tick)
    {
        if (_running.RemoveAll(running => running.Order == order) > 0 && hasFailed)
        {
            _failed = _failed.With(order.Peer);
            Pause(order.Peer, tick + limits.FetchAfterTicks);
        }
    }

    public void AbandonAll(WitnessEffects effects)
    {
        effects.Abandoned.AddRange(_running.Select(running => running.Order));
        _running.Clear();
    }

    public static BatchRef BatchOf(FetchOrder order) => new(order.Stream, order.From, order.Batch ?? default);
}
