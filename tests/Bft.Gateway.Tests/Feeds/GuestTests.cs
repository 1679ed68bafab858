using System.Net;
using Bft.Amqp.Tests.Support;
using Bft.Client;
using Bft.Configuration;
using Bft.Gateway.Amqp;
using Bft.Gateway.Tests.Amqp;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Microsoft.Extensions.Logging.Abstractions;
using MQTTnet.Packets;
using static Bft.Gateway.Tests.TestMessages;

namespace Bft.Gateway.Tests;

/// <summary>The organisation globex is a guest in all topics under acme.</summary>
public sealed class GuestCluster : IAsyncLifetime
{
    public BftTestCluster Witnesses { get; private set; } = null!;

    public BftClient Guest { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        Witnesses = await BftTestCluster.StartAsync(
            new() { Clients = ["gw1", "gw2", "gw3", "gw4"], Organisations = ["acme", "globex"] });
        await Witnesses.Connect("admin@acme").Directory.ChangeAsync(
            edit => edit.SetTopic(new DirectoryTopic("acme/*", ["*", "admin@globex"], ["*"])));
        Guest = Witnesses.Connect("admin@globex");
    }

    public async ValueTask DisposeAsync() => await Witnesses.DisposeAsync();
}

public sealed class GuestTests(GuestCluster cluster) : IClassFixture<GuestCluster>
{
    [Fact]
    public async Task A_full_pattern_leaves_another_its_share_of_the_topics()
    {
        await using LocalGateway gateway = await StartAsync(
            "gw1", options => options with { Topics = [new("acme/guest-*"), new("acme/own-*")], Limits = new() { Topics = 2 } });

        List<int> codes = [];
        foreach (string topic in (string[])["guest-1", "guest-2", "guest-3", "own-1", "own-2"])
        {
            codes.Add((int)await gateway.PostAsync($"/topics/acme/{topic}"));
        }

        Assert.Equal([200, 200, 429, 200, 429], codes);
    }

    [Fact]
    public async Task A_guests_retained_messages_leave_the_owner_room_for_a_larger_value()
    {
        await using LocalGateway gateway = await StartAsync(
            "gw2", options => options with { Topics = [new("acme/state")], Limits = new() { RetainedBytes = 20_000 } });
        await gateway.PostAsync("/topics/acme/state?subject=own&retain", "small");
        await PublishAsGuestAsync("acme/state", Enumerable.Range(0, 100).Select(i => Of($"{i}", "x", "mqtt-retain=1")));
        await gateway.LogsAsync("retained-bytes");

        Assert.Equal(HttpStatusCode.OK, await gateway.PostAsync("/topics/acme/state?subject=own&retain", new string('x', 5000)));

        Assert.Equal(5000, Assert.Single(await RetainedAsync(gateway, "acme/state", "own")).Length);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_retained_message_that_has_lost_does_not_lift_the_limit()
    {
        await using LocalGateway gateway = await StartAsync(
            "gw3", options => options with { Topics = [new("acme/lost")], Limits = new() { RetainedBytes = 20_000 } });
        await gateway.PostAsync("/topics/acme/lost?subject=0&retain", new string('x', 2000));
        Assert.Single(await RetainedAsync(gateway, "acme/lost", "0"));

        await PublishAsGuestAsync("acme/lost", Enumerable.Range(0, 100).Select(i => Of($"{i}", "x", "mqtt-retain=1")));

        await gateway.LogsAsync("retained-bytes");
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_full_virtual_host_blocks_no_other()
    {
        Topic own = new("acme/jobs"), open = new("acme/orders");
        await using LocalGateway gateway = await StartAsync("gw4", options => options.WithAmqp() with
        {
            Topics = [own, open],
            VirtualHosts = [new("/", open, false), new("own", own, false)],
            Limits = new() { IndexBytes = 64 << 10 },
        });
        using RawAmqp blocked = await gateway.OpenAmqpAsync();
        for (int i = 0; i < 10; i++)
        {
            await blocked.CallAsync(1, new Command("queue.declare", ("queue", $"q{i}")));
            await blocked.BindAsync($"q{i}", "amq.topic", "#");
        }

        await PublishAsGuestAsync(open.Name, Enumerable.Repeat(Of("order", "x"), 200));

        // A message in memory takes about 100 bytes in each queue, so 60 fill more than 80 % of the index.
        using CancellationTokenSource limit = new(TimeSpan.FromMinutes(1));
        Command count = new("queue.declare", ("queue", "q0"), ("passive", true));
        while ((await blocked.CallAsync(1, count)).Arguments.Number("message-count") < 60)
        {
            await Task.Delay(10, limit.Token);
        }

        await blocked.SendAsync(1, AmqpSteps.Publish("", "q0", "waits"));
        await gateway.LogsAsync("the queues are full (--limit index-bytes)");

        using RawAmqp owner = await RawAmqp.OpenAsync(gateway.AmqpPort, virtualHost: "own");
        await owner.CallAsync(1, new Command("channel.open"));
        await owner.DeclareAsync("jobs");
        await owner.ConsumeAsync("jobs");
        await owner.SendAsync(1, AmqpSteps.Publish("", "jobs", "job"));
        Assert.Equal("job", (await owner.NextAsync()).Text());
    }

    [Fact]
    public void A_virtual_host_has_its_part_of_the_saved_state_until_retention_is_near()
    {
        TopicStore changes = new(null, NullLogger.Instance);
        QueueBudget budget = new(new(), changes) { SavedBytesMax = 1000, GuaranteedPart = 0.125 };
        changes.Restore(new() { ["guest\0p"] = new byte[1000], ["own\0p"] = new byte[10] });
        HostRoom guest = new(budget, changes.BytesUnder("guest")), own = new(budget, changes.BytesUnder("own"));
        Assert.Equal((true, false), (guest.IsFull, own.IsNearlyFull));

        Assert.True(IsFullAfter("own\0p", 200));
        Assert.False(IsFullAfter("own\0p", 10));
        Assert.True(IsFullAfter("guest\0p", 1500));

        bool IsFullAfter(string key, int bytes)
        {
            changes.Put(key, new byte[bytes]);
            changes.Take();
            return own.IsFull;
        }
    }

    private static async Task<List<string>> RetainedAsync(LocalGateway gateway, string topic, string subject)
    {
        using RawMqtt reader = await gateway.ConnectAsync("reader");
        await reader.SubscribeAsync($"{topic}/{subject}");
        await gateway.PostAsync($"/topics/{topic}?subject={subject}", "end");
        List<string> retained = [];
        while (await reader.ReadAsync<MqttPublishPacket>() is { Retain: true } message)
        {
            retained.Add(RawMqtt.TextOf(message));
        }

        return retained;
    }

    private async Task PublishAsGuestAsync(string topic, IEnumerable<Message> messages)
    {
        await using Publisher publisher = await cluster.Guest.OpenPublisherAsync(new Topic(topic));
        await (await publisher.SendManyAsync(messages.ToArray())).Certified;
    }

    private async Task<LocalGateway> StartAsync(string name, Func<GatewayOptions, GatewayOptions> change)
    {
        LocalGateway gateway = new(cluster.Witnesses, name, change);
        await gateway.StartAsync();
        return gateway;
    }
}
