using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;

namespace Bft.Crypto.MultiBuffer;

/// <summary>Eight lanes. AVX2 has no rotation, so each takes two shifts.</summary>
internal readonly unsafe struct Avx2Lanes : ILanes<Vector256<uint>>
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector256<uint> Broadcast(uint word) => Vector256.Create(word);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector256<uint> Add(Vector256<uint> x, Vector256<uint> y) => x + y;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector256<uint> Choose(Vector256<uint> x, Vector256<uint> y, Vector256<uint> z) =>
        z ^ (x & (y ^ z));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector256<uint> Majority(Vector256<uint> x, Vector256<uint> y, Vector256<uint> z) =>
        (x & y) | (z & (x | y));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector256<uint> BigSigma0(Vector256<uint> x) =>
        Rotate(x, 2) ^ Rotate(x, 13) ^ Rotate(x, 22);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector256<uint> BigSigma1(Vector256<uint> x) =>
        Rotate(x, 6) ^ Rotate(x, 11) ^ Rotate(x, 25);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector256<uint> SmallSigma0(Vector256<uint> x) =>
        Rotate(x, 7) ^ Rotate(x, 18) ^ (x >>> 3);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector256<uint> SmallSigma1(Vector256<uint> x) =>
        Rotate(x, 17) ^ Rotate(x, 19) ^ (x >>> 10);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void LoadFourWords(byte** blocks, int offset, Vector256<uint>* words)
    {
        Vector256<uint> a = Load(blocks, offset), b = Load(blocks + 1, offset);
        Vector256<uint> c = Load(blocks + 2, offset), d = Load(blocks + 3, offset);

        // Transposes the four by four words in each 128-bit part.
        Vector256<ulong> lowAb = Avx2.UnpackLow(a, b).AsUInt64(), highAb = Avx2.UnpackHigh(a, b).AsUInt64();
        Vector256<ulong> lowCd = Avx2.UnpackLow(c, d).AsUInt64(), highCd = Avx2.UnpackHigh(c, d).AsUInt64();
        words[0] = Avx2.UnpackLow(lowAb, lowCd).AsUInt32();
        words[1] = Avx2.UnpackHigh(lowAb, lowCd).AsUInt32();
        words[2] = Avx2.UnpackLow(highAb, highCd).AsUInt32();
        words[3] = Avx2.UnpackHigh(highAb, highCd).AsUInt32();
    }

    /// <summary>Reads 16 bytes of every fourth block, and reverses the bytes of each word.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector256<uint> Load(byte** blocks, int offset)
    {
        Vector256<byte> bytes = Vector256.Create(Vector128.Load(blocks[0] + offset), Vector128.Load(blocks[4] + offset));
        Vector256<byte> order = Vector256.Create(Vector128.Create(0x0405060700010203, 0x0C0D0E0F08090A0B)).AsByte();
        return Avx2.Shuffle(bytes, order).AsUInt32();
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector256<uint> Rotate(Vector256<uint> x, [ConstantExpected] int bits) => (x >>> bits) | (x << (32 - bits));
}
