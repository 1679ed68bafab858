namespace Bft.Storage;

/// <summary>Chooses the filler that is written ahead of a run of small blocks.</summary>
/// <remarks>
/// The flush of a block that lengthens its file must also write the file system's own records, and takes about twice as long as
/// one that overwrites. The filler is not zeros, so that a start can tell it from a block that the disk has wiped (P7).
/// </remarks>
internal sealed class Prefill(long segmentBytes)
{
    private const byte Value = 0xF1;
    private const int SmallBlockBytes = 16 * 1024;

    /// <summary>So many small blocks in a row make it likely that as many will follow.</summary>
    private const int RunMin = 8;

    private const int PagesMax = 64;

    private int _run;

    /// <summary>Where the filler of the current segment ends.</summary>
    public long End { get; private set; }

    private static byte[] Filler => field ??= [.. Enumerable.Repeat(Value, (PagesMax + 1) * BlockHeader.Alignment)];

    public static bool IsFiller(ReadOnlySpan<byte> bytes) => !bytes.IsEmpty && !bytes.ContainsAnyExcept(Value);

    /// <summary>Returns what must be written behind a block. The first block of a segment has the offset 0.</summary>
    public ReadOnlyMemory<byte> After(long offset, long end)
    {
        if (offset == 0)
        {
            End = 0;
            _run = 0;
        }

        _run = end - offset <= SmallBlockBytes ? Math.Min(_run + 1, PagesMax) : 0;
        long pageEnd = BlockHeader.Aligned(end);
        if (end <= End)
        {
            // Otherwise the system would have to read the rest of the page.
            return Filler.AsMemory(0, (int)(pageEnd - end));
        }

        if (_run < RunMin || pageEnd >= segmentBytes)
        {
            return default;
        }

        End = Math.Min(pageEnd + ((long)_run * BlockHeader.Alignment), BlockHeader.Aligned(segmentBytes));
        return Filler.AsMemory(0, (int)(End - end));
    }
}
