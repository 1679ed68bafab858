using System.Net;
using System.Net.Sockets;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Storage;

namespace Bft.Node;

/// <summary>Who this witness is: its cluster, its keys, its place in the committee. Everything is checked before anything is opened.</summary>
/// <remarks>Its index and address stay. The committee, the policies, the addresses of others and the TLS certificate may be replaced while it runs. Thread-safe.</remarks>
internal sealed class NodeIdentity : IDisposable
{
    private readonly Lock _lock = new();
    private readonly EdgePolicy _edgeAtStart;
    private volatile Replaceable _current;
    private volatile bool _gotKeyLate;

    private NodeIdentity(Replaceable current, WitnessIndex index, IPEndPoint listen) =>
        (_current, _edgeAtStart, Index, Listen) = (current, current.Cluster.Edge, index, listen);

    /// <summary>As it was read last, with the newest committee.</summary>
    public ClusterFile Cluster => _current.Cluster;

    public Committee Committee => Cluster.Committee;

    public WitnessEntry Self => Cluster.EntryOf(Index) ?? _current.First;

    public WitnessIndex Index { get; }

    /// <summary>The key by which the peers know this witness now.</summary>
    public Ed25519Signer Signer => _current.Keys.MinBy(key => (int?)Cluster.WitnessOf(key.PublicKey)?.Standing ?? int.MaxValue)!;

    /// <summary>Null if the witness left before the last change, or is no longer listed as a follower.</summary>
    public WitnessStanding? Standing => Cluster.WitnessOf(Signer.PublicKey)?.Standing;

    public TlsCertificate Certificate => _current.Certificate;

    public IPEndPoint Listen { get; }

    /// <summary>Is told of a verified later committee. The core adopts it, and then calls <see cref="MoveTo"/>.</summary>
    public Action<Committee> OnLearned { get; set; } = _ => { };

    /// <summary>Is set after each change of the directory.</summary>
    public Signal DirectoryChanged { get; } = new();

    /// <summary>Where the witness keeps a copy of the chain, which tells it its index and address before the journal is open.</summary>
    public static string ChainCopyOf(NodeOptions options) => Path.Combine(options.DataDirectory, ClusterFile.ChainFileName);

    /// <exception cref="NodeFailure">Something is missing or contradicts cluster.yaml.</exception>
    public static NodeIdentity Load(NodeOptions options)
    {
        ClusterFile cluster = ClusterFile.Load(options.ClusterFile);
        cluster = cluster.With(CommitteeFiles.LoadCopy(ChainCopyOf(options), cluster.Committee));
        Ed25519Signer[] keys = [LoadKey(options.KeyFile, options)];
        try
        {
            keys = WithNextKey(keys, options);
            WitnessIndex index = cluster.Committee.IndexEverOf(keys[0].PublicKey) ?? cluster.WitnessOf(keys[0].PublicKey)?.Index
                ?? throw new NodeFailure(NodeExitCode.Key,
                    $"{options.KeyFile}: the public key {keys[0].PublicKey} does not belong to any witness in "
                    + $"{options.ClusterFile}. Check that the key and the cluster file are from the same cluster. A new "
                    + "witness must be listed under followers.");
            WitnessEntry self = cluster.EntryOf(index)!;
            TlsCertificate certificate = TlsCertificate.Load(options, self, cluster.Rules.Witnesses.ListedOf(index) is not null);
            return new NodeIdentity(new Replaceable(cluster, certificate, keys, self), index, options.Listen ?? ListenAt(self));
        }
        catch
        {
            Array.ForEach(keys, key => key.Dispose());
            throw;
        }
    }

    /// <summary>Returns the signer of a key of this witness, or null if it has no such key.</summary>
    public Ed25519Signer? SignerOf(PublicKey key) => Array.Find(_current.Keys, own => own.PublicKey == key);

    /// <summary>Reads cluster.yaml, the next key and the TLS certificate again. When one cannot be used, all stay as they were.</summary>
    /// <exception cref="NodeFailure">It cannot be used, or is another cluster's.</exception>
    /// <exception cref="ClusterFileException">As when it is loaded.</exception>
    public void Reload(NodeOptions options)
    {
        SettingsFile.ThrowIfPipe(
            options.ClusterFile, ClusterFile.ChainPathOf(options.ClusterFile), TlsCertificate.PathsOf(options).Certificate);
        ClusterFile read = ClusterFile.Load(options.ClusterFile);
        if (read.Committee.Cluster != Committee.Cluster)
        {
            throw new NodeFailure(NodeExitCode.Settings,
                $"{options.ClusterFile}: the name, nonce, witness keys and limits cannot change, because they determine "
                + $"the cluster id. The file describes cluster {read.Committee.Cluster}, but this witness belongs to "
                + $"{Committee.Cluster}. `bft committee` changes the witnesses.");
        }

        if (!Committee.TryFollow(read.Committee.Chain.Span, Ed25519.Instance, out _, out _))
        {
            throw new NodeFailure(NodeExitCode.Settings,
                $"{ClusterFile.ChainFileName} beside {options.ClusterFile} has other changes of committee than this witness has "
                + "adopted. `bft committee export` writes the cluster's chain.");
        }

        // The certificate before stays undisposed: handshakes under way use it.
        ClusterFile now = read.With(Committee);
        TlsCertificate certificate = TlsCertificate.Load(options, now.EntryOf(Index) ?? Self, now.Rules.Witnesses.ListedOf(Index) is not null);
        Ed25519Signer[] keys = WithNextKey(_current.Keys, options);
        lock (_lock)
        {
            // The core looks for its key when an epoch begins, so it misses one that comes afterwards.
            _gotKeyLate |= keys.Skip(_current.Keys.Length).Any(key => Committee.IndexOf(key.PublicKey) is not null);
            _current =
                _current with { Cluster = read.With(Committee).With(Cluster.Directory), Certificate = certificate, Keys = keys };
        }

        if (read.Committee.Epoch.Value > Committee.Epoch.Value)
        {
            OnLearned(read.Committee);
        }
    }

