using System.Collections.Concurrent;
using System.Security.Cryptography;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Storage;

namespace Bft.Messaging.Tests;

/// <summary>
/// A cluster whose clients are all in the directory of acme. Every client may use the topics under acme/open.
/// </summary>
public abstract class DirectoryTest : ClusterTest
{
    protected const string Jobs = "acme/open/jobs";

    private readonly List<MessageBus> _buses = [];
    private BftClient _admin = null!;

    protected static TimeSpan Minute => TimeSpan.FromMinutes(1);

    protected static ConsumeOptions Mill => new() { Group = "mill" };

    protected ConcurrentQueue<ClientNotice> Notices { get; } = new();

    protected override TestClusterOptions Options => new() { Organisations = ["acme", "globex"] };

    public override async ValueTask InitializeAsync()
    {
        await base.InitializeAsync();
        _admin = Cluster.Connect("admin@acme");
        await ChangeAsync(edit =>
        {
            edit.AddClient(NewKey("ann"));
            edit.AddClient(NewKey("ben"));
            edit.SetTopic(new DirectoryTopic("acme/open/*", ["*"], ["*"]));
            edit.SetTopic(new DirectoryTopic("dead/consume@acme", ["*"], ["*"]));
            edit.SetGroup(new DirectoryGroup("mill", ["ann", "ben"]));
        });
    }

    public override async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_buses.ToArray().Select(StopAsync));
        await base.DisposeAsync();
    }

    protected string KeyOf(string name) => Path.Combine(Path.GetDirectoryName(Cluster.ClusterFilePath)!, name, "identity.key");

    /// <summary>Makes or replaces the key in a client's folder, as the command line does.</summary>
    protected DirectoryClient NewKey(string name)
    {
        if (File.Exists(KeyOf(name)))
        {
            File.Delete(KeyOf(name));
        }

        byte[] seed = RandomNumberGenerator.GetBytes(Ed25519Signer.SeedLength);
        KeyFile.Create(KeyOf(name), seed);
        using Ed25519Signer key = new(seed);
        return DirectoryClient.Sign($"{name}@acme", key, _admin.Cluster.Committee.Cluster);
    }

    /// <summary>Starts a client, by default without its saved copy of the directory.</summary>
    protected MessageBus Start(string name, bool keepsCopy = false)
    {
        Array.ForEach(keepsCopy ? [] : Directory.GetFiles(Path.GetDirectoryName(KeyOf(name))!, "directory-*.bft"), File.Delete);
        BftClientOptions options = BftClientOptions.FromFiles(Cluster.ClusterFilePath, KeyOf(name));
        _buses.Add(BftClient.Connect(options with { OnNotice = Notices.Enqueue }).CreateBus());
        return _buses[^1];
    }

    protected async Task StopAsync(MessageBus bus)
    {
        _buses.Remove(bus);
        await bus.DisposeAsync();
        await bus.Client.DisposeAsync();
    }

    protected Task ChangeAsync(Action<DirectoryEdit> change) => _admin.Directory.ChangeAsync(change, Limit);

    protected Task RotateAsync(string name) => ChangeAsync(edit => edit.RotateClient(NewKey(name)));

    protected Task PurgeAsync(string topic) => ChangeAsync(edit => edit.PurgeTopic(topic));

    protected Task<PublishedMessage> PublishAsync(
        MessageBus bus, string text, SendOptions? options = null, string topic = Jobs) =>
        bus.PublishAsync(topic, Text(text), options, Limit);

    protected async Task<Job> TakeAsync(Consumer consumer, string expected)
    {
        Job job = (await consumer.FetchAsync(1, Limit))[0];
        Assert.Equal(expected, job.GetText());
        return job;
    }

    protected async Task<List<string>> AckAllAsync(IAsyncEnumerable<ReceivedMessage> messages)
    {
        List<string> texts = [];
        await foreach (ReceivedMessage message in messages.WithCancellation(Limit))
        {
            texts.Add($"{message.SenderName}: {message.Error?.Kind.ToString() ?? message.GetText()}");
            await message.AckAsync(Limit);
        }

        return texts;
    }

    protected Task UntilAsync(Func<bool> isMet) => UntilAsync(() => Task.FromResult(isMet()));

    protected async Task UntilAsync(Func<Task<bool>> isMet)
    {
        while (!await isMet())
        {
            await Task.Delay(100, Limit);
        }
    }
}
