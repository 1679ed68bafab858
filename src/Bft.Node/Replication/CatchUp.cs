using System.Collections.Concurrent;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Dialing;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Fetches from peers what is missing here (W5, W6, W8, S1). What, from which peer, how many at a time and when no longer: the core decides.</summary>
internal sealed class CatchUp(NodeIdentity identity, PeerDialer dialer, PeerFetches fetches, CoreMailbox core, EdgeLimits limits, ILogger log, CancellationToken stopping)
    : RunningFetches<FetchOrder>(core, stopping), IDisposable
{
    private readonly ConcurrentDictionary<WitnessIndex, PeerChannel> _channels = []; // one to a peer, dialled by its first fetch; bound: the committee
    private readonly BatchVerifier _batches = new(identity.Committee.Cluster, identity.Committee.Limits, Ed25519.Instance);

    /// <summary>
    /// Makes the next fetch dial again, because the connection may have failed or the peer may have another certificate by now.
    /// Other fetches on that connection would fail too, or they are served by a liar.
    /// </summary>
    public void Disconnect(WitnessIndex peer)
    {
        if (_channels.TryRemove(peer, out PeerChannel? channel))
        {
            channel.Dispose();
        }
    }

    public void Dispose()
    {
        foreach (WitnessIndex peer in _channels.Keys)
        {
            Disconnect(peer);
        }
    }

    protected override void OnFailed(FetchOrder order, Exception error, bool wasCancelled)
    {
        if (!wasCancelled)
        {
            log.FetchFailed(order.Stream.ToString()[..8], order.Peer.Value, order.From.Value, CallFailures.Describe(error));
            Disconnect(order.Peer);
        }
    }

    protected override CoreInput EndOf(FetchOrder order) => new FetchEndedInput(order) { Fetch = order };

    protected override Task FetchAsync(FetchOrder order, CancellationToken cancellationToken) => fetches.RunAsync(
        order, _channels.GetOrAdd(order.Peer, dialer.ChannelTo), new CatchUpValidator(identity.Cluster, Ed25519.Instance, _batches, order, limits.InputBytesPerCallMax), cancellationToken);
}
