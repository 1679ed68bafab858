using System.Security.Cryptography;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Storage;

namespace Bft.Node.Tests.Support;

/// <summary>Four witnesses on 127.0.0.1 with real keys, real TLS and real disks, in one directory that goes away.</summary>
/// <remarks>They are those of <c>BftTestCluster</c>. Here a test starts each by itself, sets its options and signs with its key.</remarks>
internal sealed class LocalCluster : IAsyncDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("bft-node-").FullName;
    private readonly RunningWitness?[] _running = new RunningWitness?[4];
    private readonly Testing.TestWitness[] _witnesses;
    private readonly Ed25519Signer[] _signers;
    private readonly Ed25519Signer[] _clients = [NewSigner(), NewSigner(), NewSigner()];

    public LocalCluster(ClusterLimits? limits = null, bool hasSockets = false)
    {
        _witnesses = [.. Enumerable.Range(0, _running.Length).Select(index => new Testing.TestWitness(index, Path.Combine(_root, $"w{index}"), ClusterPath))];
        _signers = [.. _witnesses.Select(SignerOf)];
        WitnessEntry[] witnesses = [.. _witnesses.Select((witness, index) => witness.Entry with { Socket = hasSockets ? SocketOf(index) : null })];
        ClientEntry[] clients = [new("publisher", _clients[0].PublicKey), new("reader", _clients[1].PublicKey)];
        ClusterFile cluster = NewCluster.Create("test", new byte[Genesis.NonceLength], witnesses, clients, limits ?? ClusterLimits.Default);
        string yaml = cluster.ToYaml();
        System.IO.File.WriteAllText(ClusterPath, yaml[..yaml.IndexOf("topics:", StringComparison.Ordinal)]
            + "topics:\n  orders:\n    publish: [publisher]\n    read: [reader, publisher]\n  short:\n    publish: [publisher]\n    read: [reader]\n    retainBytes: 2500\n  \"plain.*\":\n    publish: [\"*\"]\n    read: [\"*\"]\n");
        File = ClusterFile.Load(ClusterPath);
    }

    /// <summary>Longer than any test takes on a slow machine; a test that waits so long has failed.</summary>
    public static TimeSpan Patience { get; } = TimeSpan.FromSeconds(90);

    public ClusterFile File { get; }

    public Committee Committee => File.Committee;

    public string ClusterPath => Path.Combine(_root, "cluster.yaml");

    public Ed25519Signer Publisher => _clients[0];

    public Ed25519Signer Reader => _clients[1];

    /// <summary>A key that cluster.yaml does not name.</summary>
    public Ed25519Signer Stranger => _clients[2];

    public static async Task<LocalCluster> StartedAsync(ClusterLimits? limits = null)
    {
        LocalCluster cluster = new(limits);
        for (int index = 0; index < cluster._running.Length; index++)
        {
            await cluster.StartAsync(index);
        }

        await cluster.AllAckAsync();
        return cluster;
    }

    public Ed25519Signer WitnessSigner(int index) => _signers[index];

    /// <summary>Where a witness's Unix socket is, in a cluster that has them.</summary>
    public string SocketOf(int index) => Path.Combine(_root, $"w{index}.sock");

    public string DataDirectory(int index) => OptionsOf(index).DataDirectory;

    public NodeOptions OptionsOf(int index) => _witnesses[index].Options;

    /// <summary>Starts a witness and waits until it serves.</summary>
    public async Task<RunningWitness> StartAsync(int index, Func<NodeOptions, NodeOptions>? change = null)
    {
        NodeOptions options = OptionsOf(index);
        await _witnesses[index].StopAsync(); // The last run may have failed by itself.
        RunningWitness witness = new(_witnesses[index], change is null ? options : change(options));
        _running[index] = witness;
        await witness.Ready.WaitAsync(Patience);
        await witness.WhenLogged("ready on"); // The line reaches the log a moment later.
        return witness;
    }

    /// <summary>W9: all witnesses that run have asked their peers, and ack.</summary>
    public Task AllAckAsync() => Task.WhenAll(_running.OfType<RunningWitness>().Select(witness => witness.WhenLogged("Start-up check passed")));

    public RunningWitness this[int index] => _running[index]!;

    /// <summary>A certificate of a batch that these witnesses need not have seen.</summary>
    internal byte[] Certify(BatchRef batch, params int[] witnesses)
    {
        AckStatement ack = new(batch, batch.Sequence);
        MerkleTree tree = new([ack.LeafHash(Committee.Cluster, Committee.Epoch)]);
        return new QuorumCertificate(batch, Committee.Epoch, [.. witnesses.Select(Entry)]).Bytes.ToArray();

        CertificateEntry Entry(int witness)
        {
            AckRootStatement root = new(Committee.Cluster, Committee.Epoch, new WitnessIndex(witness), new Run(1), new Mark(1), 1, tree.Root);
            AckBundle bundle = new(root, root.Sign(WitnessSigner(witness)), [new AckLeaf(ack, 0, tree.PathOf(0))]);
            Assert.True(new AckVerifier(Committee, Ed25519.Instance, 1).TryVerify(bundle, out VerifiedAck[]? acks, out _));
            return CertificateEntry.From(acks[0]);
        }
    }

    public async Task StopAsync(int index)
    {
        await this[index].StopAsync();
        _running[index] = null;
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_witnesses.Select(witness => witness.DisposeAsync().AsTask())).WaitAsync(Patience);
        foreach (Ed25519Signer signer in _signers.Concat(_clients))
        {
            signer.Dispose();
        }

        Directory.Delete(_root, recursive: true);
    }

    private static Ed25519Signer NewSigner() => new(RandomNumberGenerator.GetBytes(Ed25519Signer.SeedLength));

    private static Ed25519Signer SignerOf(Testing.TestWitness witness)
    {
        using SecretBytes seed = KeyFile.Load(witness.Options.KeyFile);
        return new Ed25519Signer(seed.Span);
    }
}
