using Bft.Configuration;
using Bft.Crypto;
using Bft.Storage;
using Bft.Wire.Dialing;

namespace Bft.Client;

/// <summary>Says which cluster a client talks to, and with which key.</summary>
public sealed record BftClientOptions
{
    /// <summary>The cluster: its witnesses, limits and topics.</summary>
    public required ClusterFile Cluster { get; init; }

    /// <summary>
    /// The path of a cluster.yaml to follow. When it or the committee.bft beside it changes, the client calls
    /// <see cref="BftClient.Reload"/> within about two seconds.
    /// </summary>
    /// <value>The default is null: no file is watched.</value>
    public string? WatchedClusterFile { get; init; }

    /// <summary>Signs with the client's key. The client does not dispose it.</summary>
    /// <value>Set exactly one of this and <see cref="KeyFile"/>.</value>
    public ISigner? Identity { get; init; }

    /// <summary>The path of the client's key file, which only its owner may be able to read.</summary>
    /// <value>Set exactly one of this and <see cref="Identity"/>.</value>
    public string? KeyFile { get; init; }

    /// <summary>How strictly the owner and mode of <see cref="KeyFile"/> are checked.</summary>
    /// <value>
    /// The default is <see cref="KeyPermissions.Strict"/>. A mounted secret needs <see cref="KeyPermissions.Relaxed"/>,
    /// and a <see cref="DataDirectory"/> because its folder is read-only.
    /// </value>
    public KeyPermissions KeyPermissions { get; init; }

    /// <summary>An HTTP CONNECT proxy, as <c>http://[user:password@]host:port</c>. TLS still ends at the witness.</summary>
    /// <value>The default is null: the client connects directly, whatever variables such as HTTPS_PROXY say.</value>
    public Uri? Proxy { get; init; }

    /// <summary>The folder for journals and cursors. Never copy it or restore it from a backup.</summary>
    /// <value>
    /// The default is the folder of <see cref="KeyFile"/>. With neither, nothing is kept: each publisher begins a new
    /// stream, and there are no durable cursors.
    /// </value>
    public string? DataDirectory { get; init; }

    /// <summary>How long one attempt to connect and authenticate may take.</summary>
    /// <value>From 100 ms to 1 minute. The default is 5 s.</value>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Limits the memory of uncertified messages, together with other clients that use the same object.
    /// </summary>
    /// <value>The default is <see cref="PublishMemory.Shared"/>, 128 MiB for the process.</value>
    public PublishMemory PublishMemory { get; init; } = PublishMemory.Shared;

    /// <summary>Receives events such as a lost witness. See <see cref="ClientNotice"/>.</summary>
    /// <remarks>It is called on any thread, and must not block or throw.</remarks>
    public Action<ClientNotice>? OnNotice { get; init; }

    /// <summary>The source of all time for the client, which tests replace.</summary>
    internal TimeProvider Time { get; init; } = TimeProvider.System;

    internal string? DataFolder => DataDirectory ?? (KeyFile is null ? null : Path.GetDirectoryName(Path.GetFullPath(KeyFile)));

    /// <summary>Reads cluster.yaml and returns default options. Use <c>with</c> to change some.</summary>
    /// <param name="clusterFile">The path of cluster.yaml.</param>
    /// <param name="keyFile">The path of the client's key file.</param>
    /// <exception cref="ClusterFileException">cluster.yaml is missing or invalid.</exception>
    public static BftClientOptions FromFiles(string clusterFile, string keyFile)
    {
        ArgumentException.ThrowIfNullOrEmpty(clusterFile);
        ArgumentException.ThrowIfNullOrEmpty(keyFile);
        return new BftClientOptions { Cluster = ClusterFile.Load(clusterFile), KeyFile = keyFile };
    }

    /// <summary>Returns a sentence that says which option is invalid, or null if all are valid.</summary>
    public string? WhyIllegal() =>
        Identity is null == KeyFile is null ? "Set either Identity or KeyFile."
        : ConnectTimeout < TimeSpan.FromMilliseconds(100) || ConnectTimeout > TimeSpan.FromMinutes(1) ? "ConnectTimeout must be from 100 ms to 1 minute."
        : WatchedClusterFile is "" ? "WatchedClusterFile must be a path, or null."
        : ProxyAddress.WhyIllegal(Proxy);

    internal Ed25519Signer? LoadKey()
    {
        if (KeyFile is null)
        {
            return null;
        }

        using SecretBytes seed = Bft.Storage.KeyFile.Load(KeyFile, KeyPermissions);
        return new Ed25519Signer(seed.Span);
    }
}
