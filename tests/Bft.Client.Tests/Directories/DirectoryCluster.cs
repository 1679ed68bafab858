using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Client.Tests;

/// <summary>Four real witnesses with the organisations acme and globex.</summary>
public abstract class DirectoryCluster : IAsyncLifetime
{
    private readonly CancellationTokenSource _limit = new(TimeSpan.FromMinutes(2));
    private readonly List<BftClient> _clients = [];
    private readonly List<Ed25519Signer> _keys = [];

    protected BftTestCluster Cluster { get; private set; } = null!;

    protected BftClient Acme { get; private set; } = null!;

    protected BftClient Globex { get; private set; } = null!;

    protected ConcurrentQueue<(PublicKey Client, ClientNotice Notice)> Notices { get; } = new();

    protected ConcurrentQueue<string> Log { get; } = new();

    protected CancellationToken Token => _limit.Token;

    public async ValueTask InitializeAsync()
    {
        Cluster = await BftTestCluster.StartAsync(
            new() { Clients = ["listed"], Organisations = ["acme", "globex"], Log = Log.Enqueue }, Token);
        (Acme, Globex) = (Cluster.Connect("admin@acme"), Cluster.Connect("admin@globex"));
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_clients.Select(client => client.DisposeAsync().AsTask()));
        await Cluster.DisposeAsync();
        _keys.ForEach(key => key.Dispose());
        _limit.Dispose();
    }

    /// <summary>Connects with a new key, or again with the key and the data of another client.</summary>
    protected BftClient Connect(BftClient? again = null)
    {
        _keys.Add(new Ed25519Signer(RandomNumberGenerator.GetBytes(Ed25519Signer.SeedLength)));
        PublicKey key = _keys[^1].PublicKey;
        _clients.Add(BftClient.Connect(again?.Options ?? new BftClientOptions
        {
            Cluster = ClusterFile.Load(Cluster.ClusterFilePath),
            Identity = _keys[^1],
            DataDirectory = Path.Combine(Path.GetDirectoryName(Cluster.ClusterFilePath)!, $"data-{_keys.Count}"),
            OnNotice = notice => Notices.Enqueue((key, notice)),
        }));
        return _clients[^1];
    }

    protected static DirectoryClient EntryOf(BftClient client, string name) =>
        DirectoryClient.Sign(name, client.Options.Identity!, client.Cluster.Committee.Cluster);

    protected async Task<BftClient> AddAsync(string name)
    {
        BftClient client = Connect();
        await (name.EndsWith("@acme", StringComparison.Ordinal) ? Acme : Globex)
            .Directory.ChangeAsync(edit => edit.AddClient(EntryOf(client, name)), Token);
        return client;
    }

    protected Task<DirectoryResult> ChangeAsync(Action<DirectoryEdit> change) => Acme.Directory.ChangeAsync(change, Token);

    protected Task<DirectoryResult> OpenAsync(string pattern) =>
        ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(pattern, ["*"], ["*"])));

    protected async Task PublishAsync(BftClient client, string topic, params string[] texts)
    {
        await using Publisher publisher = await client.OpenPublisherAsync(new Topic(topic), null, Token);
        foreach (string text in texts)
        {
            await publisher.PublishAsync(new Message(Encoding.UTF8.GetBytes(text)), Token);
        }
    }

    protected async Task<string[]> ReadAsync(BftClient client, string topic, SubscriptionOptions? options = null)
    {
        List<string> texts = [];
        await using Subscription subscription =
            await client.SubscribeAsync(new Topic(topic), options ?? new() { UntilEnd = true }, Token);
        await foreach (Delivery delivery in subscription.WithCancellation(Token))
        {
            texts.Add(Encoding.UTF8.GetString(delivery.Message.Payload.Span));
            await subscription.CommitAsync(delivery, Token);
        }

        return [.. texts];
    }

    /// <summary>Restarts all witnesses, with an edited cluster.yaml if an edit is given.</summary>
    protected async Task RestartAsync(Func<string, string>? edit = null)
    {
        await Task.WhenAll(Enumerable.Range(0, 4).Select(Cluster.StopWitnessAsync));
        string text = await File.ReadAllTextAsync(Cluster.ClusterFilePath, Token);
        await File.WriteAllTextAsync(Cluster.ClusterFilePath, edit?.Invoke(text) ?? text, Token);
        await Task.WhenAll(Enumerable.Range(0, 4).Select(witness => Cluster.StartWitnessAsync(witness, Token)));
    }

    protected async Task UntilAsync(Func<Task<bool>> isMet)
    {
        while (!await isMet())
        {
            await Task.Delay(50, Token);
        }
    }

    protected IEnumerable<T> NoticesOf<T>(BftClient client) =>
        Notices.Where(one => one.Client == client.Identity).Select(one => one.Notice).OfType<T>();

    protected Task PublishRawAsync(BftClient client, string organisation, params DirectoryEntry[] entries)
    {
        ulong version = (ulong)DateTimeOffset.UtcNow.AddSeconds(1).ToUnixTimeMilliseconds();
        return PublishRawAsync(
            client, new DirectoryChange(organisation, 0, [.. entries.Select(entry => new DirectoryRecord(entry, version))]));
    }

    /// <summary>Closes a topic of acme without purging it, and waits until n − f witnesses have applied that.</summary>
    protected async Task CloseAsync(string topic, ulong counter)
    {
        await PublishRawAsync(Acme, new DirectoryChange("acme", 0, [new(new TopicClosing(topic), counter)]));
        await UntilAsync(async () => (await Acme.Directory.RefreshAsync(Token)).Directory.ClosedUpTo(topic) >= counter);
        await ChangeAsync(_ => { });
    }

    private protected async Task PublishRawAsync(BftClient client, DirectoryChange change)
    {
        await using Publisher publisher = await client.OpenPublisherAsync(ClusterDirectory.Topic, null, Token);
        await publisher.PublishAsync(
            new Message(change.Sign(client.Cluster.Committee.Cluster, client.Committees.Current.Session.Signer)), Token);
    }
}
