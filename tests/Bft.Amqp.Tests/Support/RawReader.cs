using System.Text;

namespace Bft.Amqp.Tests.Support;

/// <summary>Reads what <see cref="RawWriter"/> writes, and fails the test on bytes that are left over.</summary>
internal sealed class RawReader(byte[] bytes)
{
    private int _position;

    private bool IsAtEnd => _position == bytes.Length;

    /// <summary>Reads the payload of a method frame. Every number becomes a long.</summary>
    public static Command MethodOf(byte[] payload)
    {
        RawReader reader = new(payload);
        MethodLayout layout = Methods.Of(reader.Number(2), reader.Number(2));
        Table arguments = [];
        (long flags, int bit) = (0, 0);
        foreach ((string name, char type) in layout.Fields)
        {
            flags = type == 't' && bit == 0 ? reader.Number(1) : flags;
            arguments.Add((name, type == 't' ? ((flags >> bit) & 1) == 1 : reader.Argument(type)));
            bit = type == 't' ? bit + 1 : 0;
        }

        Assert.True(reader.IsAtEnd, $"{layout.Name} has bytes after its last field.");
        return new Command(layout.Name, arguments);
    }

    /// <summary>Reads the payload of a content header frame.</summary>
    public static (Table Properties, long BodyBytes) HeaderOf(byte[] payload)
    {
        RawReader reader = new(payload);
        Assert.Equal((Methods.Of("basic.publish").ClassId, 0), (reader.Number(2), reader.Number(2)));
        (long bodyBytes, long flags) = (reader.Number(8), reader.Number(2));
        Table properties = new(Methods.Properties
            .Where((_, index) => (flags & (0x8000 >> index)) != 0)
            .Select(property => (property.Name, reader.Argument(property.Type))));
        Assert.True(reader.IsAtEnd, "A content header has bytes after its last property.");
        return (properties, bodyBytes);
    }

    public long Number(int size)
    {
        long value = 0;
        foreach (byte part in bytes.AsSpan(_position, size))
        {
            value = (value << 8) | part;
        }

        _position += size;
        return value;
    }

    private object? Argument(char type) => type switch
    {
        'B' => Number(1),
        'u' => Number(2),
        'i' => Number(4),
        _ => Value(type),
    };

    private object? Value(char type) => unchecked(type switch
    {
        'V' => null,
        't' => Number(1) != 0,
        'b' => (sbyte)Number(1),
        'B' => (byte)Number(1),
        's' => (short)Number(2),
        'u' => (ushort)Number(2),
        'I' => (int)Number(4),
        'i' => (uint)Number(4),
        'l' => Number(8),
        'f' => BitConverter.Int32BitsToSingle((int)Number(4)),
        'd' => BitConverter.Int64BitsToDouble(Number(8)),
        'D' => new decimal(scale: (byte)Number(1), lo: (int)Number(4), mid: 0, hi: 0, isNegative: false),
        'T' => DateTimeOffset.FromUnixTimeSeconds(Number(8)),
        'n' => Encoding.UTF8.GetString(Sized(1)),
        'S' => Encoding.UTF8.GetString(Sized(4)),
        'x' => Sized(4),
        'A' => Each(reader => reader.Field()).ToArray(),
        'F' => new Table(Each(reader => ((string)reader.Value('n')!, reader.Field()))),
        _ => throw new InvalidDataException($"A field has the unknown type '{type}'."),
    });

    private object? Field() => Value((char)Number(1));

    private IEnumerable<T> Each<T>(Func<RawReader, T> read)
    {
        for (RawReader inner = new(Sized(4)); !inner.IsAtEnd;)
        {
            yield return read(inner);
        }
    }

    private byte[] Sized(int size)
    {
        int length = (int)Number(size);
        _position += length;
        return bytes[(_position - length).._position];
    }
}
