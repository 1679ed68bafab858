using System.Buffers.Binary;
using System.Numerics;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Divides jobs into 64 partitions, and partitions among members. A set of partitions is a 64-bit mask.</summary>
/// <remarks>All members must compute the same, also across versions, so these hashes can never change.</remarks>
internal static class Partitions
{
    public const int Count = 64;
    public const ulong All = ulong.MaxValue;

    /// <summary>Jobs with one key share a partition. Jobs without a key are spread by their position.</summary>
    public static int Of(ReadOnlySpan<byte> key, MessagePosition position) => (int)(Mix(key.IsEmpty
        ? unchecked(NumberOf(position.Stream) + (position.Sequence.Value << 20) + (ulong)position.Index)
        : HashOf(key)) % Count);

    /// <summary>The 64-bit FNV-1a hash.</summary>
    public static ulong HashOf(ReadOnlySpan<byte> bytes)
    {
        ulong hash = 0xcbf29ce484222325;
        foreach (byte next in bytes)
        {
            hash = unchecked((hash ^ next) * 0x100000001b3);
        }

        return hash;
    }

    /// <summary>Highest-random-weight hashing, so that a change of members moves few partitions.</summary>
    public static ulong AssignedTo(ulong own, IEnumerable<ulong> members)
    {
        ulong assigned = All;
        foreach (ulong other in members.Where(other => other != own))
        {
            foreach (int partition in In(assigned).Where(partition => WeightOf(other, partition) > WeightOf(own, partition)))
            {
                assigned &= ~Bit(partition);
            }
        }

        return assigned;
    }

    public static ulong Bit(int partition) => 1UL << partition;

    public static IEnumerable<int> In(ulong mask)
    {
        for (; mask != 0; mask &= mask - 1)
        {
            yield return BitOperations.TrailingZeroCount(mask);
        }
    }

    private static ulong WeightOf(ulong member, int partition) => Mix(member ^ Mix((ulong)partition + 1));

    private static ulong NumberOf(StreamId stream)
    {
        Span<byte> bytes = stackalloc byte[Digest.Length];
        stream.Digest.CopyTo(bytes);
        return BinaryPrimitives.ReadUInt64LittleEndian(bytes);
    }

    /// <summary>The finalizer of SplitMix64.</summary>
    public static ulong Mix(ulong value)
    {
        value = unchecked((value ^ (value >> 30)) * 0xbf58476d1ce4e5b9);
        value = unchecked((value ^ (value >> 27)) * 0x94d049bb133111eb);
        return value ^ (value >> 31);
    }
}
