using System.Buffers.Binary;
using System.Numerics;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>The 64 partitions by which records of version 1 keep their offsets. A set of partitions is a 64-bit mask.</summary>
internal static class Partitions
{
    public const int Count = 64;
    public const ulong All = ulong.MaxValue;

    /// <summary>Jobs with one key share a partition. Jobs without a key are spread by their position.</summary>
    public static int Of(in Delivery job)
    {
        ReadOnlySpan<byte> key = job.Message.Key.IsEmpty ? Envelope.TransferIn(job.Message) : job.Message.Key.Span;
        return (int)(Hashes.Mix(key.IsEmpty
            ? unchecked(NumberOf(job.Stream) + (job.Sequence.Value << 20) + (ulong)job.Position)
            : Hashes.Of(key)) % Count);
    }

    public static ulong Bit(int partition) => 1UL << partition;

    public static IEnumerable<int> In(ulong mask)
    {
        for (; mask != 0; mask &= mask - 1)
        {
            yield return BitOperations.TrailingZeroCount(mask);
        }
    }

    private static ulong NumberOf(StreamId stream)
    {
        Span<byte> bytes = stackalloc byte[Digest.Length];
        stream.Digest.CopyTo(bytes);
        return BinaryPrimitives.ReadUInt64LittleEndian(bytes);
    }
}
