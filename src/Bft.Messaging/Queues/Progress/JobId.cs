using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>The first 12 bytes of a stream's id. They keep records small, and no publisher can match another's.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 4)]
internal readonly record struct StreamKey(ulong High, uint Low)
{
    public static StreamKey Of(StreamId stream)
    {
        Span<byte> id = stackalloc byte[Digest.Length];
        stream.Digest.CopyTo(id);
        return new StreamKey(BinaryPrimitives.ReadUInt64LittleEndian(id), BinaryPrimitives.ReadUInt32LittleEndian(id[8..]));
    }

    public override int GetHashCode() => unchecked(HashCode.Combine((int)High, (int)(High >> 32)));
}

/// <summary>Names a job by its place in its stream. A retried dead letter is named by the dead letter's place.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 4)]
internal readonly record struct JobId(StreamKey Stream, Offset At)
{
    public static IComparer<JobId> Order { get; } = Comparer<JobId>.Create(Compare);

    public static JobId Of(MessagePosition position) => new(StreamKey.Of(position.Stream), Offset.Before(position));

    public static int Compare(JobId left, JobId right) =>
        left.Stream.High != right.Stream.High ? left.Stream.High.CompareTo(right.Stream.High)
        : left.Stream.Low != right.Stream.Low ? left.Stream.Low.CompareTo(right.Stream.Low)
        : left.At.Sequence != right.At.Sequence ? left.At.Sequence.CompareTo(right.At.Sequence)
        : left.At.Index.CompareTo(right.At.Index);

    /// <summary>Returns the range of this job alone. That of a batch's last job reaches to the next batch.</summary>
    public JobRange Range(bool endsBatch) =>
        new(Stream, At, endsBatch ? new Offset(At.Sequence + 1, 0) : new Offset(At.Sequence, At.Index + 1));

    public override int GetHashCode() => unchecked(HashCode.Combine((int)Stream.High, (int)At.Sequence, At.Index));
}

/// <summary>The jobs of one stream from one offset up to, and not including, another.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 4)]
internal readonly record struct JobRange(StreamKey Stream, Offset From, Offset To)
{
    public bool Contains(JobId job) => job.Stream == Stream && !(job.At < From) && job.At < To;
}
