using Bft.Configuration;
using Bft.Crypto;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node;

/// <summary>Q1: hosts a <see cref="Tunnel"/> for each group and topic that has a call. Thread-safe.</summary>
internal sealed class OpenTunnels(TimeProvider time)
{
    private readonly Dictionary<JoinFrame, Tunnel> _tunnels = []; // bound: the open calls
    private readonly Lock _lock = new();

    /// <summary>Returns why a key may not use a tunnel, or null.</summary>
    public static string? WhyRefused(ClusterFile cluster, JoinFrame join, PublicKey key) =>
        !cluster.MayPublish(join.Group, key) ? "The policy of the group's topic does not allow this client to publish."
        : !cluster.MayRead(join.Jobs, key) ? "The policy of the jobs' topic does not allow this client to read."
        : null;

    /// <summary>Serves one call until its caller has sent its last frame.</summary>
    /// <exception cref="RpcException">A frame is malformed.</exception>
    public async Task ServeAsync(
        JoinFrame join, IAsyncStreamReader<ITunnelRequest> requests, Outbox<ITunnelReply> outbox, CancellationToken cancellationToken)
    {
        (Tunnel tunnel, ulong number) = Join(join, outbox);
        try
        {
            while (await requests.MoveNext(cancellationToken))
            {
                OnFrame(tunnel, number, requests.Current);
            }
        }
        finally
        {
            Leave(join, tunnel, number);
        }
    }

    public void OnTick()
    {
        lock (_lock)
        {
            foreach (Tunnel tunnel in _tunnels.Values)
            {
                tunnel.OnTick(time.MonotonicMs);
            }
        }
    }

    private (Tunnel Tunnel, ulong Number) Join(JoinFrame join, Outbox<ITunnelReply> outbox)
    {
        lock (_lock)
        {
            if (!_tunnels.TryGetValue(join, out Tunnel? tunnel))
            {
                tunnel = new Tunnel();
                _tunnels.Add(join, tunnel);
            }

            return (tunnel, tunnel.Join(frame => outbox.Post(frame, FrameBytes.Of(frame)), time.MonotonicMs));
        }
    }

    private void OnFrame(Tunnel tunnel, ulong number, ITunnelRequest frame)
    {
        lock (_lock)
        {
            switch (frame)
            {
                case BidFrame bid:
                    tunnel.OnBid(number, bid, time.MonotonicMs);
                    break;
                case RelayFrame relay:
                    tunnel.OnRelay(number, relay, time.MonotonicMs);
                    break;
                case MalformedFrame malformed:
                    throw new RpcException(new Status(StatusCode.InvalidArgument, malformed.Sentence));
                default:
                    break;
            }
        }
    }

    private void Leave(JoinFrame join, Tunnel tunnel, ulong number)
    {
        lock (_lock)
        {
            tunnel.Leave(number, time.MonotonicMs);
            if (tunnel.IsEmpty)
            {
                _tunnels.Remove(join);
            }
        }
    }
}