    /// <summary>Names the settings that differ from those with which the witness started, and that only a start applies.</summary>
    public IEnumerable<string> SettingsForRestart(NodeOptions options) => ((string?[])
    [
        Cluster.Edge == _edgeAtStart ? null : "the edge section",
        options.Listen is not null || ListenAt(Self).Equals(Listen) ? null : "this witness's address",
        Self.Socket == _current.First.Socket ? null : "this witness's socket",
    ]).OfType<string>();

    /// <summary>Names the key files that differ from the keys with which the witness signs.</summary>
    public IEnumerable<string> KeysForRestart(NodeOptions options)
    {
        string nextFile = options.KeyFile + NodeOptions.NextKeySuffix;
        (PublicKey? present, PublicKey? next) = (KeyIn(options.KeyFile), KeyIn(nextFile));
        bool IsWithdrawn(Ed25519Signer key) => Committee.IndexEverOf(key.PublicKey) is null && key.PublicKey != present && key.PublicKey != next;
        return ((string?[])
        [
            present is { } key && SignerOf(key) is not null ? null : options.KeyFile,
            _gotKeyLate || _current.Keys.Skip(1).Any(IsWithdrawn) ? nextFile : null,
        ]).OfType<string>();

        PublicKey? KeyIn(string path)
        {
            try
            {
                using Ed25519Signer signer = LoadKey(path, options);
                return signer.PublicKey;
            }
            catch (KeyFileException)
            {
                return null;
            }
        }
    }

    /// <summary>The core has adopted a committee.</summary>
    public void MoveTo(Committee committee)
    {
        lock (_lock)
        {
            _current = _current with { Cluster = Cluster.With(committee) };
        }
    }

    /// <summary>The core has evaluated the directory.</summary>
    public void Use(ClusterDirectory directory)
    {
        lock (_lock)
        {
            _current = _current with { Cluster = Cluster.With(directory) };
        }

        DirectoryChanged.Set();
    }

    /// <summary>The present settings for whatever keeps them. Each call would otherwise hold its own old directory.</summary>
    public ClusterFile WithoutDirectory()
    {
        ClusterFile now = Cluster;
        return now.Directory.IsUsed ? now.With(new ClusterDirectory(now.Directory.Ownership)) : now;
    }

    /// <summary>D8: who shares this witness's limits under the present settings.</summary>
    public Parties Parties => field ??= new Parties(() => Cluster);

    public void Dispose()
    {
        Array.ForEach(_current.Keys, key => key.Dispose());
        Certificate.Dispose();
    }

    private static Ed25519Signer LoadKey(string path, NodeOptions options)
    {
        using SecretBytes seed = KeyFile.Load(path, options.KeyPermissions);
        return new Ed25519Signer(seed.Span);
    }

    /// <summary>The keys that were loaded earlier stay, because the core may be signing with one of them.</summary>
    private static Ed25519Signer[] WithNextKey(Ed25519Signer[] keys, NodeOptions options)
    {
        if (!File.Exists(options.KeyFile + NodeOptions.NextKeySuffix))
        {
            return keys;
        }

        Ed25519Signer next = LoadKey(options.KeyFile + NodeOptions.NextKeySuffix, options);
        if (Array.TrueForAll(keys, key => key.PublicKey != next.PublicKey))
        {
            return [.. keys, next];
        }

        next.Dispose();
        return keys;
    }

    private static IPEndPoint ListenAt(WitnessEntry self)
    {
        Uri address = self.Address;
        IPAddress ip = IPAddress.TryParse(address.DnsSafeHost, out IPAddress? literal) ? literal
            : address.IsLoopback ? IPAddress.Loopback
            : Socket.OSSupportsIPv6 ? IPAddress.IPv6Any
            : IPAddress.Any;
        return new IPEndPoint(ip, address.Port);
    }

    private sealed record Replaceable(ClusterFile Cluster, TlsCertificate Certificate, Ed25519Signer[] Keys, WitnessEntry First);
}
