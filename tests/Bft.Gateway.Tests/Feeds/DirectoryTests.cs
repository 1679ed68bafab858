using System.Net;
using System.Security.Cryptography;
using System.Text;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Storage;
using MQTTnet.Packets;
using MQTTnet.Protocol;
using static Bft.Gateway.Tests.TestMessages;

namespace Bft.Gateway.Tests;

/// <summary>The gateway's key is the directory's client gate@acme.</summary>
public sealed class DirectoryTests : IAsyncLifetime
{
    private const string Site = "acme/site";

    private BftTestCluster _cluster = null!;
    private BftClient _admin = null!;

    public async ValueTask InitializeAsync()
    {
        _cluster = await BftTestCluster.StartAsync(new() { Clients = ["other"], Organisations = ["acme", "globex"] });
        _admin = _cluster.Connect("admin@acme");
        await ChangeAsync(edit => edit.AddClient(NewKey("gate")));
    }

    public async ValueTask DisposeAsync() => await _cluster.DisposeAsync();

    [Theory]
    [InlineData(Site)]
    [InlineData("acme/*")]
    [Trait("Category", "CI")]
    public async Task Rights_come_and_go_without_a_restart_and_a_rotated_key_keeps_the_state(string served)
    {
        await using LocalGateway gateway = await StartAsync(served);
        Assert.Equal(HttpStatusCode.Forbidden, await gateway.PostAsync($"/topics/{Site}"));
        await AllowAsync(Site);
        using (RawMqtt first = await gateway.ConnectAsync("reader", isDurable: true))
        {
            Assert.Equal(MqttSubscribeReasonCode.GrantedQoS1, await first.SubscribeAsync($"{Site}/#"));
        }

        Assert.Equal(HttpStatusCode.OK, await gateway.PostAsync($"/topics/{Site}?retain", "one"));
        await gateway.StopAsync();
        await AllowAsync(Site, "other");
        await ChangeAsync(edit => edit.RotateClient(NewKey("gate")));
        await gateway.StartAsync();
        await gateway.PublishAsOtherAsync(Site, Of("", "two"));
        Assert.Equal(HttpStatusCode.Forbidden, (await gateway.Http.GetAsync($"/topics/{Site}")).StatusCode);
        using RawMqtt reader = await gateway.ConnectAsync("reader", isDurable: true);
        Assert.Equal(["bft-publisher=gate@acme"], PropertiesOf(await reader.ReadAsync<MqttPublishPacket>()));

        await AllowAsync(Site);
        Assert.Equal(["two"], await reader.TakeAsync(1));
        using StreamReader events = new(await gateway.Http.GetStreamAsync($"/topics/{Site}"));
        await AllowAsync(Site, "other");
        await events.ReadToEndAsync().WaitAsync(TimeSpan.FromMinutes(1));
        await AllowAsync(Site);
        await gateway.PublishAsOtherAsync(Site, Of("", "three"));
        Assert.Equal(["three"], await reader.TakeAsync(1));
        Assert.DoesNotContain("Restart the gateway", gateway.Log, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Site, false)]
    [InlineData(Site, true)]
    [InlineData("acme/*", false)]
    [InlineData("acme/*", true)]
    [Trait("Category", "CI")]
    public async Task A_purge_takes_retained_and_waiting_messages_once_and_sessions_go_on(string served, bool isDown)
    {
        await AllowAsync(Site);
        await using LocalGateway gateway = await StartAsync(served, new() { QueuedBytes = 64 * 1024 });
        using (RawMqtt away = await gateway.ConnectAsync("away", isDurable: true))
        {
            await away.SubscribeAsync("#");
        }

        for (int i = 0; i < 5; i++)
        {
            await gateway.PostAsync($"/topics/{Site}?retain&subject=old", new string('x', 5000));
        }

        await gateway.StopAsync();
        Assert.Contains("backlog", await gateway.SavedKindsAsync());
        await (isDown ? Task.CompletedTask : gateway.StartAsync());
        await ChangeAsync(edit => edit.PurgeTopic(Site));
        await gateway.PublishAsOtherAsync(Site, Of("new", "new", "mqtt-retain=1"));
        await (isDown ? gateway.StartAsync() : Task.CompletedTask);
        await gateway.LogsAsync("was purged");

        foreach (string id in (string[])["late", "away"])
        {
            using RawMqtt reader = await gateway.ConnectAsync(id, isDurable: true);
            await (reader.Answer.IsSessionPresent ? Task.CompletedTask : reader.SubscribeAsync("#"));
            Assert.Equal(id == "away", reader.Answer.IsSessionPresent);
            Assert.Equal(["new"], await reader.TakeAsync(1));
            await reader.PingAsync();
            await gateway.RestartAsync();
        }

        Assert.Equal(2, gateway.Log.Split("was purged").Length);
    }

