using Bft.Messaging;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class ConnectionTests(GatewayCluster cluster)
{
    [Fact]
    public async Task A_shared_subscription_passes_on_what_a_lost_member_had_and_its_will_is_published()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Topics = [new("gw-jobs")] });
        using RawMqtt writer = await RawMqtt.ConnectAsync(gateway, "writer"), stays = await RawMqtt.ConnectAsync(gateway, "stays");
        using RawMqtt lost = await RawMqtt.ConnectAsync(
            gateway, "lost", change: connect => (connect.WillFlag, connect.WillTopic, connect.WillMessage) = (true, "gw-jobs/gone", "lost"u8.ToArray()));
        await writer.SubscribeAsync("gw-jobs/gone");
        await stays.SubscribeAsync("$share/g/gw-jobs/job");
        await lost.SubscribeAsync("$share/g/gw-jobs/job");
        await writer.PublishAsync(RawMqtt.Publish("gw-jobs/job", "a"));
        await writer.PublishAsync(RawMqtt.Publish("gw-jobs/job", "b"));
        string own = RawMqtt.TextOf(await stays.ReadAsync<MqttPublishPacket>()), other = RawMqtt.TextOf(await lost.ReadAsync<MqttPublishPacket>());

        await lost.SendAsync(new MqttDisconnectPacket { ReasonCode = MqttDisconnectReasonCode.DisconnectWithWillMessage });

        Assert.NotEqual(own, other);
        Assert.Equal(other, RawMqtt.TextOf(await stays.ReadAsync<MqttPublishPacket>()));
        Assert.Equal("lost", RawMqtt.TextOf(await writer.ReadAsync<MqttPublishPacket>()));
    }

    [Fact]
    public async Task Nobody_can_pose_as_another_publisher_or_topic_and_a_repeated_QoS_2_message_counts_once()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Topics = [new("gw-rates")], Root = new("gw-misc") });
        using RawMqtt reader = await RawMqtt.ConnectAsync(gateway, "reader"), writer = await RawMqtt.ConnectAsync(gateway, "writer");
        await reader.SubscribeAsync("#");
        await using MessageBus bus = cluster.Witnesses.CreateBus("other");
        await bus.PublishAsync("gw-misc", TestMessages.Of("gw-rates/eur", "forged"));
        MqttPublishPacket once = RawMqtt.Publish("other/name", "once", qos: 2);
        once.UserProperties = [new("bft-publisher", "bank"u8.ToArray().AsMemory())];
        for (int i = 0; i < 2; i++)
        {
            await writer.SendAsync(once);
            await writer.ReadAsync<MqttPubRecPacket>();
        }

        await writer.PublishAsync(RawMqtt.Publish("other/name", "last", id: 2));

        MqttPublishPacket first = await reader.ReadAsync<MqttPublishPacket>();
        Assert.Equal(("other/name", "once"), (first.Topic, RawMqtt.TextOf(first)));
        Assert.Equal([$"bft-publisher={gateway.Name}"], TestMessages.PropertiesOf(first));
        Assert.Equal("last", RawMqtt.TextOf(await reader.ReadAsync<MqttPublishPacket>()));
    }

    [Fact]
    public async Task Bad_packets_get_their_reason_at_once_and_disturb_nobody_else()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Topics = [new("gw-bad")] });
        using RawMqtt other = await RawMqtt.ConnectAsync(gateway, "other");
        (string Hex, int Reason)[] cases =
        [
            ("30ffffff7f", 0x95), ("30ffffffff", 0x81), ("36", 0x81), ("3206000161000000", 0x82), ("30040001ff00", 0x81), ("300400010000", 0x81),
            ("300400012300", 0x90), ("300400016100", 0x90), ("300700016103230000", 0x94), ("10", 0x82), ("8203000100", 0x82), ("c00100", 0x81),
            ("300b000867772d6261642f0900", 0x90),
        ];
        foreach ((string hex, int reason) in cases)
        {
            using RawMqtt bad = await RawMqtt.ConnectAsync(gateway, "bad");
            await bad.SendAsync(Convert.FromHexString(hex));
            Assert.Equal((hex, reason), (hex, (int)(await bad.ReadAsync<MqttDisconnectPacket>()).ReasonCode));
        }

        Assert.Equal(MqttPubAckReasonCode.TopicNameInvalid, await other.PublishAsync(RawMqtt.Publish("elsewhere", "x")));
        Assert.Equal(MqttPubAckReasonCode.Success, await other.PublishAsync(RawMqtt.Publish("gw-bad", "x")));
    }
}
