using Bft.Crypto;
using Bft.Protocol.Verification;
using Bft.Storage;
using Bft.Wire.Dialing;
using Grpc.Core;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Fetches from peers what is damaged here, one order at a time.</summary>
internal sealed class RepairFetches(NodeIdentity identity, BatchStore store, PeerDialer dialer, PeerFetches fetches, CoreMailbox core, ILogger log, CancellationToken stopping)
{
    private readonly BatchVerifier _batches = new(identity.Committee.Cluster, identity.Committee.Limits, Ed25519.Instance);
    private CancellationTokenSource? _running; // whoever takes it out disposes it

    public void Start(RepairOrder order)
    {
        CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        CancellationToken token = over.Token;
        Volatile.Write(ref _running, over);
        _ = Task.Run(() => RunAsync(order, over, token), CancellationToken.None);
    }

    public void Abandon()
    {
        if (Interlocked.Exchange(ref _running, null) is { } over)
        {
            _ = EndAsync(over);
        }
    }

    private static async Task EndAsync(CancellationTokenSource over)
    {
        await over.CancelAsync();
        over.Dispose();
    }

    private async Task RunAsync(RepairOrder order, CancellationTokenSource over, CancellationToken token)
    {
        try
        {
            await FetchAsync(order, token);
        }
        catch (Exception e) when (e is RpcException or TimeoutException or OperationCanceledException)
        {
            if (!stopping.IsCancellationRequested)
            {
                log.RepairFailed(order.Stream.ToString()[..8], order.Peer.Value, order.From.Value, CallFailures.Describe(e));
            }
        }
        finally
        {
            if (Interlocked.CompareExchange(ref _running, null, over) == over)
            {
                over.Dispose();
            }

            core.Post(new RepairEndedInput(order));
        }
    }

    private async Task FetchAsync(RepairOrder order, CancellationToken cancellationToken)
    {
        using PeerChannel channel = dialer.ChannelTo(order.Peer);
        await fetches.RunAsync(channel, new RepairValidator(identity.Cluster, Ed25519.Instance, _batches, store, order), cancellationToken);
    }
}
