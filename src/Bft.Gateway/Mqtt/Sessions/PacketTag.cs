using System.Buffers.Binary;

namespace Bft.Gateway;

/// <summary>G10: a place in the order of a session's messages at QoS 2.</summary>
/// <param name="Run">The run that has published the message.</param>
/// <param name="Serial">Counts the session's messages in that run, from 1.</param>
internal readonly record struct PacketNumber(RunId Run, long Serial)
{
    public bool IsAfter(PacketNumber other) => Run > other.Run || (Run == other.Run && Serial > other.Serial);
}

/// <summary>G10: the header that saves a packet identifier with its message. docs/design/wire.md has the format.</summary>
internal readonly record struct PacketTag(ushort Id, PacketNumber Number)
{
    public const string Header = "mqtt-packet";

    private const int Bytes = 26;

    /// <summary>Returns null if the header is no tag.</summary>
    public static PacketTag? TryParse(ReadOnlySpan<byte> header, out ReadOnlySpan<byte> origin)
    {
        origin = header[Math.Min(Bytes, header.Length)..];
        if (origin.IsEmpty)
        {
            return null;
        }

        RunId run = new(BinaryPrimitives.ReadInt64LittleEndian(header[2..]), BinaryPrimitives.ReadInt64LittleEndian(header[10..]));
        return new(BinaryPrimitives.ReadUInt16LittleEndian(header), new(run, BinaryPrimitives.ReadInt64LittleEndian(header[18..])));
    }

    /// <param name="origin">Names the session.</param>
    public byte[] Encode(ReadOnlySpan<byte> origin)
    {
        byte[] header = new byte[Bytes + origin.Length];
        BinaryPrimitives.WriteUInt16LittleEndian(header, Id);
        BinaryPrimitives.WriteInt64LittleEndian(header.AsSpan(2), Number.Run.Counter);
        BinaryPrimitives.WriteInt64LittleEndian(header.AsSpan(10), Number.Run.Random);
        BinaryPrimitives.WriteInt64LittleEndian(header.AsSpan(18), Number.Serial);
        origin.CopyTo(header.AsSpan(Bytes));
        return header;
    }
}
