using System.Buffers.Binary;

namespace Bft.Gateway.Amqp;

/// <summary>A value in a table or array, with the type letters of RabbitMQ.</summary>
/// <param name="Type">The letter.</param>
/// <param name="Bytes">The encoded value, without a length before it.</param>
internal readonly record struct FieldValue(char Type, ReadOnlyMemory<byte> Bytes)
{
    public long? Integer => Type switch
    {
        'b' => unchecked((sbyte)Bytes.Span[0]),
        'B' => Bytes.Span[0],
        's' => BinaryPrimitives.ReadInt16BigEndian(Bytes.Span),
        'u' => BinaryPrimitives.ReadUInt16BigEndian(Bytes.Span),
        'I' => BinaryPrimitives.ReadInt32BigEndian(Bytes.Span),
        'i' => BinaryPrimitives.ReadUInt32BigEndian(Bytes.Span),
        'l' or 'L' => BinaryPrimitives.ReadInt64BigEndian(Bytes.Span),
        _ => null,
    };

    public bool? Flag => Type == 't' ? Bytes.Span[0] != 0 : null;

    public string? Text => Type == 'S' ? WireText.Of(Bytes.Span) : null;

    public FieldTable? Table => Type == 'F' ? new FieldTable(Bytes) : null;

    /// <summary>The items of an array. Any other value has none.</summary>
    public IEnumerable<FieldValue> Items
    {
        get
        {
            for (FieldReader reader = new(Type == 'A' ? Bytes : default); !reader.IsEmpty;)
            {
                yield return reader.Value();
            }
        }
    }

    private double? Number => Type switch
    {
        'f' => BinaryPrimitives.ReadSingleBigEndian(Bytes.Span),
        'd' => BinaryPrimitives.ReadDoubleBigEndian(Bytes.Span),
        'T' => BinaryPrimitives.ReadUInt64BigEndian(Bytes.Span),
        _ => Integer,
    };

    public static FieldValue Of(string wire) => new('S', WireText.ToBytes(wire));

    public static FieldValue Of(bool flag) => new('t', new FieldWriter(1).Flag(flag).Written);

    public static FieldValue Of(long number) => new('l', new FieldWriter(8).U64(unchecked((ulong)number)).Written);

    public static FieldValue Of(FieldTable table) => new('F', table.Bytes);

    public static FieldValue Of(IEnumerable<FieldValue> items) =>
        new('A', items.Aggregate(new FieldWriter(), (writer, item) => writer.Value(item)).Written);

    public static FieldValue Timestamp(long seconds) => Of(seconds) with { Type = 'T' };

    /// <summary>Compares by value, because clients choose different types for the same number or text.</summary>
    public bool Matches(FieldValue other) =>
        Integer is { } integer && other.Integer is { } second ? integer == second
        : Number is { } number ? number == other.Number
        : Flag is { } flag ? flag == other.Flag
        : (Type == other.Type || (Type is 'S' or 'x' && other.Type is 'S' or 'x')) && Bytes.Span.SequenceEqual(other.Bytes.Span);

    public override string ToString() =>
        Text ?? Integer?.ToString() ?? (Flag, Type) switch
        {
            (true, _) => "true",
            (false, _) => "false",
            (_, 'V') => "null",
            (_, 'f' or 'd' or 'D') => "(a number with a decimal point)",
            _ => $"({Type})",
        };
}
