using System.Net;
using System.Net.Sockets;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Storage;

namespace Bft.Node;

/// <summary>Who this witness is: its cluster, its keys, its place in the committee. Everything is checked before anything is opened.</summary>
/// <remarks>Committee, own key and address stay; clients, policies, others' addresses and pins, and the TLS certificate may be replaced while it runs. Thread-safe.</remarks>
internal sealed class NodeIdentity : IDisposable
{
    private volatile Replaceable _current;

    private NodeIdentity(ClusterFile cluster, WitnessIndex index, Ed25519Signer signer, TlsCertificate certificate, IPEndPoint listen)
    {
        _current = new Replaceable(cluster, certificate);
        Committee = cluster.Committee;
        Index = index;
        Signer = signer;
        Listen = listen;
    }

    /// <summary>As it was read last.</summary>
    public ClusterFile Cluster => _current.Cluster;

    public Committee Committee { get; }

    public WitnessEntry Self => Cluster.Witnesses[Index.Value];

    public WitnessIndex Index { get; }

    public Ed25519Signer Signer { get; }

    public TlsCertificate Certificate => _current.Certificate;

    public IPEndPoint Listen { get; }

    /// <exception cref="NodeFailure">Something is missing or contradicts cluster.yaml.</exception>
    public static NodeIdentity Load(NodeOptions options)
    {
        ClusterFile cluster = ClusterFile.Load(options.ClusterFile);
        using SecretBytes seed = KeyFile.Load(options.KeyFile, options.KeyPermissions);
        Ed25519Signer signer = new(seed.Span);
        try
        {
            WitnessIndex index = cluster.Committee.IndexOf(signer.PublicKey)
                ?? throw new NodeFailure(NodeExitCode.Key,
                    $"{options.KeyFile}: the public key {signer.PublicKey} does not belong to any witness in "
                    + $"{options.ClusterFile}. Check that the key and the cluster file are from the same cluster.");
            WitnessEntry self = cluster.Witnesses[index.Value];
            return new NodeIdentity(cluster, index, signer, TlsCertificate.Load(options, self), options.Listen ?? ListenAt(self));
        }
        catch
        {
            signer.Dispose();
            throw;
        }
    }

    /// <summary>Reads cluster.yaml and the TLS certificate again. When either cannot be used, both stay as they were.</summary>
    /// <exception cref="NodeFailure">It cannot be used, or is another cluster's.</exception>
    /// <exception cref="ClusterFileException">As when it is loaded.</exception>
    public void Reload(NodeOptions options)
    {
        ClusterFile cluster = ClusterFile.Load(options.ClusterFile);
        if (cluster.Committee.Cluster != Committee.Cluster)
        {
            throw new NodeFailure(NodeExitCode.Settings,
                $"{options.ClusterFile}: the name, nonce, witness keys and limits cannot change, because they determine "
                + $"the cluster id. The file describes cluster {cluster.Committee.Cluster}, but this witness belongs to "
                + $"{Committee.Cluster}.");
        }

        // The certificate before stays undisposed: handshakes under way use it.
        _current = new Replaceable(cluster, TlsCertificate.Load(options, cluster.Witnesses[Index.Value]));
    }

    public void Dispose()
    {
        Signer.Dispose();
        Certificate.Dispose();
    }

    private static IPEndPoint ListenAt(WitnessEntry self)
    {
        Uri address = self.Address;
        IPAddress ip = IPAddress.TryParse(address.DnsSafeHost, out IPAddress? literal) ? literal
            : address.IsLoopback ? IPAddress.Loopback
            : Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;
        return new IPEndPoint(ip, address.Port);
    }

    private sealed record Replaceable(ClusterFile Cluster, TlsCertificate Certificate);
}
