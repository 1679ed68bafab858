using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Microsoft.Net.Http.Headers;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway;

/// <summary>Turns MQTT messages into Bft's and back. Properties travel as headers.</summary>
internal sealed class MessageMap(
    BftClient client, NameMap names, TopicWriter writer, GatewayOptions options, Monitoring monitoring, TimeProvider time)
{
    public const string OriginHeader = "mqtt-origin";

    /// <summary>A publisher sets this property to get its position in the acknowledgement.</summary>
    public const string OrderedProperty = "bft-ordered";

    private const string QosHeader = "mqtt-qos";
    private const string Utf8Header = "mqtt-utf8";
    private const string ResponseHeader = "mqtt-response-topic";
    private const string CorrelationHeader = "mqtt-correlation";
    private const string CloudEventPrefix = "ce-";
    private const string IdHeader = "bft-id";
    private const string PublisherProperty = "bft-publisher";

    private readonly BodyBuilder _judge = new(client.Cluster.Limits);
    private readonly ConditionalWeakTable<string, MqttUserProperty> _publishers = [];

    /// <summary>Whether there are MQTT clients to whom a loss would matter.</summary>
    public bool IsInUse { get; set; } = options.Mqtt is not null;

    /// <summary>A message that does not say otherwise, such as one from the library, counts as QoS 1.</summary>
    public static int QosOf(Entry entry) => entry.Header(QosHeader).Span is [(byte)'0' or (byte)'2'] digit ? digit[0] - '0' : 1;

    /// <param name="packet">A PUBLISH whose alias is resolved.</param>
    /// <param name="user">Who sent it.</param>
    /// <param name="origin">Tags the message for a session that does not want its own.</param>
    /// <param name="tag">Lets the next run know that a will or a message at QoS 2 is published.</param>
    /// <returns>Null for the state of a bridge, if that has no place here.</returns>
    /// <exception cref="MqttRefusal">The message cannot be published.</exception>
    public Publication? ToPublication(MqttPublishPacket packet, User user, byte[]? origin, MessageHeader? tag = null)
    {
        (Topic Topic, string Subject)? target = names.Resolve(packet.Topic);
        if (target is not var (topic, subject) || !user.MayPublish(topic) || !writer.MayPublish(topic))
        {
            // Mosquitto's bridges report here unless they are told not to, and do not connect if that is refused.
            if (packet.Topic.Split('/') is ["$SYS", "broker", "connection", _, .., "state"])
            {
                monitoring.OnIgnored(packet.Topic);
                return null;
            }

            throw target is var (refused, _)
                ? new MqttRefusal(Reason.NotAuthorized, $"The user or the gateway's key may not publish in the topic '{refused}'.")
                : packet.Topic is [.. var start, '/'] && names.Resolve(start) is not null
                ? new MqttRefusal(Reason.InvalidName, $"The name '{packet.Topic}' has an empty subject. Leave out the last slash.")
                : new MqttRefusal(Reason.InvalidName, $"The name '{packet.Topic}' belongs to no topic of this gateway. "
                    + "Start the gateway with --topic or --root for it.");
        }

        List<MessageHeader>? headers = null;
        Add(QosHeader, packet.QualityOfServiceLevel == MqttQualityOfServiceLevel.AtLeastOnce ? null : [(byte)('0' + (int)packet.QualityOfServiceLevel)]);
        Add(Entry.RetainHeader, packet.Retain ? [(byte)'1'] : null);
        Add(Utf8Header, packet.PayloadFormatIndicator == MqttPayloadFormatIndicator.CharacterData ? [(byte)'1'] : null);
        Add(ResponseHeader, packet.ResponseTopic is { } response ? Encoding.UTF8.GetBytes(response) : null);
        Add(CorrelationHeader, packet.CorrelationData);
        Add(OriginHeader, origin);
        if (tag is { } known)
        {
            (headers ??= []).Add(known);
        }

        string? id = null;
        foreach (MqttUserProperty property in packet.UserProperties ?? [])
        {
            id = property.Name == IdHeader ? user.IdFor(Encoding.UTF8.GetString(property.ValueBuffer.Span)) : id;
            if (property.Name is not (IdHeader or PublisherProperty or OrderedProperty or OrderPlace.Header))
            {
                (headers ??= []).Add(Entry.IsReserved(property.Name)
                    ? throw new MqttRefusal(Reason.ImplementationSpecific, $"The property name '{property.Name}' is reserved.")
                    : new MessageHeader(property.Name, property.ValueBuffer));
            }
        }

        Message message = new(packet.Payload.First) { Subject = subject, ContentType = packet.ContentType, Headers = headers };

        // Some clients send the interval 0 to mean none, and Mosquitto reads it so.
        bool expires = packet.MessageExpiryInterval > 0;
        if (id is not null || expires || packet.Retain)
        {
            DateTimeOffset? end = expires ? time.GetUtcNow().AddSeconds(packet.MessageExpiryInterval) : null;
            message = id is not null && Encoding.UTF8.GetByteCount(id) is 0 or > Envelope.IdBytesMax
                ? throw new MqttRefusal(
                    Reason.ImplementationSpecific,
                    $"The property {IdHeader} must have 1 to {Envelope.IdBytesMax} bytes, with the user's name and a colon.")
                : new Envelope { Id = id, Time = writer.TimeFor(topic, subject, packet.Retain), Expires = end }.Wrap(message);
        }

        return _judge.WhyIllegal(message) is { } problem
            ? throw new MqttRefusal(Reason.ImplementationSpecific, problem)
            : new Publication(topic, message);

        void Add(string name, byte[]? value)
        {
            if (value is not null)
            {
                (headers ??= []).Add(new MessageHeader(name, value));
            }
        }
    }

    /// <summary>Logs what MQTT cannot carry of a new message.</summary>
    public void ReportLosses(TopicFeed feed, Entry entry, bool hasSubscribers)
    {
        // A routing key may have any character. An AMQP message is lost to nobody unless MQTT would deliver or retain it.
        Entry whole = entry.Large?.Manifest is null ? entry : entry.WithBody(default);
        if (entry.IsHidden(time) || !IsInUse
            || (!hasSubscribers && whole.FindHeader(Entry.RoutingKeyHeader) is not null && !entry.IsRetained))
        {
            return;
        }

        if (entry.Name is null)
        {
            string why = entry.Error ?? "its subject has a wildcard or a control character, or makes a name of another topic";
            monitoring.OnDropped(feed.Topic, $"MQTT cannot carry {entry.Position} ({why}).");
        }
        else if (entry.Message.Headers?.FirstOrDefault(IsLeftOut) is { Name: { } name })
        {
            monitoring.OnLeftOut("MQTT", feed.Topic, entry.Position, $"header '{name}'");
        }
        else if (!NameMap.IsText(entry.Message.ContentType))
        {
            monitoring.OnLeftOut("MQTT", feed.Topic, entry.Position, "content type");
        }
    }

    public MqttPublishPacket ToPacket(Sending outgoing, bool isV5, bool mayNamePublisher = true)
    {
        Entry entry = outgoing.Entry;
        MqttPublishPacket packet = new()
        {
            Topic = entry.Name,
            Payload = new ReadOnlySequence<byte>(entry.Message.Payload),
            QualityOfServiceLevel = (MqttQualityOfServiceLevel)outgoing.Qos,
            PacketIdentifier = outgoing.PacketId,
            Retain = outgoing.IsRetained,
            Dup = outgoing.IsRepeat && outgoing.Qos > 0,
        };
        if (!isV5)
        {
            return packet;
        }

        // Other publishers choose these bytes, and a client disconnects on a string that MQTT forbids.
        packet.SubscriptionIdentifiers = outgoing.SubscriptionIds;
        packet.ContentType = entry.Message.ContentType is { Length: > 0 } type && NameMap.IsText(type) ? type : null;
        packet.ResponseTopic = entry.Header(ResponseHeader).Span is var to && IsText(to) && Encoding.UTF8.GetString(to) is var name && NameMap.IsName(name) ? name : null;
        packet.CorrelationData = entry.Message.Headers?.FirstOrDefault(header => header.Name == CorrelationHeader)
            is { Name: not null, Value: { Length: <= ushort.MaxValue } data } ? data.ToArray() : null;
        packet.PayloadFormatIndicator = entry.Header(Utf8Header).IsEmpty ? MqttPayloadFormatIndicator.Unspecified : MqttPayloadFormatIndicator.CharacterData;
        packet.MessageExpiryInterval = entry.Envelope.Expires is { } end
            ? (uint)Math.Clamp(Math.Ceiling((end - time.GetUtcNow()).TotalSeconds), 1, uint.MaxValue) : 0;
        bool isCloudEvent = !entry.Header($"{CloudEventPrefix}specversion").IsEmpty;
        packet.UserProperties = [.. (entry.Message.Headers ?? [])
            .Where(header => (header.Name == IdHeader || !Entry.IsReserved(header.Name)) && IsCarried(header))
            .Select(header => isCloudEvent ? FromHttpBinding(header) : header)
            .Select(header => new MqttUserProperty(header.Name, header.Value))];
        if (mayNamePublisher && options.HasPublisherProperty)
        {
            packet.UserProperties.Add(client.Cluster.NameOf(entry.Publisher) is { } sender
                ? _publishers.GetValue(sender, static known => PublisherOf(known))
                : PublisherOf(entry.Publisher.ToString()));
        }

        if (mayNamePublisher && entry.Place is { } place)
        {
            packet.UserProperties.Add(PropertyOf(place.Position));
        }

        return packet;
    }

    public static MqttUserProperty PropertyOf(OrderPosition position) =>
        new(OrderPlace.Header, Encoding.UTF8.GetBytes(position.ToString()).AsMemory());

    private static MqttUserProperty PublisherOf(string name) => new(PublisherProperty, Encoding.UTF8.GetBytes(name).AsMemory());

    /// <summary>In MQTT, the attributes of a CloudEvent have no prefix, and their values are not percent-encoded.</summary>
    private static MessageHeader FromHttpBinding(MessageHeader header)
    {
        if (!header.Name.StartsWith(CloudEventPrefix, StringComparison.Ordinal) || Entry.IsReserved(header.Name[CloudEventPrefix.Length..]))
        {
            return header;
        }

        string text = Encoding.UTF8.GetString(header.Value.Span);
        string decoded = Uri.UnescapeDataString(text is ['"', .., '"'] ? HeaderUtilities.UnescapeAsQuotedString(text).ToString() : text);
        return new(header.Name[CloudEventPrefix.Length..], NameMap.IsText(decoded) ? Encoding.UTF8.GetBytes(decoded) : header.Value);
    }

    /// <summary>The binary headers of AMQP mean nothing to an MQTT client.</summary>
    private static bool IsLeftOut(MessageHeader header) =>
        !Entry.IsReserved(header.Name) && !header.Name.StartsWith("amqp-", StringComparison.Ordinal) && !IsCarried(header);

    private static bool IsCarried(MessageHeader header) => NameMap.IsText(header.Name) && IsText(header.Value.Span);

    private static bool IsText(ReadOnlySpan<byte> bytes) => bytes.Length <= ushort.MaxValue
        && (!bytes.ContainsAnyExceptInRange((byte)' ', (byte)'~') || (PropertyScan.IsText(bytes) && NameMap.IsText(Encoding.UTF8.GetString(bytes))));
}
