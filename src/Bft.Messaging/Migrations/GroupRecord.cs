using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>A delivery of a job after its first one. It is recorded before it happens, so a crash cannot reset the count.</summary>
/// <param name="Partition">The job's partition.</param>
/// <param name="Count">The number of deliveries, including this one.</param>
/// <param name="IsAlone">Whether no other job ran in that process, so that a crash was this job's doing.</param>
internal readonly record struct Attempt(int Partition, int Count, bool IsAlone);

/// <summary>A group record of version 1, as release 0.2.0 wrote it. It holds all that its member knew of the progress.</summary>
/// <param name="Run">A random number for the member's process.</param>
/// <param name="IsLeaving">Whether this is its last record.</param>
/// <param name="Held">The partitions that it works on.</param>
/// <param name="Done">All jobs below these offsets are acknowledged or dead letters.</param>
/// <param name="Started">Jobs below these offsets may have been delivered.</param>
/// <param name="Attempts">The unfinished jobs that were delivered more than once.</param>
internal sealed record GroupRecord(
    ulong Run, bool IsLeaving, ulong Held, OffsetTable Done, OffsetTable Started, IReadOnlyDictionary<MessagePosition, Attempt> Attempts)
{
    public const int AttemptsMax = 16_384;

    private const byte Version = 1;

    /// <summary>Returns null for bytes that are no record of this version.</summary>
    public static GroupRecord? TryParse(byte[] bytes)
    {
        using BinaryReader reader = new(new MemoryStream(bytes));
        try
        {
            if (reader.ReadByte() != Version)
            {
                return null;
            }

            Dictionary<MessagePosition, Attempt> attempts = [];
            GroupRecord record = new(
                reader.ReadUInt64(), reader.ReadBoolean(), reader.ReadUInt64(), OffsetTable.Read(reader), OffsetTable.Read(reader), attempts);
            for (int count = RecordFields.Bounded(reader.ReadInt32(), AttemptsMax); count > 0; count--)
            {
                (StreamId stream, Offset at) = (RecordFields.ReadStream(reader), RecordFields.ReadOffset(reader));
                attempts[new MessagePosition(stream, new Sequence(at.Sequence), at.Index)] = new Attempt(
                    RecordFields.Bounded(reader.ReadByte(), Partitions.Count - 1), RecordFields.Bounded(reader.ReadInt32(), 1 << 30), reader.ReadBoolean());
            }

            return reader.BaseStream.Position == bytes.Length ? record : null;
        }
        catch (Exception error) when (error is IOException or InvalidDataException)
        {
            return null;
        }
    }

    public byte[] Encode()
    {
        using MemoryStream bytes = new();
        using BinaryWriter writer = new(bytes);
        writer.Write(Version);
        writer.Write(Run);
        writer.Write(IsLeaving);
        writer.Write(Held);
        Done.Write(writer);
        Started.Write(writer);
        writer.Write(Math.Min(Attempts.Count, AttemptsMax));
        foreach ((MessagePosition job, Attempt attempt) in Attempts.Take(AttemptsMax))
        {
            RecordFields.Write(writer, job.Stream);
            writer.Write(job.Sequence.Value);
            writer.Write(job.Index);
            writer.Write((byte)attempt.Partition);
            writer.Write(attempt.Count);
            writer.Write(attempt.IsAlone);
        }

        return bytes.ToArray();
    }
}
