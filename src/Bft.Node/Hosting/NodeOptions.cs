using System.Net;
using Bft.Protocol;
using Bft.Storage;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>The settings of one witness process. Settings that the whole cluster shares are in cluster.yaml.</summary>
internal sealed record NodeOptions
{
    /// <summary>Beside the key file, the file with this suffix holds the key that the witness will have after a change.</summary>
    public const string NextKeySuffix = ".next";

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

    /// <summary>How strictly the owner and mode of the signing key and the TLS key are checked.</summary>
    /// <value>The default is <see cref="KeyPermissions.Strict"/>.</value>
    public KeyPermissions KeyPermissions { get; init; }

    /// <summary>The HTTP CONNECT proxy through which the witness dials its peers.</summary>
    /// <value>The default is null, which uses no proxy, whatever the environment says.</value>
    public Uri? Proxy { get; init; }

    /// <summary>The address and port to listen on.</summary>
    /// <value>
    /// The default follows the witness's address in cluster.yaml: that IP address and port, loopback for
    /// <c>localhost</c>, or all interfaces for any other host name.
    /// </value>
    public IPEndPoint? Listen { get; init; }

    /// <summary>The address on which to serve /metrics, /healthz and /readyz, over HTTP without TLS or authentication.</summary>
    /// <value>The default is null, which serves no metrics.</value>
    public IPEndPoint? Metrics { get; init; }

    /// <summary>The OpenTelemetry collector to which metrics and spans are sent with OTLP.</summary>
    /// <value>The default is null, which sends nothing.</value>
    public Uri? OtlpEndpoint { get; init; }

    /// <summary>The path of a YAML file that names the S3-compatible store in which the witness keeps old segments.</summary>
    /// <value>The default is null, which keeps everything on the local disk.</value>
    public string? TieringFile { get; init; }

    /// <summary>Downloads all segments from the store of <see cref="TieringFile"/> at the start, and then runs without it.</summary>
    public bool TurnsTieringOff { get; init; }

    /// <summary>Reloads cluster.yaml and the TLS certificate within a few seconds of a change, without SIGHUP.</summary>
    public bool ReloadsOnChange { get; init; }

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

    /// <summary>The clock of all parts. Only measurements of this machine's speed, and the waits of threads, use the system's.</summary>
    internal TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Measures the disk in place of the file system. Tests set it.</summary>
    internal Func<DiskSize>? DiskSize { get; init; }

    /// <summary>The most journal segments that are open for reading.</summary>
    internal int OpenSegmentsMax { get; init; } = JournalOptions.OpenSegmentsByDefault;

    /// <summary>D7: the memory for the directory's records of all organisations.</summary>
    internal long DirectoryBytesMax { get; init; } = long.MaxValue;

    /// <summary>D8: the memory for the journal's index, if several organisations share it.</summary>
    internal long IndexBytesMax { get; init; } = long.MaxValue;

    /// <summary>Reads what the system grants the process. Tests replace it.</summary>
    internal Func<SystemLimits> SystemLimits { get; init; } = ServiceDefaults.SystemLimits.Read;

    /// <summary>Receives the log, one line per event. The log never contains secrets.</summary>
    /// <remarks>It is called on a thread of its own. While it blocks or throws, the witness drops lines and runs on.</remarks>
    /// <value>The default is standard output.</value>
    public TextWriter Log { get; init; } = Console.Out;

    /// <summary>The format of the log's lines.</summary>
    /// <value>The default is <see cref="LogFormat.Text"/>.</value>
    public LogFormat LogFormat { get; init; }

    /// <summary>The lowest level of the events that are logged.</summary>
    /// <value>The default is <see cref="LogLevel.Information"/>, which logs all events.</value>
    public LogLevel LogLevel { get; init; } = LogLevel.Information;

    /// <summary>Returns options that keep their meaning when the working directory is moved or deleted.</summary>
    /// <exception cref="NodeFailure">A path is empty, or is relative to a working directory that no longer exists.</exception>
    internal NodeOptions WithFullPaths() => this with
    {
        ClusterFile = FullPathOf(ClusterFile, "cluster.yaml"),
        KeyFile = FullPathOf(KeyFile, "the key"),
        DataDirectory = FullPathOf(DataDirectory, "the data directory"),
        TieringFile = TieringFile is null ? null : FullPathOf(TieringFile, "the tiering file"),
        TlsCertificateFile = TlsCertificateFile is null ? null : FullPathOf(TlsCertificateFile, "the TLS certificate"),
        TlsKeyFile = TlsKeyFile is null ? null : FullPathOf(TlsKeyFile, "the TLS key"),
    };

    private static string FullPathOf(string path, string what)
    {
        try
        {
            return Path.GetFullPath(path);
        }
        catch (Exception error) when (error is ArgumentException or IOException or UnauthorizedAccessException)
        {
            throw new NodeFailure(NodeExitCode.Settings, error is ArgumentException
                ? $"The path of {what} is empty or invalid."
                : $"The working directory no longer exists, so the relative path of {what}, '{path}', cannot be used. "
                    + "Give an absolute path.", error);
        }
    }
}
