using System.Text;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway.Tests.Differential;

/// <summary>What a client has received.</summary>
internal sealed record Received(string Name, string Text, int Qos, bool IsRetained, uint[] Ids, string Rest);

/// <summary>One client of a script. It reads and acknowledges only while it waits for an answer.</summary>
internal sealed class ScriptClient(IMqttServer server, string id, bool isV5, bool isDurable) : IDisposable
{
    private ushort _lastId;

    public RawMqtt? Connection { get; private set; }

    public bool IsPaused { get; set; }

    public bool IsReading => Connection is not null && !IsPaused;

    public Post? Will { get; private set; }

    /// <summary>Whether the present session outlives its connection.</summary>
    public bool IsKept { get; private set; }

    public List<Received> Messages { get; } = [];

    public async Task<string> ConnectAsync(Connect step)
    {
        using RawMqtt? old = Connection;
        (IsPaused, Will, IsKept) = (false, step.Will, isV5 ? isDurable : !step.IsClean);
        Connection = await RawMqtt.ConnectAsync(server, id, isDurable, Fill, isV5);
        return $"connected {Connection.Answer.ReasonCode} {Connection.Answer.ReturnCode}, session {Connection.Answer.IsSessionPresent}";

        void Fill(MqttConnectPacket connect)
        {
            (connect.CleanSession, connect.ReceiveMaximum, connect.WillFlag) = (step.IsClean, step.Window, Will is not null);
            (connect.WillTopic, connect.WillMessage) = (Will?.Name, Encoding.UTF8.GetBytes(Will?.Text ?? ""));
            (connect.WillQoS, connect.WillRetain) = ((MqttQualityOfServiceLevel)(Will?.Qos ?? 0), Will?.IsRetained ?? false);
        }
    }

    /// <summary>Returns when the server has closed its side too.</summary>
    public async Task CloseAsync(bool isPolite)
    {
        await (isPolite ? Connection!.SendAsync(new MqttDisconnectPacket()) : Task.CompletedTask);
        Connection!.EndOutput();
        await Connection.WhenClosedAsync();
        Dispose();
    }

    public async Task SendAsync(Post[] posts)
    {
        foreach (Post post in posts)
        {
            await Connection!.SendAsync(PacketOf(post));
        }
    }

    /// <summary>Returns when all exchanges are complete, because Mosquitto passes a message at QoS 2 on when it is released.</summary>
    public async Task PublishAsync(Post[] posts)
    {
        foreach (Post[] part in posts.Chunk(10))
        {
            await SendAsync(part);
            for (int open = part.Count(post => post.Qos > 0); open > 0;)
            {
                MqttPacket answer = await ReadAnswerAsync();
                open -= answer is MqttPubAckPacket or MqttPubCompPacket ? 1 : 0;
                await (answer is MqttPubRecPacket rec ? Connection!.SendAsync(new MqttPubRelPacket { PacketIdentifier = rec.PacketIdentifier })
                    : Task.CompletedTask);
            }
        }
    }

    public async Task<string> SubscribeAsync(Subscribe step)
    {
        MqttTopicFilter filter = new()
        {
            Topic = step.Filter,
            QualityOfServiceLevel = (MqttQualityOfServiceLevel)step.Qos,
            NoLocal = step.NoLocal,
            RetainAsPublished = step.KeepsFlag,
            RetainHandling = (MqttRetainHandling)step.RetainHandling,
        };
        await Connection!.SendAsync(new MqttSubscribePacket { PacketIdentifier = ++_lastId, SubscriptionIdentifier = step.Id, TopicFilters = [filter] });
        return $"subscribed {Assert.IsType<MqttSubAckPacket>(await ReadAnswerAsync()).ReasonCodes.Single()}";
    }

    public async Task<string> UnsubscribeAsync(string filter)
    {
        await Connection!.SendAsync(new MqttUnsubscribePacket { PacketIdentifier = ++_lastId, TopicFilters = [filter] });
        return $"unsubscribed {Assert.IsType<MqttUnsubAckPacket>(await ReadAnswerAsync()).ReasonCodes?.SingleOrDefault()}";
    }

    /// <summary>Reads until two pings in a row have brought no message.</summary>
    public async Task DrainAsync()
    {
        for (int quiet = 0, before; quiet < 2; quiet = Messages.Count == before ? quiet + 1 : 0)
        {
            before = Messages.Count;
            await Connection!.SendAsync(MqttPingReqPacket.Instance);
            Assert.IsType<MqttPingRespPacket>(await ReadAnswerAsync());
        }
    }

    public void Dispose()
    {
        Connection?.Dispose();
        (Connection, IsPaused, Will) = (null, false, null);
    }

    private MqttPublishPacket PacketOf(Post post)
    {
        MqttPublishPacket packet = RawMqtt.Publish(post.Name, post.Text + new string(' ', post.Padding), post.Qos == 0 ? 0 : ++_lastId, post.Qos);
        packet.Retain = post.IsRetained;
        if (post.HasProperties && isV5)
        {
            (packet.ContentType, packet.ResponseTopic, packet.CorrelationData) = ("text/plain", "answers/é", [0, 255]);
            packet.UserProperties =
                [TestMessages.Property("b", post.Text), TestMessages.Property("a", ""), TestMessages.Property("b", "€")];
        }

        return packet;
    }

    private async Task<MqttPacket> ReadAnswerAsync()
    {
        while (true)
        {
            MqttPacket packet = await Connection!.ReadAnyAsync();
            if (packet is MqttPubRelPacket release)
            {
                await Connection.SendAsync(new MqttPubCompPacket { PacketIdentifier = release.PacketIdentifier });
            }
            else if (packet is MqttPublishPacket message)
            {
                await TakeAsync(message);
            }
            else
            {
                return packet;
            }
        }
    }

    private Task TakeAsync(MqttPublishPacket message)
    {
        string rest = $"{message.Payload.Length} {message.ContentType} {message.ResponseTopic} "
            + $"{Convert.ToHexString(message.CorrelationData ?? [])} {string.Join(',', TestMessages.PropertiesOf(message))}";
        int qos = (int)message.QualityOfServiceLevel;
        Messages.Add(new(message.Topic, RawMqtt.TextOf(message).TrimEnd(), qos, message.Retain, [.. message.SubscriptionIdentifiers ?? []], rest));
        return qos == 0 ? Task.CompletedTask
            : qos == 1 ? Connection!.AckAsync(message)
            : Connection!.SendAsync(new MqttPubRecPacket { PacketIdentifier = message.PacketIdentifier });
    }
}
