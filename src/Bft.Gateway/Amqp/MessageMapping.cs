using System.Globalization;
using System.Text;
using System.Text.Unicode;
using Bft.Client;
using Bft.Crypto;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Gateway.Amqp;

/// <summary>What only the gateway that has published a message needs to know of it.</summary>
[Flags]
internal enum PublishFlags : byte
{
    None = 0,

    /// <summary>The publisher must be told if the message reaches no queue.</summary>
    Mandatory = 1,

    /// <summary>The publisher must be told if a queue rejects the message.</summary>
    Confirmed = 2,

    /// <summary>The property user-id was checked against the login.</summary>
    UserChecked = 4,
}

/// <summary>Turns AMQP messages into Bft's and back. docs/design/wire.md lists the headers. Thread-safe.</summary>
internal sealed class MessageMapping(BftClient client, GatewayOptions options, Monitoring monitoring, TimeProvider time)
{
    private const string PropertiesHeader = "amqp-properties";
    private const string FlagsHeader = "amqp-marks";
    private const string TimeHeader = "bft-time";
    private const string PublisherHeader = "bft-publisher";

    /// <summary>With this bit the flags are no UTF-8, which all headers of the gateway's MQTT and HTTP clients are.</summary>
    private const byte FlagsBase = 0x80;
    private const int OwnHeadersMax = 5;
    private const int ManifestHeadersBytes = 64;
    private const int CopiedHeadersMax = 32;
    private const int CopiedBytesMax = 256;

    /// <summary>The properties must fit one frame, also when the publisher and a dead letter's history are added.</summary>
    private const int PropertyBytesMax = Frame.BytesMax - (16 * 1024);

    /// <summary>It keeps the place and the length of the time that <see cref="Stamp"/> sets.</summary>
    private readonly MessageHeader _anyTime = new(TimeHeader, DigitsOf(time.WallMs));
    private readonly BodyBuilder _judge = new(client.Cluster.Limits);
    private volatile Tuple<PublicKey, string?, FieldValue>? _lastPublisher;

    /// <summary>A manifest must have room for the hashes of all parts.</summary>
    public int BodyBytesMax => (int)Math.Min(options.Limits.MessageBytes, (long)PartBytes * Math.Min(LargePiece.PartsMax, PartBytes / 64));

    /// <summary>The size of the cluster's largest message.</summary>
    public int UnsplitBytesMax => client.Cluster.Limits.MessageBytesMax;

    public int PartBytes { get; } = LargeMessages.PartBytesIn(client.Cluster.Limits);

    /// <summary>Sets the time from which a result of <see cref="ToPublication"/> ages.</summary>
    public static void Stamp(Publication publication, long nowMs) =>
        ((List<MessageHeader>)publication.Message.Headers!)[0] = new(TimeHeader, DigitsOf(nowMs));

    /// <exception cref="AmqpException">The message is too large.</exception>
    public Publication ToPublication(Topic topic, Content sent, PublishFlags flags)
    {
        byte[] key = WireText.ToBytes(sent.RoutingKey);
        List<MessageHeader> headers = new(OwnHeadersMax)
        {
            _anyTime,
            new(Entry.ExchangeHeader, WireText.ToBytes(sent.Exchange)),
            new(Entry.RoutingKeyHeader, key),
            new(PropertiesHeader, sent.Properties.Bytes),
        };
        if (flags != PublishFlags.None)
        {
            headers.Add(new(FlagsHeader, new[] { (byte)(FlagsBase | (byte)flags) }));
        }

        headers.AddRange(sent.Properties.Headers.Bytes.IsEmpty ? [] : TextHeadersOf(sent.Properties.Headers));
        Message message = new(sent.Body)
        {
            Subject = TextOf(key).Replace('.', '/'),
            ContentType = TextOf(sent.Properties.Find(Property.ContentType).GetValueOrDefault().Span),
            Headers = headers,
        };
        if (sent.Properties.Bytes.Length > PropertyBytesMax)
        {
            throw AmqpException.Precondition($"the properties are larger than {PropertyBytesMax} bytes");
        }

        string? problem = _judge.WhyIllegal(message);
        bool isLarge = problem is not null && sent.Body.Length > PartBytes + ManifestHeadersBytes;
        if (isLarge)
        {
            problem = _judge.WhyIllegal(message with { Payload = sent.Body[..(PartBytes + ManifestHeadersBytes)] });
        }

        return problem is null ? new Publication(topic, message) { IsLarge = isLarge } : throw AmqpException.Precondition(problem);
    }

    /// <summary>Tells whether an AMQP client of this gateway has sent a message, so that it has the gateway's time.</summary>
    public bool IsFromOwnClient(Entry entry) =>
        entry.Publisher == client.Identity && entry.FindHeader(PropertiesHeader) is not null;

    public PublishFlags FlagsOf(Entry entry) =>
        entry.Header(FlagsHeader).Span is [>= FlagsBase and var flags] && client.IsOwn(entry.Publisher)
            ? (PublishFlags)(flags - FlagsBase)
            : PublishFlags.None;

    /// <summary>Returns what the gateway's consumers will get of a message that one of its clients sends.</summary>
    public Content AsDelivered(Content sent) =>
        Complete(sent.Exchange, sent.RoutingKey, sent.Properties, sent.Body, client.Identity, place: null);

