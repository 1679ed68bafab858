using System.Runtime.InteropServices;

namespace Bft.Crypto.MultiBuffer;

/// <summary>A part of a buffer that is hashed behind a prefix of one byte.</summary>
/// <param name="Index">The place of its digest.</param>
/// <param name="Offset">Where it begins in the buffer.</param>
/// <param name="Length">Its length in bytes.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Piece(int Index, int Offset, int Length)
{
    /// <summary>The 64-byte blocks that hold the prefix, the piece, the end mark and the length.</summary>
    public int Blocks => (int)((1L + Length + 1 + sizeof(long) + 63) / 64);

    public static int LongestFirst(Piece one, Piece other) =>
        one.Length == other.Length ? one.Index.CompareTo(other.Index) : other.Length.CompareTo(one.Length);
}
