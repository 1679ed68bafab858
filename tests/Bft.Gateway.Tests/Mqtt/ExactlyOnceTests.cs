using MQTTnet.Packets;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class ExactlyOnceTests(GatewayCluster cluster)
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task G10_after_a_crash_a_packet_is_a_repeat_unless_its_identifier_was_released(bool isReleased)
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt till = await gateway.ConnectAsync("till", isDurable: true);
        Dictionary<string, byte[]> atCrash = (await gateway.SavedAsync()).Restore();
        MqttPublishPacket payment = RawMqtt.Publish(gateway.Name, "charge", id: 7, qos: 2);
        await till.SendAsync(payment);
        await till.ReadAsync<MqttPubRecPacket>();
        if (isReleased)
        {
            // The feed's position stays before the message, so the next run reads its mark.
            await till.SendAsync(new MqttPubRelPacket { PacketIdentifier = 7 });
            await till.ReadAsync<MqttPubCompPacket>();
            atCrash["\0session/till"] = (await gateway.SavedAsync()).Restore()["\0session/till"];
        }

        await gateway.StopAsync();
        await gateway.RollBackAsync(atCrash);
        await gateway.StartAsync();
        using RawMqtt reader = await gateway.ConnectAsync("reader"), back = await gateway.ConnectAsync("till", isDurable: true);
        await reader.SubscribeAsync("#");
        payment.Dup = true;
        await back.SendAsync(payment);
        await back.ReadAsync<MqttPubRecPacket>();
        await back.PublishAsync(RawMqtt.Publish(gateway.Name, "next"));

        Assert.Equal(isReleased ? "charge" : "next", await reader.ReadTextAsync());
    }
}
