using System.Buffers.Binary;
using System.Runtime.CompilerServices;

namespace Bft.Crypto.MultiBuffer;

/// <summary>SHA-256 (FIPS 180-4, section 6.2) of several messages side by side, one in each lane of a vector.</summary>
/// <remarks>The methods are compiled with full optimisation at once, because unoptimised vector code is very slow.</remarks>
[SkipLocalsInit]
internal static unsafe class LaneKernel<TVector, TLanes>
    where TVector : unmanaged
    where TLanes : struct, ILanes<TVector>
{
    private const int BlockBytes = 64;
    private const int StateWords = 8;
    private const int Rounds = 64;

    private static ReadOnlySpan<uint> InitialState =>
    [
        0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
    ];

    private static ReadOnlySpan<uint> RoundConstants =>
    [
        0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
        0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
        0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
        0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
        0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
        0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
        0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
        0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
    ];

    /// <inheritdoc cref="LaneHash"/>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static void Hash(byte prefix, ReadOnlySpan<byte> data, ReadOnlySpan<Piece> pieces, Span<Digest> digests)
    {
        int lanes = sizeof(TVector) / sizeof(uint);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(pieces.Length, lanes, nameof(pieces));
        byte* memory = stackalloc byte[(StateWords + Rounds + 1) * sizeof(TVector)];
        TVector* state = (TVector*)(memory + sizeof(TVector) - ((nuint)memory % (nuint)sizeof(TVector))); // aligned
        byte* edges = stackalloc byte[lanes * BlockBytes];
        byte** blocks = stackalloc byte*[lanes];
        for (int word = 0; word < StateWords; word++)
        {
            state[word] = TLanes.Broadcast(InitialState[word]);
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

                Compress(state, state + StateWords, blocks);
                for (int i = 1; i < run; i++)
                {
                    for (int lane = 0; lane < active; lane++)
                    {
                        blocks[lane] += BlockBytes;
                    }

                    Compress(state, state + StateWords, blocks);
                }

                for (block += run; active > 0 && pieces[active - 1].Blocks == block; active--)
                {
                    digests[pieces[active - 1].Index] = DigestOf((uint*)state + active - 1, lanes);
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

    [MethodImpl(MethodImplOptions.AggressiveOptimization | MethodImplOptions.NoInlining)]
    private static void Schedule(TVector* words, byte** blocks)
    {
        unchecked
        {
            for (int t = 0; t < 16; t += 4)
            {
                TLanes.LoadFourWords(blocks, t * sizeof(uint), words + t);
            }

            for (int t = 0; t < Rounds; t++)
            {
                TVector* w = words + t;
                if (t < Rounds - 16)
                {
                    w[16] = TLanes.Add(TLanes.Add(w[0], TLanes.SmallSigma0(w[1])), TLanes.Add(w[9], TLanes.SmallSigma1(w[14])));
                }

                // No later word needs this one, so it can take its round's constant.
                w[0] = TLanes.Add(w[0], TLanes.Broadcast(RoundConstants[t]));
            }
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization | MethodImplOptions.NoInlining)]
    private static void Compress(TVector* state, TVector* words, byte** blocks)
    {
        Schedule(words, blocks);
        TVector a = state[0], b = state[1], c = state[2], d = state[3], e = state[4], f = state[5], g = state[6], h = state[7];
        for (int t = 0; t < Rounds; t += 8)
        {
            Round(a, b, c, ref d, e, f, g, ref h, words[t]);
            Round(h, a, b, ref c, d, e, f, ref g, words[t + 1]);
            Round(g, h, a, ref b, c, d, e, ref f, words[t + 2]);
            Round(f, g, h, ref a, b, c, d, ref e, words[t + 3]);
            Round(e, f, g, ref h, a, b, c, ref d, words[t + 4]);
            Round(d, e, f, ref g, h, a, b, ref c, words[t + 5]);
            Round(c, d, e, ref f, g, h, a, ref b, words[t + 6]);
            Round(b, c, d, ref e, f, g, h, ref a, words[t + 7]);
        }

        state[0] = TLanes.Add(state[0], a);
        state[1] = TLanes.Add(state[1], b);
        state[2] = TLanes.Add(state[2], c);
        state[3] = TLanes.Add(state[3], d);
        state[4] = TLanes.Add(state[4], e);
        state[5] = TLanes.Add(state[5], f);
        state[6] = TLanes.Add(state[6], g);
        state[7] = TLanes.Add(state[7], h);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Round(TVector a, TVector b, TVector c, ref TVector d, TVector e, TVector f, TVector g, ref TVector h, TVector word)
    {
        TVector sum = TLanes.Add(TLanes.Add(TLanes.Add(h, word), TLanes.Choose(e, f, g)), TLanes.BigSigma1(e));
        d = TLanes.Add(d, sum);
        h = TLanes.Add(sum, TLanes.Add(TLanes.BigSigma0(a), TLanes.Majority(a, b, c)));
    }
}
