using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Testing;

/// <summary>Four real witnesses in this process, with TLS on 127.0.0.1 and journals in a temporary folder. It needs Linux.</summary>
/// <remarks>Disposing it closes its clients and buses, stops the witnesses and deletes the folder.</remarks>
public sealed class BftTestCluster : IAsyncDisposable
{
    private const int Count = 4;

    private readonly string _root = Directory.CreateTempSubdirectory("bft-test-").FullName;
    private readonly List<TestWitness> _witnesses = [];
    private readonly Stack<IAsyncDisposable> _opened = new();
    private readonly TestClusterOptions _options;
    private readonly TestOrderers _orderers;

    private BftTestCluster(TestClusterOptions options)
    {
        _options = options is { OrderedTopics.Count: > 0, Organisations.Count: 0 } ? options with { Organisations = ["default"] } : options;
        _orderers = new TestOrderers(_root, ClusterFilePath);
    }

    /// <summary>The path of cluster.yaml.</summary>
    public string ClusterFilePath => Path.Combine(_root, "cluster.yaml");

    /// <summary>Creates a cluster, and returns when all its witnesses acknowledge messages.</summary>
    /// <exception cref="ClusterFileException">A client's name or a line of the topics is invalid.</exception>
    /// <exception cref="ArgumentException">No organisation owns one of the ordered topics.</exception>
    public static async Task<BftTestCluster> StartAsync(TestClusterOptions? options = null, CancellationToken cancellationToken = default)
    {
        if (!OperatingSystem.IsLinux())
        {
            throw new PlatformNotSupportedException("A test cluster runs real witnesses, which need Linux.");
        }

        BftTestCluster cluster = new(options ?? new TestClusterOptions());
        try
        {
            cluster.CreateFiles();
            await Task.WhenAll(Enumerable.Range(0, Count).Select(index => cluster.StartWitnessAsync(index, cancellationToken))).ConfigureAwait(false);
            await Task.WhenAll(cluster._witnesses.Select(witness => witness.Acknowledging)).WaitAsync(cancellationToken).ConfigureAwait(false);
            await cluster.OrderTopicsAsync(cancellationToken).ConfigureAwait(false);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Returns the path of a client's key. Its journals and cursors are kept beside it.</summary>
    /// <exception cref="ArgumentException">The cluster has no such client.</exception>
    public string KeyFileOf(string client) => Names.IndexOf(client) is >= 0 and int index
        ? Path.Combine(_root, $"client-{index}", "identity.key")
        : throw new ArgumentException(
            $"The test cluster has no client '{client}'. It has {string.Join(", ", Names)}.", nameof(client));

    /// <summary>Returns the folder in which a witness stores messages. The index is from 0 to 3.</summary>
    public string DataDirectoryOf(int witness) => _witnesses[witness].Options.DataDirectory;

    /// <summary>Connects as a client.</summary>
    /// <exception cref="ArgumentException">The cluster has no such client.</exception>
    public BftClient Connect(string client) => Keep(BftClient.Connect(ClusterFilePath, KeyFileOf(client)));

    /// <summary>Connects as a client, and creates its bus.</summary>
    /// <exception cref="ArgumentException">The cluster has no such client.</exception>
    public MessageBus CreateBus(string client, BusOptions? options = null) => Keep(Connect(client).CreateBus(options));

    /// <summary>Stops a witness. With one stopped the cluster still works, and with two it certifies nothing.</summary>
    public Task StopWitnessAsync(int witness) => _witnesses[witness].StopAsync();

    /// <summary>Starts a stopped witness again with its data, and returns when it accepts connections.</summary>
    public Task StartWitnessAsync(int witness, CancellationToken cancellationToken = default) =>
        _witnesses[witness].StartAsync(_options.Log).WaitAsync(cancellationToken);

    /// <summary>Stops the orderers. Publishers go on, and the readers of ordered topics wait.</summary>
    public Task StopOrderersAsync() => _orderers.StopAsync();

    /// <summary>Starts the orderers again. They then give the waiting messages their positions.</summary>
    public void StartOrderers() => _orderers.Start();

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _orderers.DisposeAsync().ConfigureAwait(false);
        while (_opened.TryPop(out IAsyncDisposable? opened))
        {
            try
            {
                await opened.DisposeAsync().ConfigureAwait(false);
            }
            catch (PublishException)
            {
                // Messages that are not certified are lost, as all others are with the cluster.
            }
        }

        await Task.WhenAll(_witnesses.Select(witness => witness.DisposeAsync().AsTask())).ConfigureAwait(false);
        if (Directory.Exists(_root))
        {
            Directory.Delete(_root, recursive: true);
        }
    }

    private List<string> Names => [.. _options.Clients, .. _options.Organisations.Select(name => $"admin@{name}")];

    private T Keep<T>(T opened)
        where T : IAsyncDisposable
    {
        lock (_opened)
        {
            _opened.Push(opened);
            return opened;
        }
    }

    private async Task OrderTopicsAsync(CancellationToken cancellationToken)
    {
        Ownership ownership = ClusterFile.Load(ClusterFilePath).Ownership;
        foreach (IGrouping<string, Topic> owned in _options.OrderedTopics.Select(name => new Topic(name)).GroupBy(OwnerOf, StringComparer.Ordinal))
        {
            BftClient admin = BftClient.Connect(ClusterFilePath, KeyFileOf($"admin@{owned.Key}"));
            await using (admin.ConfigureAwait(false))
            {
                await _orderers.AddAsync(admin, owned.Key, owned, cancellationToken).ConfigureAwait(false);
            }
        }

        _orderers.Start();

        string OwnerOf(Topic topic) => ownership.OwnerOf(topic.Name)?.Name
            ?? throw new ArgumentException($"No organisation owns '{topic}'. Begin an ordered topic's name with one, as in acme/{topic}.", nameof(topic));
    }

    private void CreateFiles()
    {
        _witnesses.AddRange(Enumerable.Range(0, Count)
            .Select(index => new TestWitness(index, Path.Combine(_root, $"witness-{index}"), ClusterFilePath)));
        ClientEntry[] clients = [.. _options.Clients.Select(name => new ClientEntry(name, KeyGenerator.CreateSigningKey(KeyFileOf(name))))];
        ClusterFile cluster = NewCluster.Create(
            "test", RandomNumberGenerator.GetBytes(Genesis.NonceLength), [.. _witnesses.Select(witness => witness.Entry)], clients, ClusterLimits.Default);
        IEnumerable<string> topics = [
            .. _options.Clients.SelectMany(name => (string[])[Policy($"inbox/{name}", name), Policy($"reply/{name}", name)]),
            .. _options.Groups.Select(group => Policy($"group/{group}", "*")),
            .. _options.Topics];
        cluster = cluster.WithOrganisations([.. _options.Organisations.Select(name => new Organisation(
            name, [KeyGenerator.CreateSigningKey(KeyFileOf($"admin@{name}"))],
            [_options.Organisations.Count == 1 ? "*" : $"{name}/*"]))]);
        File.WriteAllText(ClusterFilePath, cluster.ToYaml() + string.Concat(topics.Select(line => $"  {line}\n")));
        _ = ClusterFile.Load(ClusterFilePath);

        static string Policy(string topic, string reader) => $"{Quoted(topic)}: {{publish: ['*'], read: [{Quoted(reader)}]}}";
        static string Quoted(string text) => JsonValue.Create(text).ToJsonString();
    }
}
