using Bft.Protocol.Bodies;
using MQTTnet.Packets;
using static Bft.Gateway.Tests.TestMessages;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class WaitingMessageTests(GatewayCluster cluster)
{
    [Fact]
    public async Task An_offline_session_keeps_several_megabytes_in_the_gateway()
    {
        await using LocalGateway gateway = await StartWithOfflineSessionAsync();
        using RawMqtt live = await gateway.ConnectAsync("live");
        await live.SubscribeAsync("#");

        await gateway.PublishAsOtherAsync([.. Enumerable.Repeat(new Message(new byte[100_000]), 50)]);
        await live.TakeAsync(50);
        await gateway.StopAsync();

        Assert.Contains("delivery", await gateway.SavedKindsAsync());
        Assert.DoesNotContain("backlog", await gateway.SavedKindsAsync());
    }

    [Fact]
    public async Task A_message_that_expires_while_it_waits_is_logged_and_the_interval_0_means_no_expiry()
    {
        await using LocalGateway gateway = await StartWithOfflineSessionAsync();
        await gateway.PublishAsOtherAsync(Of("late", "expired", "bft-expires=1"));
        using RawMqtt writer = await gateway.ConnectAsync("writer");
        byte[] name = System.Text.Encoding.UTF8.GetBytes(gateway.Name);
        await writer.SendAsync([0x32, (byte)(name.Length + 11), 0, (byte)name.Length, .. name, 0, 1, 5, 2, 0, 0, 0, 0, (byte)'x']);
        await writer.ReadAsync<MQTTnet.Packets.MqttPubAckPacket>();

        using RawMqtt back = await gateway.ConnectAsync("away", isDurable: true);

        Assert.Equal("x", await back.ReadTextAsync());
        await gateway.LogsAsync($"A message of {gateway.Name}/late expired while it waited for session/away");
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task Expired_messages_give_up_their_room_while_the_session_is_offline()
    {
        await using LocalGateway gateway = await StartWithOfflineSessionAsync();
        using RawMqtt writer = await gateway.ConnectAsync("writer");
        MQTTnet.Packets.MqttPublishPacket brief = gateway.Packet("brief", "x");
        brief.MessageExpiryInterval = 1;

        await writer.PublishAsync(brief);

        await gateway.LogsAsync("expired while it waited");
        await gateway.StopAsync();
        Assert.DoesNotContain("delivery", await gateway.SavedKindsAsync());
    }

    [Fact]
    public async Task A_client_whose_maximum_packet_size_is_below_its_CONNACK_is_disconnected_with_a_log_line()
    {
        await using LocalGateway gateway = await cluster.StartAsync();

        await Assert.ThrowsAnyAsync<IOException>(() => gateway.ConnectAsync("", change: connect => connect.MaximumPacketSize = 20));

        await gateway.LogsAsync("maximum packet size");
    }

    [Fact]
    public async Task A_value_that_is_retained_after_the_subscription_does_not_overtake_older_ones_after_a_restart()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Limits = new() { QueuedBytes = 1_000_000 } });
        using RawMqtt writer = await gateway.ConnectAsync("writer");
        for (int i = 0; i < 40; i++)
        {
            await writer.PublishAsync(gateway.Packet($"a{i}", new string('x', 10_000), isRetained: true));
        }

        using (RawMqtt reader = await gateway.ConnectAsync("reader", isDurable: true, connect => connect.ReceiveMaximum = 5))
        {
            await reader.SubscribeAsync("#");
        }

        string[] values = ["1", "2", "3"];
        foreach (string value in values)
        {
            await writer.PublishAsync(gateway.Packet("z", value, isRetained: true));
        }

        await gateway.RestartAsync();

        using RawMqtt back = await gateway.ConnectAsync("reader", isDurable: true);
        Assert.Equal(values, (await back.TakeAsync(43))[40..]);
    }

    [Fact]
    public async Task A_backlog_keeps_the_QoS_that_its_filter_had_when_the_messages_came()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Limits = new() { QueuedBytes = 1024 } });
        using RawMqtt writer = await gateway.ConnectAsync("writer");
        using (RawMqtt reader = await gateway.ConnectAsync("reader", isDurable: true, connect => connect.ReceiveMaximum = 1))
        {
            await reader.SubscribeAsync("#");
            for (int i = 0; i < 5; i++)
            {
                await writer.PublishAsync(gateway.Packet("a", "before"));
            }

            await reader.ReadTextAsync();
            await reader.SendAsync(new MqttSubscribePacket { PacketIdentifier = 1, TopicFilters = [new() { Topic = "#" }] });
            await reader.ReadAsync<MqttSubAckPacket>();
        }

        await writer.PublishAsync(gateway.Packet("a", "after"));
        await gateway.RestartAsync();

        using RawMqtt back = await gateway.ConnectAsync("reader", isDurable: true);
        for (int i = 0; i < 6; i++)
        {
            MqttPublishPacket message = await back.ReadAsync<MqttPublishPacket>();
            Assert.Equal(i < 5 ? 1 : 0, (int)message.QualityOfServiceLevel);
            await (i < 5 ? back.AckAsync(message) : Task.CompletedTask);
        }
    }

    private async Task<LocalGateway> StartWithOfflineSessionAsync()
    {
        LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt away = await gateway.ConnectAsync("away", isDurable: true);
        await away.SubscribeAsync("#");
        await away.SendAsync(new MQTTnet.Packets.MqttDisconnectPacket());
        await away.WhenClosedAsync();
        return gateway;
    }
}