    /// <summary>Other publishers choose these bytes, so only what makes valid frames is passed on.</summary>
    /// <returns>Null if the exchange or the routing key is too long for AMQP.</returns>
    public Content? ToContent(Entry entry)
    {
        (ReadOnlyMemory<byte>? exchange, ReadOnlyMemory<byte>? key) =
            (entry.FindHeader(Entry.ExchangeHeader), entry.FindHeader(Entry.RoutingKeyHeader));
        if (exchange?.Length > WireText.ShortLengthMax || key?.Length > WireText.ShortLengthMax)
        {
            return null;
        }

        BasicProperties properties = CarriedBy(entry) ?? DerivedFrom(entry);
        bool keepsUser = properties.Find(Property.UserId) is null || FlagsOf(entry).HasFlag(PublishFlags.UserChecked);
        Content content = Complete(
            exchange is null && key is null ? Topology.TopicExchange : WireText.Of(exchange.GetValueOrDefault().Span),
            key is { } given ? WireText.Of(given.Span) : WireText.FromUnicode(entry.Message.Subject.Replace('/', '.')),
            keepsUser ? properties : properties.Without(Property.UserId),
            entry.Message.Payload,
            entry.Publisher,
            entry.Place);
        content.DueAt = entry.Envelope.Due?.ToUnixTimeMilliseconds() ?? 0;
        content.ExpiresAt = entry.Envelope.Expires?.ToUnixTimeMilliseconds() ?? 0;
        return content;
    }

    private static ReadOnlyMemory<byte> DigitsOf(long number)
    {
        byte[] digits = new byte[20];
        _ = number.TryFormat(digits, out int length, provider: CultureInfo.InvariantCulture);
        return digits.AsMemory(0, length);
    }

    private static string TextOf(ReadOnlySpan<byte> bytes) => Utf8.IsValid(bytes) ? Encoding.UTF8.GetString(bytes) : "";

    private static bool IsReserved(string name) =>
        Entry.IsReserved(name) || name.StartsWith("amqp-", StringComparison.OrdinalIgnoreCase);

    /// <summary>Readers of other protocols cannot decode the properties, so short texts are repeated for them.</summary>
    private static IEnumerable<MessageHeader> TextHeadersOf(FieldTable headers) => headers.Entries
        .Where(entry => entry.Value is { Type: 'S', Bytes.Length: <= CopiedBytesMax } && Utf8.IsValid(entry.Value.Bytes.Span))
        .Select(entry => new MessageHeader(WireText.ToUnicode(entry.Name), entry.Value.Bytes))
        .Where(header => header.Name.Length > 0 && !IsReserved(header.Name)).Take(CopiedHeadersMax);

    private BasicProperties? CarriedBy(Entry entry)
    {
        try
        {
            return entry.FindHeader(PropertiesHeader) is not { } bytes ? null
                : bytes.Length <= PropertyBytesMax ? BasicProperties.Parse(bytes)
                : throw AmqpException.Malformed("they are too large");
        }
        catch (AmqpException error)
        {
            monitoring.OnLeftOut("AMQP", entry.Topic, entry.Position, $"properties ({error.Message})");
            return null;
        }
    }

    private BasicProperties DerivedFrom(Entry entry)
    {
        FieldWriter headers = new();
        foreach (MessageHeader header in entry.Message.Headers?.Where(header => !IsReserved(header.Name)) ?? [])
        {
            string name = WireText.FromUnicode(header.Name);
            if (name.Length > WireText.ShortLengthMax || headers.Written.Length + header.Value.Length > PropertyBytesMax - 1024)
            {
                monitoring.OnLeftOut(
                    "AMQP", entry.Topic, entry.Position, $"header '{header.Name[..Math.Min(header.Name.Length, 64)]}'");
                continue;
            }

            headers.ShortText(name).Value(new(Utf8.IsValid(header.Value.Span) ? 'S' : 'x', header.Value));
        }

        BasicProperties properties =
            BasicProperties.None.With(Property.DeliveryMode, new byte[] { 2 }).With(new FieldTable(headers.Written));
        properties = entry.Envelope.Id is { } id ? properties.With(Property.MessageId, Encoding.UTF8.GetBytes(id)) : properties;
        return entry.Message.ContentType is { Length: > 0 } type
            ? properties.With(Property.ContentType, Encoding.UTF8.GetBytes(type))
            : properties;
    }

    private Content Complete(
        string exchange, string key, BasicProperties properties, ReadOnlyMemory<byte> body, PublicKey publisher, OrderPlace? place)
    {
        FieldTable headers = properties.Headers;
        FieldTable shown = headers.Without(Content.BlindCopyHeader);

        // Without the option's header, one that the sender has chosen must not pass for the verified one.
        shown = options.HasPublisherHeader ? shown.With(PublisherHeader, ValueOf(publisher)) : shown.Without(PublisherHeader);
        shown = options.HasPublisherHeader && place is not null
            ? shown.With(OrderPlace.Header, FieldValue.Of(place.Position.ToString()))
            : shown.Without(OrderPlace.Header);
        properties = shown == headers ? properties : properties.With(shown);
        return new Content(exchange, key, properties, body) { Copies = Content.CopiesIn(headers) };
    }

    private FieldValue ValueOf(PublicKey publisher)
    {
        (string? name, Tuple<PublicKey, string?, FieldValue>? last) = (client.Cluster.NameOf(publisher), _lastPublisher);
        return (last?.Item1 == publisher && last.Item2 == name
            ? last
            : _lastPublisher = new(publisher, name, FieldValue.Of(WireText.FromUnicode(name ?? publisher.ToString())))).Item3;
    }
}
