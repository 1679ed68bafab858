using System.Net;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway.Tests;

public sealed class StopWithoutQuorumTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_will_arrives_and_a_message_at_QoS_2_arrives_once()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw"], Groups = [] });
        await using LocalGateway gateway = new(witnesses, "gw", options => options with { Topics = [new("site-*")] });
        await gateway.StartAsync();
        using RawMqtt watcher = await gateway.ConnectAsync("watcher", isDurable: true);
        using RawMqtt writer = await gateway.ConnectAsync("writer", isDurable: true);
        using RawMqtt device = await gateway.ConnectAsync(
            "device", change: connect => (connect.WillFlag, connect.WillTopic, connect.WillMessage) = (true, "site-2", [.. "will"u8]));
        string[] topics = ["site-1", "site-2", "site-3"];
        await PublishInAllAsync(writer, "first");
        await watcher.SubscribeAsync("#");

        await Task.WhenAll(witnesses.StopWitnessAsync(0), witnesses.StopWitnessAsync(1));
        MqttPublishPacket once = RawMqtt.Publish("site-1", "once", id: 7, qos: 2);
        await writer.SendAsync(once);
        await writer.PingAsync();
        await gateway.StopAsync();
        await witnesses.StartWitnessAsync(0);
        await gateway.StartAsync();

        using RawMqtt again = await gateway.ConnectAsync("writer", isDurable: true);
        once.Dup = true;
        await again.SendAsync(once);
        await again.ReadAsync<MqttPubRecPacket>();

        using RawMqtt back = await gateway.ConnectAsync("watcher", isDurable: true);
        Assert.Equal(["once", "will"], (await back.TakeAsync(2)).Order(StringComparer.Ordinal));
        await PublishInAllAsync(again, "last");
        Assert.Equal(["last", "last", "last"], await back.TakeAsync(3));
        await gateway.StopAsync();
        Assert.DoesNotContain("will", await gateway.SavedKindsAsync());

        async Task PublishInAllAsync(RawMqtt client, string text)
        {
            foreach (string topic in topics)
            {
                await client.PublishAsync(RawMqtt.Publish(topic, text));
            }
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_burst_of_subscriptions_waits_only_once_for_a_message_that_is_not_certified()
    {
        const int Filters = 1000; // With a wait for each, the client would reach its deadline.
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw"], Groups = [] });
        await using LocalGateway gateway = new(witnesses, "gw", options => options);
        await gateway.StartAsync();
        using RawMqtt hub = await gateway.ConnectAsync("hub");
        await Task.WhenAll(witnesses.StopWitnessAsync(0), witnesses.StopWitnessAsync(1));

        await hub.SendAsync(RawMqtt.Publish("gw/status", "online", id: 0, qos: 0));
        for (int i = 0; i < Filters; i++)
        {
            Assert.Equal(MqttSubscribeReasonCode.GrantedQoS1, await hub.SubscribeAsync($"gw/{i}"));
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_will_that_waits_for_a_quorum_comes_before_the_status_of_a_device_with_a_new_identifier()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw"], Groups = ["workers"] });
        await using LocalGateway gateway = new(witnesses, "gw", options => options);
        await gateway.StartAsync();
        using RawMqtt watcher = await gateway.ConnectAsync("watcher");
        await watcher.SubscribeAsync("#");
        using RawMqtt first = await gateway.ConnectAsync("first", change: TestMessages.Will("gw/status", "off"));
        await Task.WhenAll(witnesses.StopWitnessAsync(0), witnesses.StopWitnessAsync(1));
        while (await gateway.PostAsync("/queues/gw?group=workers&timeout=1s") != HttpStatusCode.ServiceUnavailable)
        {
            await watcher.PingAsync(); // It fails at the client's deadline.
        }

        await first.SendAsync(gateway.Packet("status", "on", isRetained: true));
        first.EndOutput();
        await first.WhenClosedAsync();
        using RawMqtt second = await gateway.ConnectAsync("second");
        await second.SendAsync(gateway.Packet("status", "on again", isRetained: true));
        await second.PingAsync();
        await witnesses.StartWitnessAsync(0);

        Assert.Equal(["on", "off", "on again"], await watcher.TakeAsync(3));
        await watcher.SubscribeAsync("gw/status");
        Assert.Equal(["on again"], await watcher.TakeAsync(1));
    }
}
