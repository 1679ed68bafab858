using Bft.Crypto;

namespace Bft.Wire.Dialing;

/// <summary>The settings in which a client's channel to a witness differs from a peer's.</summary>
internal sealed record ChannelSettings
{
    /// <summary>How long one attempt to connect may take.</summary>
    public required TimeSpan ConnectTimeout { get; init; }

    /// <summary>The largest reply. gRPC reserves a reply's memory by its length prefix, so each call can hold this much.</summary>
    public required int MessageBytesMax { get; init; }

    /// <summary>How much the witness may send ahead on one call. The transport widens it for a fast reader.</summary>
    public required int WindowBytes { get; init; }

    /// <summary>Peers keep one connection and ping it often. Clients open more when one is full, and ping only during calls.</summary>
    public bool IsPeer { get; init; }

    /// <summary>The value of <see cref="PinnedChannel.Pin"/> until the witness has shown a key.</summary>
    public Digest InitialPin { get; init; }

    /// <summary>The HTTP CONNECT proxy for TLS connections. Null means none, whatever the environment says.</summary>
    public Uri? Proxy { get; init; }

    /// <summary>Connects to the witness's Unix socket. Null means TLS to its address.</summary>
    public Func<CancellationToken, ValueTask<Stream>>? ConnectLocally { get; init; }
}
