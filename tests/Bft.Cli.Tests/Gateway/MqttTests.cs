using Bft.Cli.Tests.Support;
using Bft.Gateway.Tests;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Cli.Tests.Gateway;

[Collection(RunningClusterCollection.Name)]
public sealed class MqttTests(RunningCluster running)
{
    private readonly TestCluster _cluster = running.Cluster;

    [Fact]
    public async Task A_session_and_a_retained_message_survive_a_crash_and_a_backlog()
    {
        int backlog = TestRun.Size(10_000, 100_000);
        using TestGateway gateway = await new TestGateway(_cluster, "--topic", "gw-durable").StartAsync();
        using (RawMqtt first = await RawMqtt.ConnectAsync(gateway, "reader", isDurable: true))
        {
            MqttPublishPacket retained = RawMqtt.Publish("gw-durable/state", "kept");
            retained.Retain = true;
            await first.PublishAsync(retained);
            Assert.Equal(MqttSubscribeReasonCode.GrantedQoS1, await first.SubscribeAsync("gw-durable/n"));
        }

        await gateway.KillAsync();
        await gateway.ShellAsync($"seq {backlog} | $BFT publish gw-durable --subject n --lines - -q");
        await gateway.StartAsync();
        using RawMqtt second = await RawMqtt.ConnectAsync(gateway, "reader", isDurable: true);

        Assert.True(second.Answer.IsSessionPresent);
        for (int i = 1; i <= backlog; i++)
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
    [Trait("Category", "Long")]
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
}
