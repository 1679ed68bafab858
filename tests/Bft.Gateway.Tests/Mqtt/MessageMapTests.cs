using System.Text;
using Bft.Messaging;
using MQTTnet.Packets;
using MQTTnet.Protocol;
using static Bft.Gateway.Tests.TestMessages;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class MessageMapTests(GatewayCluster cluster)
{
    [Fact]
    public async Task Properties_travel_as_headers_and_come_back_and_reserved_names_are_refused()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt reader = await gateway.ConnectAsync("reader"), writer = await gateway.ConnectAsync("writer");
        await reader.SubscribeAsync($"{gateway.Name}/#");
        MqttPublishPacket sent = gateway.Packet("fx", "1.08");
        foreach (MqttUserProperty refused in new[] { Property("MQTT-retain", "1"), Property("bft-time", "1"), Property("bft-id", "") })
        {
            sent.UserProperties = [refused];
            Assert.Equal(MqttPubAckReasonCode.ImplementationSpecificError, await writer.PublishAsync(sent));
        }

        (sent.ContentType, sent.ResponseTopic, sent.CorrelationData) = ("text/plain", "answers", "7"u8.ToArray());
        (sent.PayloadFormatIndicator, sent.MessageExpiryInterval) = (MqttPayloadFormatIndicator.CharacterData, 3600);
        sent.UserProperties = [Property("a", "1"), Property("bft-id", "k"), Property("a", "2")];
        await writer.PublishAsync(sent);

        MqttPublishPacket got = await reader.ReadAsync<MqttPublishPacket>();
        Assert.Equal(
            (sent.Topic, sent.ContentType, sent.ResponseTopic, sent.PayloadFormatIndicator),
            (got.Topic, got.ContentType, got.ResponseTopic, got.PayloadFormatIndicator));
        Assert.Equal(sent.CorrelationData, got.CorrelationData);
        Assert.InRange(got.MessageExpiryInterval, 3000u, 3600u);
        Assert.Equal(["bft-id=k", "a=1", "a=2", $"bft-publisher={gateway.Name}"], PropertiesOf(got));

        await using MessageBus bus = cluster.Witnesses.CreateBus("other");
        ReceivedMessage stored = await bus.ReadAsync(gateway.Name).FirstAsync();
        Assert.Equal(("fx", "k"), (stored.Subject, stored.Envelope.Id));
        Assert.Equal(
            ["mqtt-utf8=1", "mqtt-response-topic=answers", "mqtt-correlation=7", "a=1", "a=2"],
            stored.Headers.Select(header => $"{header.Name}={Encoding.UTF8.GetString(header.Value.Span)}"));
    }

    [Fact]
    public async Task What_MQTT_cannot_carry_is_left_out_and_logged()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt reader = await gateway.ConnectAsync("reader", change: connect => connect.MaximumPacketSize = 200);
        await reader.SubscribeAsync($"{gateway.Name}/#");

        await gateway.PublishAsOtherAsync(
            Of("a", "part", "bft-transfer=1", "bft-part=0"),
            Of("a", "manifest", "bft-transfer=1"),
            Of("a\r", "no name"),
            Of("a", new string('x', 200)),
            Of("a", "last", "tab=\t", "mqtt-response-topic=#", "mqtt-qos=0", "kept=1", "bft-id=k"));

        MqttPublishPacket got = await reader.ReadAsync<MqttPublishPacket>();
        Assert.Equal(("last", null, MqttQualityOfServiceLevel.AtMostOnce), (RawMqtt.TextOf(got), got.ResponseTopic, got.QualityOfServiceLevel));
        Assert.Equal(["kept=1", "bft-id=k", "bft-publisher=other"], PropertiesOf(got));
        await gateway.StopAsync();
        Assert.Single(gateway.Log.Split('\n'), line => line.Contains("(TooLarge)", StringComparison.Ordinal));
        Assert.Contains("without its header 'tab'", gateway.Log, StringComparison.Ordinal);
        Assert.Contains("has a wildcard or a control character", gateway.Log, StringComparison.Ordinal);
        Assert.Contains("exceeds the maximum packet size", gateway.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_CloudEvent_from_HTTP_has_the_attributes_of_the_MQTT_binding()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt reader = await gateway.ConnectAsync("reader");
        await reader.SubscribeAsync($"{gateway.Name}/#");
        using HttpRequestMessage post = new(HttpMethod.Post, $"/topics/{gateway.Name}") { Content = new StringContent("{}") };
        string[] headers = ["ce-specversion=1.0", "ce-subject=Euro%20%E2%82%AC+", "ce-id=\"a\"", "ce-note=a%0Ab", "ce-bft-publisher=bank"];
        Array.ForEach(headers, header => post.Headers.Add(header.Split('=')[0], header.Split('=')[1]));

        (await gateway.Http.SendAsync(post)).EnsureSuccessStatusCode();

        Assert.Equal(
            ["specversion=1.0", "subject=Euro €+", "id=a", "note=a%0Ab", "ce-bft-publisher=bank", $"bft-publisher={gateway.Name}"],
            PropertiesOf(await reader.ReadAsync<MqttPublishPacket>()));
    }

    [Fact]
    public async Task A_message_that_is_encrypted_for_the_gateway_is_delivered_in_plain_and_another_is_not()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        await using MessageBus own = cluster.Witnesses.CreateBus(gateway.Name), other = cluster.Witnesses.CreateBus("other");
        await Task.WhenAll(own.PublishEncryptionKeyAsync(), other.PublishEncryptionKeyAsync());
        await gateway.RestartAsync();
        using RawMqtt reader = await gateway.ConnectAsync("reader");
        await reader.SubscribeAsync($"{gateway.Name}/#");

        await other.PublishAsync(gateway.Name, Of("a", "hidden"), new SendOptions { EncryptTo = ["other"] });
        await other.PublishAsync(gateway.Name, Of("a", "secret", "h=1"), new SendOptions { EncryptTo = [gateway.Name], MsgId = "k" });

        MqttPublishPacket got = await reader.ReadAsync<MqttPublishPacket>();
        Assert.Equal("secret", RawMqtt.TextOf(got));
        Assert.Equal(["bft-id=k", "h=1", "bft-publisher=other"], PropertiesOf(got));
        await LocalGateway.UntilAsync(() => gateway.Log.Contains("(NotARecipient)", StringComparison.Ordinal));
    }
}
