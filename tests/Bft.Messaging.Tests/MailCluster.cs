using System.Security.Cryptography;
using Bft.Client;
using Bft.Client.Tests.Support;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Node.Tests.Support;

namespace Bft.Messaging.Tests;

/// <summary>Four real witnesses and many clients with mailboxes, so that each test can have clients of its own.</summary>
public sealed class MailCluster : IAsyncLifetime
{
    private readonly Ed25519Signer[] _keys = [.. Enumerable.Range(0, 40).Select(_ => new Ed25519Signer(RandomNumberGenerator.GetBytes(32)))];
    private readonly string _data = Directory.CreateTempSubdirectory("bft-mail-").FullName;
    private int _used = -1;

    public LocalCluster Cluster { get; } = new();

    public ClusterFile File { get; private set; } = null!;

    public async Task InitializeAsync()
    {
        string yaml = await System.IO.File.ReadAllTextAsync(Cluster.ClusterPath);
        string clients = string.Concat(_keys.Select((key, i) => $"  - {{name: c{i}, key: \"{key.PublicKey}\"}}\n"));
        string topics = string.Concat(_keys.Select((_, i) =>
            $"  inbox/c{i}: {{publish: ['*'], read: [c{i}]}}\n  reply/c{i}: {{publish: ['*'], read: [c{i}]}}\n"));
        await System.IO.File.WriteAllTextAsync(Cluster.ClusterPath, yaml.Replace("\nclients:\n", $"\nclients:\n{clients}", StringComparison.Ordinal) + topics);
        File = ClusterFile.Load(Cluster.ClusterPath);
        await Task.WhenAll(Enumerable.Range(0, 4).Select(index => Cluster.StartAsync(index)));
        await Cluster.AllAckAsync();
    }

    public Party NewParty()
    {
        int number = Interlocked.Increment(ref _used);
        return new Party($"c{number}", Cluster.Connect(_keys[number], _data, file: File));
    }

    public async Task DisposeAsync()
    {
        await Cluster.DisposeAsync();
        Array.ForEach(_keys, key => key.Dispose());
        Directory.Delete(_data, recursive: true);
    }
}

public sealed class Party(string name, BftClient client) : IAsyncDisposable
{
    public string Name => name;

    public BftClient Client => client;

    public MessageBus Bus { get; } = client.CreateBus();

    public async ValueTask DisposeAsync()
    {
        await Bus.DisposeAsync();
        await client.DisposeAsync();
    }
}
