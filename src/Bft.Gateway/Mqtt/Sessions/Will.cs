using System.Buffers;
using System.Text;
using System.Text.Json.Serialization;
using Bft.Protocol.Bodies;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway;

/// <summary>What is published when a connection ends without a DISCONNECT. It is saved in this form.</summary>
internal sealed record Will(
    long Number, string ClientId, string User, DateTimeOffset Since, uint DelaySeconds, string Name, byte[] Payload, int Qos, bool IsRetained,
    string? ContentType, string? ResponseTopic, byte[]? CorrelationData, uint ExpirySeconds, bool IsUtf8, MessageHeader[] Properties)
{
    public const string Header = "mqtt-will";

    public static readonly ValueKind<Will> Kind = new("will", MqttStateJson.Default.Will);

    /// <summary>Names it in its message, so that the next run does not publish it again.</summary>
    [JsonIgnore]
    public string Tag => FormattableString.Invariant($"{Since.UtcTicks:x}-{Number:x}");

    /// <summary>When it is published, or null while its connection lasts.</summary>
    public DateTimeOffset? DueAt { get; init; }

    /// <summary>Whether an earlier run of the gateway has left it.</summary>
    public bool IsLeftOver { get; init; }

    /// <summary>Keeps it from the filters with No Local of a session that outlives the connection.</summary>
    public byte[]? Origin { get; init; }

    /// <exception cref="MqttRefusal">The name is invalid.</exception>
    public static Will Of(MqttConnectPacket connect, long number, string clientId, User user, DateTimeOffset now) => new(
        number, clientId, user.Name, now, connect.WillDelayInterval,
        NameMap.IsName(connect.WillTopic) ? connect.WillTopic
            : throw new MqttRefusal(Reason.InvalidName, "The will's name is empty, or has a wildcard or a control character."),
        connect.WillMessage ?? [], (int)connect.WillQoS, connect.WillRetain, connect.WillContentType, connect.WillResponseTopic,
        connect.WillCorrelationData, connect.WillMessageExpiryInterval, connect.WillPayloadFormatIndicator == MqttPayloadFormatIndicator.CharacterData,
        [.. (connect.WillUserProperties ?? []).Select(property => new MessageHeader(property.Name, property.ValueBuffer))]);

    /// <summary>Makes the message. That happens when it is due, because its times count from then.</summary>
    /// <exception cref="MqttRefusal">The message cannot be published.</exception>
    public Publication? ToPublication(MessageMap messages, User user) => messages.ToPublication(
        new MqttPublishPacket
        {
            Topic = Name,
            Payload = new ReadOnlySequence<byte>(Payload),
            QualityOfServiceLevel = (MqttQualityOfServiceLevel)Qos,
            Retain = IsRetained,
            ContentType = ContentType,
            CorrelationData = CorrelationData,
            ResponseTopic = ResponseTopic,
            MessageExpiryInterval = ExpirySeconds,
            PayloadFormatIndicator = IsUtf8 ? MqttPayloadFormatIndicator.CharacterData : MqttPayloadFormatIndicator.Unspecified,
            UserProperties = [.. Properties.Select(property => new MqttUserProperty(property.Name, property.Value))],
        },
        user,
        Origin,
        new MessageHeader(Header, Encoding.ASCII.GetBytes(Tag)));
}
