using System.Security.Cryptography;
using Bft.Amqp.Tests.Support;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Gateway.Tests.Amqp;
using Bft.Messaging;
using Bft.Storage;
using static Bft.Gateway.Tests.TestMessages;

namespace Bft.Gateway.Tests;

/// <summary>The topic keeps its messages only until the gateway is done with them.</summary>
[Trait("Category", "CI")]
public sealed class UndeliveredMessageTests : IAsyncLifetime
{
    private const string Jobs = "jobs";

    private static readonly SendOptions Encrypted = new() { EncryptTo = ["gate@acme"] };

    private BftTestCluster _cluster = null!;
    private MessageBus _sender = null!;
    private LocalGateway _gateway = null!;
    private Func<GatewayOptions, GatewayOptions> _change = options => options;

    private string KeyFolder => Path.Combine(_gateway.Client.DataDirectory!, "encryption-keys");

    public async ValueTask InitializeAsync()
    {
        _cluster = await BftTestCluster.StartAsync(new() { Clients = ["other"], Organisations = ["acme"] });
        string path = Path.Combine(Path.GetDirectoryName(_cluster.ClusterFilePath)!, "gate", "identity.key");
        byte[] seed = RandomNumberGenerator.GetBytes(Ed25519Signer.SeedLength);
        KeyFile.Create(path, seed);
        using Ed25519Signer key = new(seed);
        BftClient admin = _cluster.Connect("admin@acme");
        await admin.Directory.ChangeAsync(edit => edit.AddClient(DirectoryClient.Sign("gate@acme", key, admin.Cluster.Committee.Cluster)));
        await admin.Directory.ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Jobs, ["*"], ["*"])));
        await admin.Directory.ChangeAsync(edit => edit.KeepUntilDone(Jobs, ["gate"]));
        _gateway = new(_cluster, "gate", options => _change(options.WithAmqp(Jobs))) { KeyFile = path };
        await _gateway.StartAsync();
        await using MessageBus own = _gateway.Client.CreateBus();
        await own.PublishEncryptionKeyAsync();
        _sender = _cluster.CreateBus("other");
    }

    public async ValueTask DisposeAsync()
    {
        await _gateway.DisposeAsync();
        await _cluster.DisposeAsync();
    }

    [Fact]
    public async Task G11_a_queue_gets_a_message_that_was_too_large_or_did_not_open_once_that_is_mended()
    {
        byte[] large = RandomNumberGenerator.GetBytes(3_000_000);
        await DeclareAsync();
        await RestartAsync(hasKey: false, options => options with { Limits = new() { MessageBytes = 1_500_000 } });
        await _sender.PublishLargeAsync(Jobs, new MemoryStream(large), new SendOptions { Headers = Of("", "", "amqp-key=q").Headers });
        await _sender.PublishAsync(Jobs, Of("", "secret", "amqp-key=q"), Encrypted);
        await WhenLaterMessageIsDeletedAsync();
        await _gateway.RestartAsync();
        await WhenLaterMessageIsDeletedAsync();

        await RestartAsync(hasKey: true);

        using RawAmqp client = await _gateway.OpenAmqpAsync();
        await client.ConsumeAsync("q");
        Assert.Equal(large, (await client.NextAsync()).Body);
        Assert.Equal("secret", (await client.NextAsync()).Text());
        await WhenDeletedAsync(_sender.Client.Identity);
    }

    [Fact]
    public async Task G11_a_queued_message_waits_at_a_host_without_its_key()
    {
        await DeclareAsync();
        await _sender.PublishAsync(Jobs, Of("", "secret", "amqp-key=q"), Encrypted);
        await WhenLaterMessageIsDeletedAsync();
        await RestartAsync(hasKey: false);
        using RawAmqp client = await _gateway.OpenAmqpAsync();
        await client.ConsumeAsync("q");
        await _gateway.LogsAsync("lacks the key");

        Directory.Move($"{KeyFolder}.away", KeyFolder);

        Assert.Equal("secret", (await client.NextAsync()).Text());
    }

    [Fact]
    public async Task G11_a_durable_session_gets_a_message_that_did_not_open_and_a_later_session_does_not()
    {
        await SubscribeAsync("door");
        await RestartAsync(hasKey: false);
        await _sender.PublishAsync(Jobs, Of("command", "secret"), Encrypted);
        await WhenLaterMessageIsDeletedAsync();
        await SubscribeAsync("late");

        await RestartAsync(hasKey: true);

        using RawMqtt door = await _gateway.ConnectAsync("door", isDurable: true), late = await _gateway.ConnectAsync("late", isDurable: true);
        Assert.Equal(["secret"], await door.TakeAsync(1));
        await late.PingAsync();
        await WhenDeletedAsync(_sender.Client.Identity);
    }

    [Fact]
    public async Task G11_a_large_message_for_a_durable_session_is_kept_until_the_operator_gives_it_up()
    {
        await SubscribeAsync("door");
        await _sender.PublishLargeAsync(Jobs, new MemoryStream(new byte[1_500_000]), new SendOptions { Subject = "command" });
        await WhenLaterMessageIsDeletedAsync();

        await foreach (ReceivedMessage kept in _sender.ReadAsync(Jobs, new() { UntilEnd = true, Subjects = ["command"] }))
        {
            Assert.Null(kept.Error);
            await RestartAsync(hasKey: true, options => options with { DiscardsUndelivered = true });
            await WhenDeletedAsync(_sender.Client.Identity);
            return;
        }

        Assert.Fail("The message is deleted.");
    }

    [Fact]
    public async Task G11_a_message_above_the_packet_size_of_a_client_waits_for_a_connection_that_takes_it()
    {
        string big = new('x', 500);
        await SubscribeAsync("door");
        await _sender.PublishAsync(Jobs, Of("command", big));
        await _sender.PublishAsync(Jobs, Of("command", "small"));
        await WhenDeletedAsync(_sender.Client.Identity);
        using (RawMqtt narrow = await _gateway.ConnectAsync("door", isDurable: true, connect =>
        {
            connect.MaximumPacketSize = 300;
            connect.ReceiveMaximum = 1;
        }))
        {
            Assert.Equal(["small"], await narrow.TakeAsync(1));
            await _gateway.RestartAsync();
        }

        using RawMqtt wide = await _gateway.ConnectAsync("door", isDurable: true);
        Assert.Equal([big], await wide.TakeAsync(1));
    }

    private async Task DeclareAsync()
    {
        using RawAmqp client = await _gateway.OpenAmqpAsync();
        await client.DeclareAsync("q");
    }

    private async Task SubscribeAsync(string id)
    {
        using RawMqtt client = await _gateway.ConnectAsync(id, isDurable: true);
        await client.SubscribeAsync($"{Jobs}/command");
    }

    private async Task RestartAsync(bool hasKey, Func<GatewayOptions, GatewayOptions>? change = null)
    {
        string folder = KeyFolder;
        await _gateway.StopAsync();
        if (hasKey != Directory.Exists(folder))
        {
            Directory.Move(hasKey ? $"{folder}.away" : folder, hasKey ? folder : $"{folder}.away");
        }

        _change = change ?? (options => options);
        await _gateway.StartAsync();
    }

    /// <summary>Nobody wants the later message, so its deletion shows that the witnesses have acted on a new report.</summary>
    private async Task WhenLaterMessageIsDeletedAsync()
    {
        for (int round = 0; round < 2; round++)
        {
            await _gateway.PostAsync($"/topics/{Jobs}?subject=unwanted");
            await WhenDeletedAsync(_gateway.Client.Identity);
        }
    }

    private async Task WhenDeletedAsync(Bft.Crypto.PublicKey publisher)
    {
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(2));
        await _sender.Client.UntilDeletedAsync(stream => stream.Topic.Name == Jobs && stream.Publisher == publisher, deadline.Token);
    }
}
