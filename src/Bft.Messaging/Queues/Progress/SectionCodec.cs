using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Writes and reads the progress in one topic. Each offset is written as its distance from the one before.</summary>
internal static class SectionCodec
{
    /// <summary>The end of the year 9999.</summary>
    public const long TimeMsMax = 253_402_300_799_999;

    public const int SubjectBytes = 16;

    private const long EndOfList = 0, NewStream = 1, FirstDistance = 2;
    private const int SuspicionBits = 7, NewHolder = 8, NewDue = 16, HasOrigin = 32, NewTerm = 64, HasRetryTime = 128;

    public static void Write(BinaryWriter writer, ProgressSection section, long term)
    {
        writer.Write(Convert.FromHexString(section.Subject));
        writer.Write7BitEncodedInt64(section.Generation);
        JobId? last = null;
        foreach (JobRange range in section.Finished)
        {
            WriteId(writer, ref last, new JobId(range.Stream, range.From));
            WriteId(writer, ref last, new JobId(range.Stream, range.To));
        }

        writer.Write7BitEncodedInt64(EndOfList);
        last = null;
        Mark before = new() { Term = term };
        foreach ((JobId id, Mark mark) in section.Marks)
        {
            WriteId(writer, ref last, id);
            WriteMark(writer, mark, before);
            before = mark;
        }

        writer.Write7BitEncodedInt64(EndOfList);
        byte[] old = section.Version1?.Encode() ?? [];
        writer.Write7BitEncodedInt64(old.Length);
        writer.Write(old);
    }

    /// <summary>Checks the whole section. Its lists are read from the array again when they are used, which saves memory.</summary>
    /// <param name="reader">A reader of the array from its beginning.</param>
    /// <param name="bytes">The array.</param>
    /// <param name="term">The term of the record's writer.</param>
    /// <exception cref="IOException">The bytes end early.</exception>
    /// <exception cref="InvalidDataException">They are no section.</exception>
    public static ProgressSection Read(BinaryReader reader, byte[] bytes, long term)
    {
        string subject = Convert.ToHexStringLower(Take(reader, SubjectBytes));
        long generation = reader.ReadNumber(TimeMsMax);
        IEnumerable<JobRange> finished = Checked(reader, bytes, ReadRanges);
        IEnumerable<(JobId, Mark)> marks = Checked(reader, bytes, from => ReadMarks(from, term));
        GroupRecord? old = Take(reader, reader.ReadNumber(RecordCodec.BytesMax)) is [_, ..] some
            ? GroupRecord.TryParse(some) ?? throw new InvalidDataException()
            : null;
        return new ProgressSection(subject, generation, finished, marks, old);
    }

    public static void Write(BinaryWriter writer, StreamKey stream)
    {
        writer.Write(stream.High);
        writer.Write(stream.Low);
    }

    public static StreamKey ReadStream(BinaryReader reader) => new(reader.ReadUInt64(), reader.ReadUInt32());

    /// <summary>Reads a number from 0 to a maximum, in seven bits to the byte.</summary>
    public static long ReadNumber(this BinaryReader reader, long max) =>
        reader.Read7BitEncodedInt64() is >= 0 and long number && number <= max ? number : throw new InvalidDataException();

    private static byte[] Take(BinaryReader reader, long count) =>
        count <= reader.BaseStream.Length - reader.BaseStream.Position ? reader.ReadBytes((int)count) : throw new EndOfStreamException();

    private static IEnumerable<T> Checked<T>(BinaryReader reader, byte[] bytes, Func<BinaryReader, IEnumerable<T>> read)
    {
        int start = (int)reader.BaseStream.Position;
        _ = read(reader).Count();
        return Again();

        IEnumerable<T> Again()
        {
            using BinaryReader again = new(new MemoryStream(bytes, start, bytes.Length - start));
            foreach (T item in read(again))
            {
                yield return item;
            }
        }
    }

    private static void WriteId(BinaryWriter writer, ref JobId? last, JobId id)
    {
        if (last?.Stream != id.Stream)
        {
            writer.Write7BitEncodedInt64(NewStream);
            Write(writer, id.Stream);
            last = new JobId(id.Stream, default);
        }

        Offset before = last!.Value.At;
        writer.Write7BitEncodedInt64(unchecked((long)(id.At.Sequence - before.Sequence + FirstDistance)));
        writer.Write7BitEncodedInt64(id.At.Index - (id.At.Sequence == before.Sequence ? before.Index : 0));
        last = id;
    }

