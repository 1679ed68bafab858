using System.Buffers;
using System.Buffers.Binary;
using System.Text;

namespace Bft.Gateway.Amqp;

/// <summary>Appends the fields of frames to a buffer.</summary>
internal sealed class FieldWriter(int capacity = 256)
{
    private readonly ArrayBufferWriter<byte> _buffer = new(Math.Max(capacity, 1));

    public ReadOnlyMemory<byte> Written => _buffer.WrittenMemory;

    /// <summary>Begins a method in a buffer of its own.</summary>
    public static FieldWriter Of(Method method) => new FieldWriter().U32((uint)method);

    public FieldWriter Clear()
    {
        _buffer.ResetWrittenCount();
        return this;
    }

    public FieldWriter U8(int value)
    {
        Next(1)[0] = (byte)value;
        return this;
    }

    public FieldWriter Flag(bool value) => U8(value ? 1 : 0);

    /// <summary>Packs up to eight flags into a byte, with the first as its lowest bit.</summary>
    public FieldWriter Bits(params bool[] flags) => U8(flags.Index().Sum(flag => flag.Item ? 1 << flag.Index : 0));

    public FieldWriter U16(int value)
    {
        BinaryPrimitives.WriteUInt16BigEndian(Next(2), (ushort)value);
        return this;
    }

    public FieldWriter U32(long value)
    {
        BinaryPrimitives.WriteUInt32BigEndian(Next(4), (uint)value);
        return this;
    }

    /// <summary>Writes a number of messages, or the highest that the field can hold.</summary>
    public FieldWriter Count(long value) => U32(Math.Min(value, uint.MaxValue));

    public FieldWriter U64(ulong value)
    {
        BinaryPrimitives.WriteUInt64BigEndian(Next(8), value);
        return this;
    }

    public FieldWriter Raw(ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(Next(bytes.Length));
        return this;
    }

    public FieldWriter ShortText(string wire)
    {
        Encoding.Latin1.GetBytes(wire, U8(wire.Length).Next(wire.Length));
        return this;
    }

    public FieldWriter LongBytes(ReadOnlySpan<byte> bytes) => U32(bytes.Length).Raw(bytes);

    public FieldWriter Value(FieldValue value) => value.Type is 'S' or 'x' or 'A' or 'F'
        ? U8(value.Type).LongBytes(value.Bytes.Span)
        : U8(value.Type).Raw(value.Bytes.Span);

    private Span<byte> Next(int count)
    {
        Span<byte> room = _buffer.GetSpan(count)[..count];
        _buffer.Advance(count);
        return room;
    }
}
