using Bft.Cli.Tests.Support;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Cli.Tests.Gateway;

[Collection(RunningClusterCollection.Name)]
public sealed class MqttTests(RunningCluster running)
{
    private readonly TestCluster _cluster = running.Cluster;

    [Fact]
    public async Task A_session_and_a_retained_message_survive_a_crash_and_100000_messages()
    {
        using TestGateway gateway = await new TestGateway(_cluster, "--topic", "gw-durable").StartAsync();
        using (RawMqtt first = await RawMqtt.ConnectAsync(gateway, "reader", isDurable: true))
        {
            MqttPublishPacket retained = RawMqtt.Publish("gw-durable/state", "kept");
            retained.Retain = true;
            await first.PublishAsync(retained);
            Assert.Equal(MqttSubscribeReasonCode.GrantedQoS1, await first.SubscribeAsync("gw-durable/n"));
        }

        await gateway.KillAsync();
        await gateway.ShellAsync("seq 100000 | $BFT publish gw-durable --subject n --lines - -q");
        await gateway.StartAsync();
        using RawMqtt second = await RawMqtt.ConnectAsync(gateway, "reader", isDurable: true);

        Assert.True(second.Answer.IsSessionPresent);
        for (int i = 1; i <= 100_000; i++)
        {
            MqttPublishPacket message = await second.ReadAsync<MqttPublishPacket>();
            Assert.Equal($"{i}\n", RawMqtt.TextOf(message));
            await second.AckAsync(message);
        }

        await second.SubscribeAsync("gw-durable/state");
        MqttPublishPacket state = await second.ReadAsync<MqttPublishPacket>();
        Assert.Equal(("kept", true), (RawMqtt.TextOf(state), state.Retain));
    }

    [Fact]
    public async Task A_subscriber_that_falls_behind_the_recent_messages_misses_nothing()
    {
        using TestGateway gateway = await new TestGateway(_cluster, "--topic", "gw-slow").StartAsync();
        using RawMqtt slow = await RawMqtt.ConnectAsync(gateway, "slow", change: connect => connect.ReceiveMaximum = 50);
        await slow.SubscribeAsync("gw-slow/#");

        await gateway.ShellAsync("seq -f %05000.0f 12000 | $BFT publish gw-slow --lines - -q");

        for (int i = 1; i <= 12_000; i++)
        {
            MqttPublishPacket message = await slow.ReadAsync<MqttPublishPacket>();
            Assert.Equal($"{i}\n", RawMqtt.TextOf(message).TrimStart('0'));
            await slow.AckAsync(message);
        }
    }

    [Fact]
    public async Task A_shared_subscription_passes_on_what_a_lost_member_had_and_its_will_is_published()
    {
        using TestGateway gateway = await new TestGateway(_cluster, "--topic", "gw-jobs").StartAsync();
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
        using TestGateway gateway = await new TestGateway(_cluster, "--topic", "gw-rates", "--root", "gw-misc").StartAsync();
        using RawMqtt reader = await RawMqtt.ConnectAsync(gateway, "reader"), writer = await RawMqtt.ConnectAsync(gateway, "writer");
        await reader.SubscribeAsync("#");
        await _cluster.OkAsync("publish", "gw-misc", "forged", "--subject", "gw-rates/eur");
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
        Assert.Equal("client"u8.ToArray(), Assert.Single(first.UserProperties).ValueBuffer.ToArray());
        Assert.Equal("last", RawMqtt.TextOf(await reader.ReadAsync<MqttPublishPacket>()));
    }

    [Fact]
    public async Task Bad_packets_get_their_reason_at_once_and_disturb_nobody_else()
    {
        using TestGateway gateway = await new TestGateway(_cluster, "--topic", "gw-bad").StartAsync();
        using RawMqtt other = await RawMqtt.ConnectAsync(gateway, "other");
        (string Hex, int Reason)[] cases =
        [
            ("30ffffff7f", 0x95), ("30ffffffff", 0x81), ("36", 0x81), ("3206000161000000", 0x82), ("30040001ff00", 0x81), ("300400010000", 0x81),
            ("300400012300", 0x90), ("300400016100", 0x90), ("300700016103230000", 0x94), ("10", 0x82), ("8203000100", 0x82), ("c00100", 0x81),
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
