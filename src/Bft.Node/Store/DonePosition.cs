using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Node;

/// <summary>U2: a consumer needs nothing below a slot of one stream.</summary>
/// <param name="Consumer">Its name in the topic's entry.</param>
/// <param name="Generation">Rises when the consumer is reset, which is the only way for a position to go back.</param>
/// <param name="End">The first slot that it may need.</param>
internal readonly record struct DonePosition(string Consumer, ulong Generation, Sequence End)
{
    public static (StreamId Stream, DonePosition Position)? Parse(ReadOnlySpan<byte> head)
    {
        StatementReader reader = new(head);
        StreamId stream = new(reader.Digest());
        DonePosition position = new(reader.Topic().ToString(), reader.U64(), reader.Sequence());
        return reader.IsComplete ? (stream, position) : null;
    }

    public bool IsNewerThan(DonePosition other) => Generation != other.Generation ? Generation > other.Generation : End > other.End;

    public byte[] Encode(StreamId stream)
    {
        Topic name = new(Consumer);
        byte[] bytes = new byte[Digest.Length + 2 + name.Length + 8 + 8];
        StatementWriter writer = new(bytes);
        writer.Digest(stream.Digest);
        writer.Topic(name);
        writer.U64(Generation);
        writer.U64(End.Value);
        return bytes;
    }
}
