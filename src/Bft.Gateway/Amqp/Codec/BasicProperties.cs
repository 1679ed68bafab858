using System.Buffers.Binary;

namespace Bft.Gateway.Amqp;

/// <summary>The properties of a message, in the order of their encoding.</summary>
internal enum Property
{
    ContentType,
    ContentEncoding,
    Headers,
    DeliveryMode,
    Priority,
    CorrelationId,
    ReplyTo,
    Expiration,
    MessageId,
    Timestamp,
    Type,
    UserId,
    AppId,
    ClusterId,
}

/// <summary>A message's properties as a content header has them: flags, and the fields that those announce.</summary>
internal readonly record struct BasicProperties
{
    private const int FlagBytes = 2;

    private BasicProperties(ReadOnlyMemory<byte> bytes) => Bytes = bytes;

    public static BasicProperties None { get; } = new(new byte[FlagBytes]);

    public ReadOnlyMemory<byte> Bytes { get; }

    public FieldTable Headers => new(Find(Property.Headers) ?? default);

    public int Priority => Find(Property.Priority)?.Span[0] ?? 0;

    private int Flags => BinaryPrimitives.ReadUInt16BigEndian(Bytes.Span);

    /// <exception cref="AmqpException">The bytes are malformed.</exception>
    public static BasicProperties Parse(ReadOnlyMemory<byte> bytes)
    {
        FieldReader reader = new(bytes);
        int flags = reader.U16();
        for (Property one = Property.ContentType; one <= Property.ClusterId; one++)
        {
            if (one == Property.Headers && (flags & BitOf(one)) != 0)
            {
                reader.Table();
            }
            else
            {
                Skip(ref reader, flags, one);
            }
        }

        reader.End();
        return (flags & 3) == 0 ? new(bytes) : throw AmqpException.Malformed("a content header has unknown properties");
    }

    public string? Text(Property property) => Find(property) is { } value ? WireText.Of(value.Span) : null;

    /// <summary>Returns a property's value without its length, or null if the message lacks it.</summary>
    public ReadOnlyMemory<byte>? Find(Property property)
    {
        if ((Flags & BitOf(property)) == 0)
        {
            return null;
        }

        FieldReader reader = ReaderAt(property);
        return Read(ref reader, property);
    }

    public BasicProperties Without(Property property) => (Flags & BitOf(property)) == 0 ? this : Replace(property, null);

    public BasicProperties With(Property property, ReadOnlyMemory<byte> value) => Replace(property, value);

    public BasicProperties With(FieldTable headers) => Replace(Property.Headers, headers.Bytes);

    private static int BitOf(Property property) => 0x8000 >> (int)property;

    private static ReadOnlyMemory<byte> Read(ref FieldReader reader, Property property) => reader.Take(property switch
    {
        Property.Headers => reader.U32(),
        Property.DeliveryMode or Property.Priority => 1,
        Property.Timestamp => 8,
        _ => reader.U8(),
    });

    private static void Skip(ref FieldReader reader, int flags, Property property)
    {
        if ((flags & BitOf(property)) != 0)
        {
            Read(ref reader, property);
        }
    }

    private FieldReader ReaderAt(Property property)
    {
        FieldReader reader = new(Bytes[FlagBytes..]);
        for ((Property one, int flags) = (Property.ContentType, Flags); one < property; one++)
        {
            Skip(ref reader, flags, one);
        }

        return reader;
    }

    private BasicProperties Replace(Property property, ReadOnlyMemory<byte>? value)
    {
        FieldReader reader = ReaderAt(property);
        FieldWriter writer = new FieldWriter(Bytes.Length + 4 + (value?.Length ?? 0))
            .U16(value is null ? Flags & ~BitOf(property) : Flags | BitOf(property))
            .Raw(Bytes.Span[FlagBytes..^reader.Rest.Length]);
        Skip(ref reader, Flags, property);
        if (value is { } bytes)
        {
            _ = property switch
            {
                Property.Headers => writer.LongBytes(bytes.Span),
                Property.DeliveryMode or Property.Priority or Property.Timestamp => writer.Raw(bytes.Span),
                _ => writer.U8(bytes.Length).Raw(bytes.Span),
            };
        }

        return new(writer.Raw(reader.Rest.Span).Written);
    }
}
