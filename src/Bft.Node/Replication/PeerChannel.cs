using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Storage;
using Bft.Wire;
using Bft.Wire.Dialing;
using Grpc.Core;

namespace Bft.Node;

/// <summary>A connection to one peer. The pin is checked against cluster.yaml as it is at the time of the handshake.</summary>
internal sealed class PeerChannel(NodeIdentity identity, WitnessEntry peer, LocalSocket? socket, EdgeLimits limits, Uri? proxy = null) : IDisposable
{
    private readonly PinnedChannel _channel = new(peer.Address, shown => identity.Cluster.EntryOf(peer.Index)?.Accepts(shown) == true, new ChannelSettings
    {
        ConnectTimeout = limits.HelloTimeout,
        MessageBytesMax = FrameLimits.MessageBytesMax(identity.Cluster.Limits),
        WindowBytes = limits.StreamWindowBytes,
        IsPeer = true,
        Proxy = proxy,
        ConnectLocally = socket is null ? null : socket.ConnectAsync,
    });

    public WitnessIndex Peer => peer.Index;

    /// <summary>Whether the connection uses the peer's Unix socket.</summary>
    public bool IsLocal { get; } = socket is not null;

    /// <inheritdoc cref="PinnedChannel.Calls"/>
    public CallInvoker Calls => _channel.Calls;

    /// <inheritdoc cref="PinnedChannel.Pin"/>
    public Digest Pin => _channel.Pin;

    public Traffic Traffic => _channel.Traffic;

    public void Dispose() => _channel.Dispose();
}
