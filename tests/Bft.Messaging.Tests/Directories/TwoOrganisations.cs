using System.Security.Cryptography;
using System.Text;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Storage;

namespace Bft.Messaging.Tests;

/// <summary>A cluster in which the clients of globex are guests in all topics under acme.</summary>
public sealed class TwoOrganisations : IAsyncLifetime
{
    internal static readonly string[] Guests = ["max", "mia", "moe", "meg", "mel"];

    private BftTestCluster _cluster = null!;

    internal Dictionary<string, Lazy<BftClient>> Clients { get; } = [];

    public async ValueTask InitializeAsync()
    {
        _cluster = await BftTestCluster.StartAsync(new() { Organisations = ["acme", "globex"] });
        await Task.WhenAll(
            AddAsync("acme", ["ann", "ben", "cat"], ["acme/*", "dead/consume@acme"]), AddAsync("globex", Guests, []));
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(Clients.Values.Where(one => one.IsValueCreated).Select(one => one.Value.DisposeAsync().AsTask()));
        await _cluster.DisposeAsync();
    }

    internal async Task ChangeAsync(string organisation, Action<DirectoryEdit> change)
    {
        await using BftClient admin = _cluster.Connect($"admin@{organisation}");
        await admin.Directory.ChangeAsync(change);
    }

    /// <summary>Publishes a closing of globex as docs/design/wire.md describes it, because no command chooses such a counter.</summary>
    internal async Task CloseAsync(string topic, DateTimeOffset until)
    {
        const byte Closing = 6;
        await using BftClient admin = _cluster.Connect("admin@globex");
        using SecretBytes seed = KeyFile.Load(_cluster.KeyFileOf("admin@globex"));
        using Ed25519Signer key = new(seed.Span);
        byte[] change =
        [
            .. "bft.directory\0\0\u0001"u8, .. Convert.FromHexString(admin.Cluster.Committee.Cluster.Digest.ToString()),
            .. Name("globex"), .. BitConverter.GetBytes(0L), .. BitConverter.GetBytes((ushort)1),
            Closing, .. BitConverter.GetBytes(until.ToUnixTimeMilliseconds()), .. Name(topic),
        ];
        await using (Publisher publisher = await admin.OpenPublisherAsync(ClusterDirectory.Topic, new() { KeepJournal = false }))
        {
            byte[] signed = [.. change, .. Convert.FromHexString(key.Sign(change).ToString())];
            await publisher.PublishAsync(new Message(signed));
        }

        // A later change returns only when the witnesses have applied all before it.
        await admin.Directory.ChangeAsync(edit => edit.SetTopic(new DirectoryTopic("globex/later", ["*"], ["*"])));

        static byte[] Name(string name) => [.. BitConverter.GetBytes((ushort)name.Length), .. Encoding.ASCII.GetBytes(name)];
    }

    private Task AddAsync(string organisation, string[] names, string[] openTopics)
    {
        DirectoryClient[] clients = [.. names.Select(name => NewKey($"{name}@{organisation}"))];
        return ChangeAsync(organisation, edit =>
        {
            foreach (DirectoryClient client in clients)
            {
                edit.AddClient(client);
            }

            foreach (string topic in openTopics)
            {
                edit.SetTopic(new DirectoryTopic(topic, ["*"], ["*"]));
            }
        });
    }

    private DirectoryClient NewKey(string name)
    {
        string path = Path.Combine(Path.GetDirectoryName(_cluster.ClusterFilePath)!, name, "identity.key");
        byte[] seed = RandomNumberGenerator.GetBytes(Ed25519Signer.SeedLength);
        KeyFile.Create(path, seed);
        Clients[name] = new(() => BftClient.Connect(_cluster.ClusterFilePath, path));
        using Ed25519Signer key = new(seed);
        return DirectoryClient.Sign(name, key, ClusterFile.Load(_cluster.ClusterFilePath).Committee.Cluster);
    }
}
