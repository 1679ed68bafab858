using MQTTnet.Packets;

namespace Bft.Gateway.Tests;

/// <summary>A refused message in MQTT 3.1.1, which has no way to say so.</summary>
[Collection(GatewayClusterCollection.Name)]
public sealed class RefusalTests(GatewayCluster cluster)
{
    [Fact]
    public async Task The_messages_before_a_refused_one_are_acknowledged_before_the_connection_ends()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt client = await RawMqtt.ConnectAsync(gateway, "client", isV5: false);
        await client.PublishAsync(gateway.Packet("a", "opens the topic"));

        await client.SendAsync(Burst(gateway));

        Assert.Equal(1, (await client.ReadAsync<MqttPubAckPacket>()).PacketIdentifier);
        await Assert.ThrowsAnyAsync<IOException>(client.ReadAnyAsync);
        await gateway.LogsAsync("has an empty subject");
    }

    [Fact]
    public async Task A_bridge_gets_past_a_refused_message_which_is_not_acknowledged()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt reader = await gateway.ConnectAsync("reader");
        await reader.SubscribeAsync("#");
        using RawMqtt bridge = await RawMqtt.ConnectAsync(gateway, "bridge", change: connect => connect.TryPrivate = true, isV5: false);

        await bridge.SendAsync(Burst(gateway));

        Assert.Equal(["before", "after"], await reader.TakeAsync(2));
        Assert.Equal(1, (await bridge.ReadAsync<MqttPubAckPacket>()).PacketIdentifier);
        Assert.Equal(3, (await bridge.ReadAsync<MqttPubAckPacket>()).PacketIdentifier);
        await bridge.PingAsync();
        await gateway.LogsAsync("Refused a message of the bridge");
    }

    private static MqttPacket[] Burst(LocalGateway gateway) =>
    [
        RawMqtt.Publish($"{gateway.Name}/a", "before", id: 1),
        RawMqtt.Publish($"{gateway.Name}/", "refused", id: 2),
        RawMqtt.Publish($"{gateway.Name}/a", "after", id: 3),
    ];
}
