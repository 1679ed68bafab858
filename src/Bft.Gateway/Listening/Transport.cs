using System.IO.Pipelines;

namespace Bft.Gateway;

/// <summary>The two directions of a connection, and what else its transport can do.</summary>
internal sealed record Transport(PipeReader Input, PipeWriter Output, string Address)
{
    /// <summary>
    /// After a restart, a whole fleet connects at once, and waits for handshakes and the slow hashes of passwords.
    /// </summary>
    public static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(30);

    /// <summary>How long a large packet, or the messages of a client that has gone, may make no progress.</summary>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Tells whether bytes have arrived that <see cref="Input"/> has not taken yet.</summary>
    public Func<bool>? HasInput { get; init; }

    /// <summary>Makes the input end after what has arrived so far.</summary>
    public Action? StopInput { get; init; }

    public Action? Close { get; init; }
}
