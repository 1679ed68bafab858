using System.Net;
using Bft.Protocol;
using Bft.Storage;

namespace Bft.Node;

/// <summary>The settings of one witness process. Settings that the whole cluster shares are in cluster.yaml.</summary>
public sealed record NodeOptions
{
    /// <summary>The path of cluster.yaml.</summary>
    public required string ClusterFile { get; init; }

    /// <summary>
    /// The path of the witness's Ed25519 signing key. The key determines which witness of the cluster this is.
    /// </summary>
    public required string KeyFile { get; init; }

    /// <summary>The directory in which the witness keeps its journal. It is created if it does not exist.</summary>
    public required string DataDirectory { get; init; }

    /// <summary>
    /// Declares that this witness has lost its data and is starting on an empty directory. The witness then
    /// acknowledges only streams that start at least two days later, so that it cannot contradict what it signed
    /// before. The setting has no effect if the directory contains a journal.
    /// </summary>
    public bool IsDataLost { get; init; }

    /// <summary>The path of the TLS certificate (ECDSA P-256, in PEM format).</summary>
    /// <value>The default is <c>tls.crt</c> in the directory of the key file.</value>
    public string? TlsCertificateFile { get; init; }

    /// <summary>
    /// The path of the TLS private key in PEM format. It needs the same file permissions as the key file.
    /// </summary>
    /// <value>The default is <c>tls.key</c> in the directory of the key file.</value>
    public string? TlsKeyFile { get; init; }

    /// <summary>The address and port to listen on.</summary>
    /// <value>
    /// The default follows the witness's address in cluster.yaml: that IP address and port, loopback for
    /// <c>localhost</c>, or all interfaces for any other host name.
    /// </value>
    public IPEndPoint? Listen { get; init; }

    /// <summary>The address on which to serve <c>GET /metrics</c>, over HTTP without TLS or authentication.</summary>
    /// <value>The default is null, which serves no metrics.</value>
    public IPEndPoint? Metrics { get; init; }

    /// <summary>The limits on the state that the protocol keeps in memory.</summary>
    public NodeLimits Limits { get; init; } = NodeLimits.Default;

    /// <summary>The limits on connections, calls and buffers.</summary>
    public EdgeLimits Edge { get; init; } = EdgeLimits.Default;

    /// <summary>
    /// The rate, in bytes per second, at which the background scrub reads the journal to find damage while peers can
    /// still repair it. Zero turns the scrub off.
    /// </summary>
    /// <value>The default is 16 MiB per second.</value>
    public long ScrubBytesPerSecond { get; init; } = 16L * 1024 * 1024;

    /// <summary>The minimum time from the start of one scrub to the start of the next.</summary>
    /// <value>The default is one day.</value>
    public TimeSpan ScrubInterval { get; init; } = TimeSpan.FromDays(1);

    /// <summary>The disk under the data directory; tests put one there that fails or waits. <value>Default: the real one.</value></summary>
    internal Func<string, IDisk> Disk { get; init; } = FileDisk.At;

    /// <summary>Receives the log, one line per event. The log never contains secrets.</summary>
    /// <value>The default is standard output.</value>
    public TextWriter Log { get; init; } = Console.Out;
}
