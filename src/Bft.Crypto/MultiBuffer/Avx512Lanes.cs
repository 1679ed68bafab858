using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;

namespace Bft.Crypto.MultiBuffer;

/// <summary>Sixteen lanes. The constants of ternary logic are truth tables.</summary>
internal readonly unsafe struct Avx512Lanes : ILanes<Vector512<uint>>
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector512<uint> Broadcast(uint word) => Vector512.Create(word);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector512<uint> Add(Vector512<uint> x, Vector512<uint> y) => x + y;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector512<uint> Choose(Vector512<uint> x, Vector512<uint> y, Vector512<uint> z) =>
        Avx512F.TernaryLogic(x, y, z, 0xCA);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector512<uint> Majority(Vector512<uint> x, Vector512<uint> y, Vector512<uint> z) =>
        Avx512F.TernaryLogic(x, y, z, 0xE8);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector512<uint> BigSigma0(Vector512<uint> x) =>
        Xor(Avx512F.RotateRight(x, 2), Avx512F.RotateRight(x, 13), Avx512F.RotateRight(x, 22));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector512<uint> BigSigma1(Vector512<uint> x) =>
        Xor(Avx512F.RotateRight(x, 6), Avx512F.RotateRight(x, 11), Avx512F.RotateRight(x, 25));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector512<uint> SmallSigma0(Vector512<uint> x) =>
        Xor(Avx512F.RotateRight(x, 7), Avx512F.RotateRight(x, 18), x >>> 3);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Vector512<uint> SmallSigma1(Vector512<uint> x) =>
        Xor(Avx512F.RotateRight(x, 17), Avx512F.RotateRight(x, 19), x >>> 10);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void LoadFourWords(byte** blocks, int offset, Vector512<uint>* words)
    {
        Vector512<uint> a = Load(blocks, offset), b = Load(blocks + 1, offset);
        Vector512<uint> c = Load(blocks + 2, offset), d = Load(blocks + 3, offset);

        // Transposes the four by four words in each 128-bit part.
        Vector512<ulong> lowAb = Avx512F.UnpackLow(a, b).AsUInt64(), highAb = Avx512F.UnpackHigh(a, b).AsUInt64();
        Vector512<ulong> lowCd = Avx512F.UnpackLow(c, d).AsUInt64(), highCd = Avx512F.UnpackHigh(c, d).AsUInt64();
        words[0] = Avx512F.UnpackLow(lowAb, lowCd).AsUInt32();
        words[1] = Avx512F.UnpackHigh(lowAb, lowCd).AsUInt32();
        words[2] = Avx512F.UnpackLow(highAb, highCd).AsUInt32();
        words[3] = Avx512F.UnpackHigh(highAb, highCd).AsUInt32();
    }

    /// <summary>Reads 16 bytes of every fourth block, and reverses the bytes of each word.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector512<uint> Load(byte** blocks, int offset)
    {
        Vector512<byte> bytes = Vector128.Load(blocks[0] + offset).ToVector256Unsafe().ToVector512Unsafe();
        bytes = Avx512F.InsertVector128(bytes, Vector128.Load(blocks[4] + offset), 1);
        bytes = Avx512F.InsertVector128(bytes, Vector128.Load(blocks[8] + offset), 2);
        bytes = Avx512F.InsertVector128(bytes, Vector128.Load(blocks[12] + offset), 3);
        Vector512<byte> order = Vector512.Create(Vector128.Create(0x0405060700010203, 0x0C0D0E0F08090A0B)).AsByte();
        return Avx512BW.Shuffle(bytes, order).AsUInt32();
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector512<uint> Xor(Vector512<uint> x, Vector512<uint> y, Vector512<uint> z) =>
        Avx512F.TernaryLogic(x, y, z, 0x96);
}
