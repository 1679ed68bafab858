using System.Buffers;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;

namespace Bft.Crypto.MultiBuffer;

/// <summary>Hashes at most one piece for each lane. The pieces must be sorted, the longest first.</summary>
internal delegate void LaneHash(byte prefix, ReadOnlySpan<byte> data, ReadOnlySpan<Piece> pieces, Span<Digest> digests);

/// <summary>Hashes many pieces, each either in a vector's lane or with the framework, whichever is faster.</summary>
/// <param name="Name">The instruction set.</param>
/// <param name="Lanes">How many pieces the kernel takes.</param>
/// <param name="Kernel">Hashes them.</param>
internal sealed record MultiHash(string Name, int Lanes, LaneHash Kernel)
{
    /// <summary>The kernels that this processor can run, the widest first.</summary>
    public static MultiHash[] Supported => LinkedKernels.ArePresent ? LinkedKernels.Supported
        : Avx512BW.IsSupported ? [Wide, Narrow] : Avx2.IsSupported ? [Narrow] : [];

    private static MultiHash Wide => new("AVX-512", 16, LaneKernel<VectorCompression<Vector512<uint>, Avx512Lanes>>.Hash);

    private static MultiHash Narrow => new("AVX2", 8, LaneKernel<VectorCompression<Vector256<uint>, Avx2Lanes>>.Hash);

    /// <summary>How many blocks the framework hashes while the kernel hashes one in each lane. Zero always chooses the kernel.</summary>
    public double BreakEven { get; init; }

    public void Hash(byte prefix, ReadOnlySpan<byte> data, ReadOnlySpan<Range> ranges, Span<Digest> digests)
    {
        Piece[] rented = ArrayPool<Piece>.Shared.Rent(ranges.Length);
        Span<Piece> pieces = rented.AsSpan(0, ranges.Length);
        for (int i = 0; i < ranges.Length; i++)
        {
            (int offset, int length) = ranges[i].GetOffsetAndLength(data.Length);
            pieces[i] = new Piece(i, offset, length);
        }

        // A group takes as long as its longest piece, so pieces of similar length go together.
        pieces.Sort(Piece.LongestFirst);
        while (!pieces.IsEmpty)
        {
            Span<Piece> group = pieces[..Math.Min(Lanes, pieces.Length)];
            if (BlocksOf(group) > BreakEven * group[0].Blocks)
            {
                Kernel(prefix, data, group, digests);
                pieces = pieces[group.Length..];
            }
            else
            {
                digests[group[0].Index] = Sha256.Hash(prefix, data.Slice(group[0].Offset, group[0].Length));
                pieces = pieces[1..];
            }
        }

        ArrayPool<Piece>.Shared.Return(rented);
    }

    private static long BlocksOf(ReadOnlySpan<Piece> pieces)
    {
        long blocks = 0;
        foreach (Piece piece in pieces)
        {
            blocks += piece.Blocks;
        }

        return blocks;
    }
}
