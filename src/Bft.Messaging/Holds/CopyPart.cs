using System.Buffers.Binary;

namespace Bft.Messaging;

/// <summary>U4: one message of a consumer's topic for copies. The parts of a copy make up a receipt.</summary>
/// <remarks>M3: witnesses read this format too, in <c>CopySources</c>.</remarks>
internal readonly record struct CopyPart(CopyRank Rank, int Number, int Count, ReadOnlyMemory<byte> Bytes)
{
    private const byte Version = 1;
    private const int HeadBytes = 1 + (3 * sizeof(long)) + (3 * sizeof(int));

    public static IEnumerable<byte[]> Split(CopyRank rank, byte[] receipt, int bytesMax)
    {
        byte[][] pieces = [.. receipt.Chunk(bytesMax)];
        return pieces.Select((piece, number) => new CopyPart(rank, number, pieces.Length, piece).Encode());
    }

    /// <summary>Returns null for any other message. The part refers to the payload's memory.</summary>
    public static CopyPart? Parse(ReadOnlyMemory<byte> payload)
    {
        ReadOnlySpan<byte> head = payload.Span;
        if (head.Length <= HeadBytes || head[0] != Version)
        {
            return null;
        }

        CopyRank rank = new(
            BinaryPrimitives.ReadInt64LittleEndian(head[1..]),
            BinaryPrimitives.ReadInt64LittleEndian(head[9..]),
            BinaryPrimitives.ReadInt64LittleEndian(head[17..]),
            BinaryPrimitives.ReadInt32LittleEndian(head[33..]));
        int number = BinaryPrimitives.ReadInt32LittleEndian(head[25..]);
        int count = BinaryPrimitives.ReadInt32LittleEndian(head[29..]);
        return number >= 0 && number < count && rank.Round < long.MaxValue ? new CopyPart(rank, number, count, payload[HeadBytes..]) : null;
    }

    private byte[] Encode()
    {
        byte[] bytes = new byte[HeadBytes + Bytes.Length];
        bytes[0] = Version;
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(1), Rank.KeepUntilMs);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(9), Rank.Round);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(17), Rank.Id);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(25), Number);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(29), Count);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(33), Rank.Letters);
        Bytes.Span.CopyTo(bytes.AsSpan(HeadBytes));
        return bytes;
    }
}
