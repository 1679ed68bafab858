using System.Buffers.Binary;

namespace Bft.Gateway.Amqp;

/// <summary>Reads the fields of a frame in order. Each method throws <see cref="AmqpException"/> on bad input.</summary>
internal struct FieldReader(ReadOnlyMemory<byte> bytes)
{
    private const int NestingMax = 64;

    public ReadOnlyMemory<byte> Rest { get; private set; } = bytes;

    public readonly bool IsEmpty => Rest.IsEmpty;

    public ReadOnlyMemory<byte> Take(long count)
    {
        if (count > Rest.Length)
        {
            throw AmqpException.Malformed("a field is longer than its frame");
        }

        ReadOnlyMemory<byte> taken = Rest[..(int)count];
        Rest = Rest[(int)count..];
        return taken;
    }

    public byte U8() => Take(1).Span[0];

    public ushort U16() => BinaryPrimitives.ReadUInt16BigEndian(Take(2).Span);

    public uint U32() => BinaryPrimitives.ReadUInt32BigEndian(Take(4).Span);

    public ulong U64() => BinaryPrimitives.ReadUInt64BigEndian(Take(8).Span);

    public Bits Bits() => new(U8());

    public string ShortText() => WireText.Of(Take(U8()).Span);

    public ReadOnlyMemory<byte> LongBytes() => Take(U32());

    /// <summary>Reads a table, and checks all that is nested in it.</summary>
    public FieldTable Table()
    {
        ReadOnlyMemory<byte> entries = LongBytes();
        CheckItems(entries, hasNames: true, depth: 0);
        return new FieldTable(entries);
    }

    /// <summary>Reads a value with its type. It does not look into tables and arrays.</summary>
    public FieldValue Value()
    {
        char type = (char)U8();
        return new FieldValue(type, type switch
        {
            'V' => default,
            't' or 'b' or 'B' => Take(1),
            's' or 'u' => Take(2),
            'I' or 'i' or 'f' => Take(4),
            'D' => Take(5),
            'l' or 'L' or 'd' or 'T' => Take(8),
            'S' or 'x' or 'A' or 'F' => LongBytes(),
            _ => throw AmqpException.Malformed($"the field type {(int)type} is unknown"),
        });
    }

    public readonly void End()
    {
        if (!IsEmpty)
        {
            throw AmqpException.Malformed("a frame goes on after its last field");
        }
    }

    private static void CheckItems(ReadOnlyMemory<byte> items, bool hasNames, int depth)
    {
        if (depth > NestingMax)
        {
            throw AmqpException.Malformed($"tables are nested more than {NestingMax} deep");
        }

        for (FieldReader reader = new(items); !reader.IsEmpty;)
        {
            reader.Take(hasNames ? reader.U8() : 0);
            if (reader.Value() is { Type: 'F' or 'A' } nested)
            {
                CheckItems(nested.Bytes, nested.Type == 'F', depth + 1);
            }
        }
    }
}

/// <summary>The flags of a method, which share one byte. A method names them by taking them apart.</summary>
internal readonly record struct Bits(byte Value)
{
    public bool this[int index] => (Value & (1 << index)) != 0;

    public void Deconstruct(out bool first, out bool second)
    {
        first = this[0];
        second = this[1];
    }

    public void Deconstruct(out bool first, out bool second, out bool third)
    {
        Deconstruct(out first, out second);
        third = this[2];
    }

    public void Deconstruct(out bool first, out bool second, out bool third, out bool fourth)
    {
        Deconstruct(out first, out second, out third);
        fourth = this[3];
    }

    public void Deconstruct(out bool first, out bool second, out bool third, out bool fourth, out bool fifth)
    {
        Deconstruct(out first, out second, out third, out fourth);
        fifth = this[4];
    }
}
