using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Writes and reads the fields of fixed length in group records.</summary>
internal static class RecordFields
{
    public static int Bounded(int number, int max) => number >= 0 && number <= max ? number : throw new InvalidDataException();

    public static StreamId ReadStream(BinaryReader reader)
    {
        Span<byte> id = stackalloc byte[Digest.Length];
        reader.ReadExactly(id);
        return new StreamId(new Digest(id));
    }

    public static Offset ReadOffset(BinaryReader reader) => Sequence.TryCreate(reader.ReadUInt64(), out Sequence sequence)
        ? new Offset(sequence.Value, Bounded(reader.ReadInt32(), int.MaxValue))
        : throw new InvalidDataException();

    public static void Write(BinaryWriter writer, StreamId stream)
    {
        Span<byte> id = stackalloc byte[Digest.Length];
        stream.Digest.CopyTo(id);
        writer.Write(id);
    }
}
