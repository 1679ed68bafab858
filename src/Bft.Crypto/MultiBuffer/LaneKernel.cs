using System.Buffers.Binary;
using System.Runtime.CompilerServices;

namespace Bft.Crypto.MultiBuffer;

/// <summary>SHA-256 (FIPS 180-4, section 6.2) of several messages side by side, one in each lane of a vector.</summary>
/// <remarks>The methods are compiled with full optimisation at once, because unoptimised vector code is very slow.</remarks>
[SkipLocalsInit]
internal static unsafe class LaneKernel<TCompression>
    where TCompression : struct, ICompression
{
    private const int BlockBytes = 64;
    private const int StateWords = 8;

    private static ReadOnlySpan<uint> InitialState =>
    [
        0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
    ];

    /// <inheritdoc cref="LaneHash"/>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static void Hash(byte prefix, ReadOnlySpan<byte> data, ReadOnlySpan<Piece> pieces, Span<Digest> digests)
    {
        int lanes = TCompression.Lanes, vectorBytes = lanes * sizeof(uint);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(pieces.Length, lanes, nameof(pieces));
        byte* memory = stackalloc byte[(StateWords + ICompression.Rounds + 1) * vectorBytes];
        uint* state = (uint*)(memory + vectorBytes - ((nuint)memory % (nuint)vectorBytes)); // aligned
        byte* edges = stackalloc byte[lanes * BlockBytes];
        byte** blocks = stackalloc byte*[lanes];
        for (int word = 0; word < StateWords; word++)
        {
            new Span<uint>(state + (word * lanes), lanes).Fill(InitialState[word]);
        }

        // A lane without a message hashes whatever its last block holds, and nobody reads the result.
        for (int lane = 0; lane < lanes; lane++)
        {
            blocks[lane] = edges;
        }

        fixed (byte* start = data)
        {
            for (int block = 0, active = pieces.Length; active > 0;)
            {
                // The prefix shifts a piece by one byte. Only its first and last blocks have to be assembled.
                long at = ((long)block * BlockBytes) - 1;
                int run = int.MaxValue;
                for (int lane = 0; lane < active; lane++)
                {
                    ReadOnlySpan<byte> bytes = data.Slice(pieces[lane].Offset, pieces[lane].Length);
                    int whole = block == 0 ? 0 : (int)((bytes.Length - at) / BlockBytes);
                    run = Math.Min(run, Math.Max(whole, 1));
                    blocks[lane] = whole > 0
                        ? start + pieces[lane].Offset + at
                        : Assemble(prefix, bytes, at, block == pieces[lane].Blocks - 1, edges + (lane * BlockBytes));
                }

                TCompression.Compress(state, state + (StateWords * lanes), blocks);
                for (int i = 1; i < run; i++)
                {
                    for (int lane = 0; lane < active; lane++)
                    {
                        blocks[lane] += BlockBytes;
                    }

                    TCompression.Compress(state, state + (StateWords * lanes), blocks);
                }

                for (block += run; active > 0 && pieces[active - 1].Blocks == block; active--)
                {
                    digests[pieces[active - 1].Index] = DigestOf(state + active - 1, lanes);
                }
            }
        }
    }

    /// <summary>Writes the block that begins at this offset of the bytes, with the prefix and the padding.</summary>
    private static byte* Assemble(byte prefix, ReadOnlySpan<byte> bytes, long at, bool isLast, byte* memory)
    {
        Span<byte> block = new(memory, BlockBytes);
        block.Clear();
        Span<byte> rest = block;
        if (at < 0)
        {
            block[0] = prefix;
            rest = block[1..];
            at = 0;
        }

        if (at <= bytes.Length)
        {
            int count = Math.Min(rest.Length, bytes.Length - (int)at);
            bytes.Slice((int)at, count).CopyTo(rest);
            if (count < rest.Length)
            {
                rest[count] = 0x80;
            }
        }

        if (isLast)
        {
            BinaryPrimitives.WriteInt64BigEndian(block[^sizeof(long)..], (bytes.Length + 1L) * 8);
        }

        return memory;
    }

    private static Digest DigestOf(uint* firstWord, int lanes)
    {
        Span<byte> digest = stackalloc byte[Digest.Length];
        for (int word = 0; word < StateWords; word++)
        {
            BinaryPrimitives.WriteUInt32BigEndian(digest[(word * sizeof(uint))..], firstWord[word * lanes]);
        }

        return new Digest(digest);
    }
}
