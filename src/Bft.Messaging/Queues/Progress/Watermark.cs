namespace Bft.Messaging;

/// <summary>Where a leader's waiting jobs begin. It is a message of its own in the group's topic, which only status reports read.</summary>
/// <remarks>
/// Only a job's content says that it is delayed. With this, a report knows which open jobs are late although it may not
/// read them, or they are too many.
/// </remarks>
/// <param name="Generation">The <see cref="TopicProgress.Generation"/> in which it holds.</param>
/// <param name="Delayed">How many jobs without a mark are not due yet.</param>
/// <param name="FirstDueMs">The earliest time that a sender has set for a job without a mark, or 0.</param>
/// <param name="Batches">For some streams, the batch below which each open job has a mark or a time that its sender has set.</param>
internal sealed record Watermark(long Generation, long Delayed, long FirstDueMs, IReadOnlyDictionary<StreamKey, ulong> Batches)
{
    private const byte Kind = 4;
    private const int HeadBytes = 1 + (3 * sizeof(long));
    private const int StreamBytes = 12 + sizeof(ulong);

    /// <summary>Returns null unless the payload is a watermark.</summary>
    public static Watermark? TryParse(ReadOnlyMemory<byte> payload)
    {
        if (payload.Span is not [Kind, ..] || payload.Length < HeadBytes || (payload.Length - HeadBytes) % StreamBytes != 0)
        {
            return null;
        }

        using BinaryReader reader = new(new MemoryStream(payload[1..].ToArray()));
        Dictionary<StreamKey, ulong> batches = [];
        Watermark watermark = new(reader.ReadInt64(), reader.ReadInt64(), reader.ReadInt64(), batches);
        while (reader.BaseStream.Position < reader.BaseStream.Length)
        {
            StreamKey stream = SectionCodec.ReadStream(reader);
            batches[stream] = reader.ReadUInt64();
        }

        return watermark is { Delayed: >= 0 and <= int.MaxValue, FirstDueMs: >= 0 and <= SectionCodec.TimeMsMax } ? watermark : null;
    }

    /// <summary>Leaves out the streams that do not fit.</summary>
    public byte[] Encode(int bytesMax)
    {
        using MemoryStream bytes = new();
        using BinaryWriter writer = new(bytes);
        writer.Write(Kind);
        writer.Write(Generation);
        writer.Write(Delayed);
        writer.Write(FirstDueMs);
        foreach ((StreamKey stream, ulong batch) in Batches.Take((bytesMax - HeadBytes) / StreamBytes))
        {
            SectionCodec.Write(writer, stream);
            writer.Write(batch);
        }

        return bytes.ToArray();
    }
}
