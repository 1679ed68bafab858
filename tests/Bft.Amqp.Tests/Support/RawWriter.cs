using System.Globalization;
using System.Text;

namespace Bft.Amqp.Tests.Support;

/// <summary>Builds the bytes of frames. A test can also use it to build wrong ones.</summary>
internal sealed class RawWriter
{
    public const byte MethodFrame = 1, HeaderFrame = 2, BodyFrame = 3, HeartbeatFrame = 8, FrameEnd = 0xCE;

    /// <summary>The bytes of a frame besides its payload.</summary>
    public const int FrameOverhead = 8;

    private readonly List<byte> _bytes = [];

    /// <summary>Returns the payload of a method frame.</summary>
    public static byte[] MethodOf(Command command)
    {
        MethodLayout layout = Methods.Of(command.Name);
        Assert.All(command.Arguments, argument => Assert.Contains(layout.Fields, field => field.Name == argument.Name));
        RawWriter writer = new RawWriter().Number(layout.ClassId, 2).Number(layout.MethodId, 2);
        int bit = 0;
        foreach ((string name, char type) in layout.Fields)
        {
            // Neighbouring flags share a byte.
            if (type != 't' || bit == 0)
            {
                writer.Value(type, type == 't' ? null : command.Arguments[name]);
            }

            writer._bytes[^1] |= (byte)(type == 't' && command.Arguments.Is(name) ? 1 << bit : 0);
            bit = type == 't' ? bit + 1 : 0;
        }

        return writer.ToArray();
    }

    /// <summary>Returns the payload of a content header frame.</summary>
    public static byte[] HeaderOf(Table properties, long bodyBytes)
    {
        var present = Methods.Properties.Index().Where(property => properties.Has(property.Item.Name)).ToList();
        RawWriter writer = new RawWriter().Number(Methods.Of("basic.publish").ClassId, 2).Number(0, 2).Number(bodyBytes, 8)
            .Number(present.Sum(property => 0x8000 >> property.Index), 2);
        present.ForEach(property => writer.Value(property.Item.Type, properties[property.Item.Name]));
        return writer.ToArray();
    }

    public byte[] ToArray() => [.. _bytes];

    public RawWriter Frame(byte type, int channel, ReadOnlySpan<byte> payload) =>
        Number(type, 1).Number(channel, 2).Number(payload.Length, 4).Bytes(payload).Number(FrameEnd, 1);

    /// <summary>Adds the method's frame, and the frames of its message if it has one.</summary>
    public RawWriter Command(int channel, Command command, int frameMax)
    {
        Frame(MethodFrame, channel, MethodOf(command));
        if (command.HasContent)
        {
            Frame(HeaderFrame, channel, HeaderOf(command.Properties, command.Body.Length));
            foreach (byte[] part in command.Body.Chunk(frameMax - FrameOverhead))
            {
                Frame(BodyFrame, channel, part);
            }
        }

        return this;
    }

    public RawWriter Bytes(ReadOnlySpan<byte> bytes)
    {
        _bytes.AddRange(bytes);
        return this;
    }

    public RawWriter Number(long value, int size)
    {
        for (int shift = 8 * (size - 1); shift >= 0; shift -= 8)
        {
            _bytes.Add(unchecked((byte)(value >> shift)));
        }

        return this;
    }

    /// <summary>Adds a value of a field table with its type letter, as RabbitMQ reads them.</summary>
    public RawWriter Field(object? value)
    {
        char type = value switch
        {
            null => 'V',
            bool => 't',
            sbyte => 'b',
            byte => 'B',
            short => 's',
            ushort => 'u',
            int => 'I',
            uint => 'i',
            long => 'l',
            float => 'f',
            double => 'd',
            decimal => 'D',
            string => 'S',
            byte[] => 'x',
            object?[] => 'A',
            DateTimeOffset => 'T',
            Table => 'F',
            _ => throw new ArgumentException($"A field table cannot hold a {value.GetType()}.", nameof(value)),
        };
        return Number(type, 1).Value(type, value);
    }

    /// <summary>Adds a value. The types are those of <see cref="Field"/>, and n is a short string.</summary>
    public RawWriter Value(char type, object? value) => type switch
    {
        'V' => this,
        't' or 'b' or 'B' => Number(Convert.ToInt64(value, CultureInfo.InvariantCulture), 1),
        's' or 'u' => Number(Convert.ToInt64(value, CultureInfo.InvariantCulture), 2),
        'I' or 'i' => Number(Convert.ToInt64(value, CultureInfo.InvariantCulture), 4),
        'l' => Number(Convert.ToInt64(value, CultureInfo.InvariantCulture), 8),
        'f' => Number(BitConverter.SingleToInt32Bits((float)value!), 4),
        'd' => Number(BitConverter.DoubleToInt64Bits((double)value!), 8),
        'D' => Number(((decimal)value!).Scale, 1).Number(decimal.GetBits((decimal)value)[0], 4),
        'T' => Number(((DateTimeOffset)value!).ToUnixTimeSeconds(), 8),
        'n' => Sized(value, 1),
        'S' or 'x' => Sized(value, 4),
        'A' => Sized(((object?[])value!).Aggregate(new RawWriter(), (writer, item) => writer.Field(item)).ToArray(), 4),
        _ => Sized((value as Table ?? []).Aggregate(
            new RawWriter(), (writer, entry) => writer.Value('n', entry.Name).Field(entry.Value)).ToArray(), 4),
    };

    private RawWriter Sized(object? value, int size)
    {
        byte[] bytes = value as byte[] ?? Encoding.UTF8.GetBytes((string?)value ?? "");
        return Number(bytes.Length, size).Bytes(bytes);
    }
}
