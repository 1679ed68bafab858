using System.Buffers;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>Says up to which incarnation counter a witness has purged a topic (X3).</summary>
internal sealed record PurgeFrame(Topic Topic, ulong Counter) : IPublishRequest, IPublishReply, ISubscribeReply, IExchangeRequest
{
    public const int StreamsMax = 1024;

    /// <summary>X6: the streams that a receiver asks about. The answer has those that the witness does not know.</summary>
    public IReadOnlyList<StreamId> Streams { get; init; } = [];

    /// <summary>Tells a receiver's questions apart, and comes back in the answer.</summary>
    public ulong Question { get; init; }

    /// <summary>X5: the counter up to which the streams are closed. Only publishers are told.</summary>
    public ulong Closed { get; init; }

    public int Bytes => Topic.Length + ((Streams.Count + 1) * (Digest.Length + 2));

    FrameKind IFrame.Kind => FrameKind.Purge;

    public static PurgeFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        ReadOnlySequence<byte> name = default;
        ulong counter = 0, question = 0, closed = 0;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            reader.Bytes(1, ref name);
            reader.Number(2, ref counter);
            reader.Number(4, ref question);
            reader.Number(5, ref closed);
        }

        return reader.IsWhole && name.TryTopic(out Topic topic) && Math.Max(counter, closed) <= Sequence.MaxValue
            && bytes.TryList(3, StreamsMax, Digest.Length, FieldValues.TryStream, out StreamId[] streams)
            ? new PurgeFrame(topic, counter) { Streams = streams, Question = question, Closed = closed }
            : null;
    }

    void IFrame.Write(ref FieldWriter writer)
    {
        writer.Text(1, Topic.Name);
        writer.Number(2, Counter);
        foreach (StreamId stream in Streams)
        {
            writer.Digest(3, stream.Digest);
        }

        writer.Number(4, Question);
        writer.Number(5, Closed);
    }
}
