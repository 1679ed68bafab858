using Bft.Crypto;
using Bft.Protocol.Verification;
using Bft.Wire.Dialing;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Fetches from peers what is damaged here, one order at a time.</summary>
internal sealed class RepairFetches(NodeIdentity identity, BatchStore store, PeerDialer dialer, PeerFetches fetches, CoreMailbox core, ILogger log, CancellationToken stopping)
    : RunningFetches<RepairOrder>(core, stopping)
{
    private readonly BatchVerifier _batches = new(identity.Committee.Cluster, identity.Committee.Limits, Ed25519.Instance);

    protected override void OnFailed(RepairOrder order, Exception error, bool wasCancelled)
    {
        if (!IsStopping)
        {
            log.RepairFailed(order.Stream.ToString()[..8], order.Peer.Value, order.From.Value, CallFailures.Describe(error));
        }
    }

    protected override CoreInput EndOf(RepairOrder order) => new RepairEndedInput(order);

    protected override async Task FetchAsync(RepairOrder order, CancellationToken cancellationToken)
    {
        using PeerChannel channel = dialer.ChannelTo(order.Peer);
        await fetches.RunAsync(channel, new RepairValidator(identity.Cluster, Ed25519.Instance, _batches, store, order), cancellationToken);
    }
}
