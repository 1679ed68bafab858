namespace Bft.Messaging;

/// <summary>Where a leader's waiting jobs begin. It is a message of its own in the group's topic, which only status reports use.</summary>
/// <remarks>
/// Only a job's content says that it is delayed. With this, a report knows which open jobs are late although it may not
/// read them, or they are too many. A snapshot repeats the watermarks, as far as an eighth of the retention holds them.
/// </remarks>
/// <param name="Subject">Names the topic of the jobs.</param>
/// <param name="Generation">The <see cref="TopicProgress.Generation"/> in which it holds.</param>
/// <param name="Delayed">How many jobs that have not begun are not due yet.</param>
/// <param name="FirstDueMs">The earliest time that a sender has set for a job that has not begun, or 0.</param>
/// <param name="Batches">For some streams, the batch below which only a job that has begun, or has such a time, can be late.</param>
internal sealed record Watermark(
    string Subject, long Generation, long Delayed, long FirstDueMs, IReadOnlyDictionary<StreamKey, ulong> Batches)
{
    private const byte Kind = 4;
    private const int HeadBytes = 1 + SectionCodec.SubjectBytes + (5 * sizeof(long));
    private const int StreamBytes = 12 + sizeof(ulong);

    /// <summary>The counter of its leader's term, and the number of that leader's record. The highest counts.</summary>
    public (long Term, long Record) Version { get; init; }

    /// <summary>Returns null unless the payload is a watermark.</summary>
    public static Watermark? TryParse(ReadOnlyMemory<byte> payload)
    {
        if (payload.Span is not [Kind, ..] || payload.Length < HeadBytes || (payload.Length - HeadBytes) % StreamBytes != 0)
        {
            return null;
        }

        using BinaryReader reader = new(new MemoryStream(payload[1..].ToArray()));
        string subject = Convert.ToHexStringLower(reader.ReadBytes(SectionCodec.SubjectBytes));
        Dictionary<StreamKey, ulong> batches = [];
        Watermark watermark = new(subject, reader.ReadInt64(), reader.ReadInt64(), reader.ReadInt64(), batches)
        {
            Version = (reader.ReadInt64(), reader.ReadInt64()),
        };
        while (reader.BaseStream.Position < reader.BaseStream.Length)
        {
            StreamKey stream = SectionCodec.ReadStream(reader);
            batches[stream] = reader.ReadUInt64();
        }

        return watermark is { Delayed: >= 0 and <= int.MaxValue, FirstDueMs: >= 0 and <= SectionCodec.TimeMsMax } ? watermark : null;
    }

    /// <summary>Returns how many streams fit into a payload.</summary>
    public static int StreamsIn(long bytes) => (int)Math.Max(0, (bytes - HeadBytes) / StreamBytes);

    public ulong BatchIn(StreamKey stream) => Batches.GetValueOrDefault(stream);

    /// <summary>Tells whether it still says something. A leader does not withdraw a watermark whose jobs are all finished.</summary>
    public bool CoversOpenJob(TopicProgress progress) => Generation == progress.Generation
        && Batches.Any(stream => !progress.IsPurged(stream.Key) && progress.SkipFinished(new JobId(stream.Key, default)).Sequence < stream.Value);

    public byte[] Encode()
    {
        using MemoryStream bytes = new();
        using BinaryWriter writer = new(bytes);
        writer.Write(Kind);
        writer.Write(Convert.FromHexString(Subject));
        foreach (long number in (long[])[Generation, Delayed, FirstDueMs, Version.Term, Version.Record])
        {
            writer.Write(number);
        }

        foreach ((StreamKey stream, ulong batch) in Batches)
        {
            SectionCodec.Write(writer, stream);
            writer.Write(batch);
        }

        return bytes.ToArray();
    }
}