    /// <summary>Returns null at the end of the list.</summary>
    private static JobId? ReadId(BinaryReader reader, JobId? last)
    {
        long tag = reader.ReadNumber(long.MaxValue);
        if (tag == EndOfList)
        {
            return null;
        }

        if (tag == NewStream)
        {
            (last, tag) = (new JobId(ReadStream(reader), default), reader.ReadNumber(long.MaxValue));
        }

        if (last is not { } before || tag < FirstDistance
            || !Sequence.TryCreate(before.At.Sequence + (ulong)(tag - FirstDistance), out Sequence sequence))
        {
            throw new InvalidDataException();
        }

        int from = tag == FirstDistance ? before.At.Index : 0;
        return before with { At = new Offset(sequence.Value, from + (int)reader.ReadNumber(Mark.NumberMax - from)) };
    }

    private static IEnumerable<JobRange> ReadRanges(BinaryReader reader)
    {
        for (JobId? last = null; ReadId(reader, last) is { } from;)
        {
            last = ReadId(reader, from);
            yield return last is { } to && to.Stream == from.Stream && from.At < to.At
                ? new JobRange(from.Stream, from.At, to.At)
                : throw new InvalidDataException();
        }
    }

    private static void WriteMark(BinaryWriter writer, Mark mark, Mark before)
    {
#if PLANTED
        mark = Crypto.Planted.Is("group-delay-unsaved") ? mark with { DueMs = 0 } : mark;
#endif
        writer.Write((byte)((int)mark.Suspicion | (mark.Holder == before.Holder ? 0 : NewHolder)
            | (mark.DueMs == before.DueMs ? 0 : NewDue) | (mark.Origin is null ? 0 : HasOrigin)
            | (mark.Term == before.Term ? 0 : NewTerm) | (mark.Origin?.RetriedMs > 0 ? HasRetryTime : 0)));
        writer.Write((byte)0);
        writer.Write7BitEncodedInt64(mark.Count);
        writer.Write7BitEncodedInt64(mark.Version);
        if (mark.Holder != before.Holder)
        {
            writer.Write(mark.Holder);
        }

        if (mark.DueMs != before.DueMs)
        {
            writer.Write7BitEncodedInt64(Math.Clamp(mark.DueMs, 0, TimeMsMax));
        }

        if (mark.Origin is { Job: var job })
        {
            RecordFields.Write(writer, job.Stream);
            writer.Write(job.Sequence.Value);
            writer.Write(job.Index);
        }

        if (mark.Origin?.RetriedMs > 0)
        {
            writer.Write7BitEncodedInt64(Math.Min(mark.Origin.RetriedMs, TimeMsMax));
        }

        if (mark.Term != before.Term)
        {
            writer.Write7BitEncodedInt64(mark.Term);
        }
    }

    private static IEnumerable<(JobId, Mark)> ReadMarks(BinaryReader reader, long term)
    {
        Mark mark = new() { Term = term };
        for (JobId? last = null; (last = ReadId(reader, last)) is { } id;)
        {
            int flags = reader.ReadByte();
            reader.ReadByte(); // unused
            mark = new Mark(
                Count: (int)reader.ReadNumber(Mark.NumberMax),
                Version: (int)reader.ReadNumber(Mark.NumberMax),
                Holder: (flags & NewHolder) == 0 ? mark.Holder : reader.ReadUInt64(),
                DueMs: (flags & NewDue) == 0 ? mark.DueMs : reader.ReadNumber(TimeMsMax),
                Suspicion: (Suspicion)(flags & SuspicionBits),
                Origin: ReadOrigin(reader, flags))
            {
                Term = (flags & NewTerm) == 0 ? mark.Term : reader.ReadNumber(TimeMsMax),
            };
            yield return (id, mark);
        }
    }

    private static Origin? ReadOrigin(BinaryReader reader, int flags)
    {
        if ((flags & HasOrigin) == 0)
        {
            return (flags & HasRetryTime) == 0 ? null : throw new InvalidDataException();
        }

        StreamId stream = RecordFields.ReadStream(reader);
        Offset at = RecordFields.ReadOffset(reader);
        long retriedMs = (flags & HasRetryTime) == 0 ? 0 : reader.ReadNumber(TimeMsMax);
        return new Origin(new MessagePosition(stream, new Sequence(at.Sequence), at.Index), retriedMs);
    }
}
