using System.Text;
using Bft.Protocol.Bodies;
using MQTTnet.Packets;

namespace Bft.Gateway.Tests;

internal static class TestMessages
{
    /// <summary>Makes a message whose headers are written as "name=value".</summary>
    public static Message Of(string subject, string text, params string[] headers) => new(Encoding.UTF8.GetBytes(text))
    {
        Subject = subject,
        Headers = [.. headers.Select(pair => pair.Split('=')).Select(pair => new MessageHeader(pair[0], Encoding.UTF8.GetBytes(pair[1])))],
    };

    public static Action<MqttConnectPacket> Will(string name, string text) => connect =>
    {
        (connect.WillFlag, connect.WillTopic, connect.WillMessage) = (true, name, Encoding.UTF8.GetBytes(text));
        (connect.WillRetain, connect.WillQoS) = (true, MQTTnet.Protocol.MqttQualityOfServiceLevel.AtLeastOnce);
    };

    public static Action<MqttConnectPacket> Login(string name, string password) =>
        connect => (connect.Username, connect.Password) = (name, Encoding.UTF8.GetBytes(password));

    /// <summary>Reads and acknowledges so many messages, and returns their texts.</summary>
    public static async Task<List<string>> TakeAsync(this RawMqtt client, int count)
    {
        List<string> texts = [];
        while (texts.Count < count)
        {
            MqttPublishPacket message = await client.ReadAsync<MqttPublishPacket>();
            texts.Add(RawMqtt.TextOf(message));
            await (message.PacketIdentifier == 0 ? Task.CompletedTask : client.AckAsync(message));
        }

        return texts;
    }

    public static MqttUserProperty Property(string name, string value) => new(name, Encoding.UTF8.GetBytes(value).AsMemory());

    public static string[] PropertiesOf(MqttPublishPacket packet) =>
        [.. (packet.UserProperties ?? []).Select(one => $"{one.Name}={Encoding.UTF8.GetString(one.ValueBuffer.Span)}")];

    public static async Task<string> ReadTextAsync(this RawMqtt client) => RawMqtt.TextOf(await client.ReadAsync<MqttPublishPacket>());

    /// <summary>When this returns, the gateway has handled the client's earlier acknowledgements, and had nothing to send.</summary>
    public static async Task PingAsync(this RawMqtt client)
    {
        await client.SendAsync(MqttPingReqPacket.Instance);
        await client.ReadAsync<MqttPingRespPacket>();
    }
}
