namespace Bft.Storage;

/// <summary>How a journal is created and laid out.</summary>
internal sealed record JournalOptions
{
    public const int OpenSegmentsByDefault = 128;

    /// <value>The id of the journal if the directory holds none yet; otherwise unused. Random bytes, not zero.</value>
    public required JournalId NewId { get; init; }

    /// <value>A segment that has this many bytes takes no further commit. Default 64 MiB, at least 4 KiB. The last commit may exceed it.</value>
    public long SegmentBytes { get; init; } = 64L << 20;

    /// <value>What a new segment takes of the disk at once, so that a commit within it finds room. Default and most: a whole segment.</value>
    public long ReservedBytes { get; init; } = long.MaxValue;

    /// <value>The last bytes written stay in the page cache, for those who read along or come back soon; what is further behind need not. Default 256 MiB, at least 0.</value>
    public long CachedBytes { get; init; } = 256L << 20;

    /// <value>The most segments that are open for reading, each with a file descriptor. Default 128, at least 1.</value>
    public int OpenSegmentsMax { get; init; } = OpenSegmentsByDefault;

    /// <summary>A witness compacts its journal once small commits have left this much of their blocks empty.</summary>
    internal long PaddingBytesMax { get; init; } = 16L << 20;

    /// <summary>The object store that holds old segments. Null keeps all of them on the disk.</summary>
    internal ISegmentTier? Tier { get; init; }
}