    [Fact]
    public async Task An_event_stream_hears_of_a_purge_and_an_older_id_resumes_after_it()
    {
        await AllowAsync(Site);
        await using LocalGateway gateway = await StartAsync("acme/*");
        await gateway.PostAsync($"/topics/{Site}", "old");
        using StreamReader events = new(await gateway.Http.GetStreamAsync($"/topics/{Site}"));
        string id = (await LineAsync(events, "id: 0~"))[4..];

        await ChangeAsync(edit => edit.PurgeTopic(Site));
        await LineAsync(events, "data: {\"event\":\"purged");
        await gateway.PostAsync($"/topics/{Site}", "new");

        using StreamReader resumed = new(await gateway.Http.GetStreamAsync($"/topics/{Site}?lastEventId={id}"));
        using StreamReader fresh = new(await gateway.Http.GetStreamAsync($"/topics/{Site}"));
        foreach (StreamReader stream in (StreamReader[])[events, resumed, fresh])
        {
            Assert.Contains("\"new\"", await LineAsync(stream, "data: "), StringComparison.Ordinal);
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Topics_that_come_and_go_use_up_no_limit_and_leave_no_state()
    {
        await using LocalGateway gateway = await StartAsync("acme/*", new() { Topics = 1, Cursors = 1 });
        for (int i = 0; i < 6; i++)
        {
            (string topic, bool isDown) = ($"acme/t{i % 4}", i == 2);
            await AllowAsync(topic);
            using (RawMqtt writer = await gateway.ConnectAsync("writer"))
            {
                Assert.Equal(MqttPubAckReasonCode.Success, await writer.PublishAsync(RawMqtt.Publish(topic, $"text{i}")));
            }

            Assert.Equal(HttpStatusCode.OK, await gateway.PostAsync($"/topics/{topic}?retain", "kept"));
            using StreamReader events = new(await gateway.Http.GetStreamAsync($"/topics/{topic}?cursor=c{i}"));
            Assert.Contains($"text{i}", await LineAsync(events, "data: "), StringComparison.Ordinal);
            await (isDown ? gateway.StopAsync() : Task.CompletedTask);
            await ChangeAsync(edit => edit.RemoveTopic(topic));
            await (isDown ? gateway.StartAsync() : Task.CompletedTask);
        }

        await gateway.LogsAsync("was purged", 6);
        // The removal follows the purge, and the gateway reads it before it refuses.
        Assert.NotEqual(HttpStatusCode.OK, await gateway.PostAsync("/topics/acme/t1", "late"));
        await gateway.StopAsync();
        Assert.Equal(["served"], await gateway.SavedKindsAsync());
    }

    [Fact]
    public async Task Mail_and_queues_take_short_names_and_a_users_lists_are_about_full_ones()
    {
        PasswordHash hash = PasswordHash.Of("secret"u8, PasswordHash.IterationsMin);
        UserFile users = UserFile.Parse($$"""
            users:
              - {name: short, password: '{{hash}}', publish: [inbox/ben], read: [{{Site}}, group/mill]}
              - {name: full, password: '{{hash}}', publish: [inbox/ben@acme], read: [{{Site}}, group/mill@acme, inbox/gate@acme]}
            """, "users.yaml");
        await using LocalGateway gateway = await StartAsync(Site, users: users);
        await AllowAsync(Site);
        await gateway.PublishAsOtherAsync(Site, Of("", "job"));
        await ChangeAsync(edit =>
        {
            edit.AddClient(NewKey("ben"));
            edit.SetGroup(new DirectoryGroup("mill", ["gate"]));
        });

        foreach ((string user,
            HttpStatusCode status) in new[] { ("short", HttpStatusCode.Forbidden), ("full", HttpStatusCode.OK) })
        {
            gateway.Http.DefaultRequestHeaders.Authorization =
                new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:secret")));
            Assert.Equal(status, await gateway.PostAsync("/mailboxes/ben"));
            Assert.Equal(status, await gateway.PostAsync("/mailboxes/ben@acme"));
            Assert.Equal(status, await gateway.PostAsync($"/queues/{Site}?group=mill&timeout=90s"));
        }

        await using MessageBus ben = MessageBus.Connect(_cluster.ClusterFilePath, KeyOf("ben"));
        await ben.SendAsync("gate", Of("", "old"));
        Assert.Contains("ben@acme", await gateway.Http.GetStringAsync("/inbox"), StringComparison.Ordinal);
        await ChangeAsync(edit => edit.PurgeTopic("inbox/gate@acme"));
        await gateway.Client.Directory.RefreshAsync();
        await ben.SendAsync("gate", Of("", "new"));
        Assert.Contains("\"new\"", await gateway.Http.GetStringAsync("/inbox"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_gateway_whose_key_is_removed_ends_its_event_streams_and_serves_nothing_from_memory()
    {
        await AllowAsync(Site);
        await using LocalGateway gateway = await StartAsync(Site);
        await gateway.PostAsync($"/topics/{Site}?retain", "kept");
        using StreamReader events = new(await gateway.Http.GetStreamAsync($"/topics/{Site}"));

        await ChangeAsync(edit => edit.RemoveClient("gate"));

        await events.ReadToEndAsync().WaitAsync(TimeSpan.FromMinutes(1));
        Assert.Equal(HttpStatusCode.Forbidden, (await gateway.Http.GetAsync($"/topics/{Site}")).StatusCode);
    }

    private static async Task<string> LineAsync(StreamReader events, string start)
    {
        using CancellationTokenSource limit = new(TimeSpan.FromMinutes(1));
        while (await events.ReadLineAsync(limit.Token) is { } line)
        {
            if (line.StartsWith(start, StringComparison.Ordinal))
            {
                return line;
            }
        }

        throw new EndOfStreamException();
    }

    private string KeyOf(string name) => Path.Combine(Path.GetDirectoryName(_cluster.ClusterFilePath)!, name, "identity.key");

    private DirectoryClient NewKey(string name)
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

    private Task<DirectoryResult> ChangeAsync(Action<DirectoryEdit> change) => _admin.Directory.ChangeAsync(change);

    private Task<DirectoryResult> AllowAsync(string topic, string reader = "*") =>
        ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(topic, ["*"], [reader])));

    private async Task<LocalGateway> StartAsync(string served, Limits? limits = null, UserFile? users = null)
    {
        LocalGateway gateway = new(_cluster, "gate", options =>
            options with { Topics = [new Topic(served)], Limits = limits ?? new(), Users = users })
        {
            KeyFile = KeyOf("gate"),
        };
        await gateway.StartAsync();
        return gateway;
    }
}
