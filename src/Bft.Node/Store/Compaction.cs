using Bft.Storage;

namespace Bft.Node;

/// <summary>S2: chooses the segments that hold little, and moves that out of them, so that they can be deleted.</summary>
/// <remarks>One instance serves one look at the journal.</remarks>
internal sealed class Compaction(BatchStore store, Journal journal)
{
    /// <summary>Pages that are put together in one checkpoint, so that they do not lie in ever more small files. Unit: bytes.</summary>
    private const long MergedBytesMax = 4 << 20;

    /// <summary>An earlier checkpoint may keep this much beside its pages, however few those are. Unit: bytes.</summary>
    private const long PageSlackBytes = 1 << 20;

    /// <summary>The most evicted segments that are brought back at once to be compacted.</summary>
    private const int EvictedMax = 4;

    /// <summary>The segments that <see cref="Run"/> has emptied, or would empty if they were local (S4).</summary>
    public List<long> Wanted { get; } = [];

    private Dictionary<long, LiveRecords> Live => field ??= store.Use.Measure(store.Streams);

    /// <summary>About how many bytes retention has deleted that still lie on the disk.</summary>
    /// <param name="segmentBytes">The size of a segment.</param>
    /// <param name="wasCompacted">Whether the journal was compacted at some time.</param>
    public long DeletedBytes(long segmentBytes, bool wasCompacted)
    {
        long bytes = store.Streams.Sum(log => log.Index.BodyBytes(log.FirstKept, log.Floor));

        // The index has forgotten where moved batches were, and those whose history was deleted.
        return wasCompacted || store.Streams.Any(log => !log.FirstKept.IsFirst) ? bytes + UnusedBytes(segmentBytes) : bytes;
    }

    /// <summary>Returns what moving the small records out of their half-empty segments would give back.</summary>
    /// <param name="bytesMin">If it cannot be this much, the result is 0, which spares a start from opening the files.</param>
    public long PaddingBytes(long bytesMin)
    {
        long[] suspects = [.. Live.Keys.Where(number => Live[number].AreSmall)];
        return suspects.Sum(number => Live[number].Rows) * BlockHeader.Alignment < bytesMin
            ? 0
            : EmptiestFirst(suspects).Where(segment => segment.IsPadded).Sum(segment => segment.Unused);
    }

    /// <summary>Segments that the index names and the journal lacks. Their files were gone at the start.</summary>
    public long[] MissingSegments() => [.. Live.Keys.Where(number => !journal.Keeps(number))];

    /// <summary>Segments that hold pages, in either copy.</summary>
    public HashSet<long> PageSegments() => [.. Pages().Keys.SelectMany(first => (long[])[first, first + 1])];

    /// <summary>Has the next checkpoint write some pages anew, so that the earlier checkpoints with them can be deleted.</summary>
    public void MergePages()
    {
        SortedDictionary<long, long> pages = Pages();
        HashSet<long> merged = [];
        long bytes = 0;

        // The newest pages are put together when there are as many as in the checkpoint before them.
        foreach ((long segment, long more) in pages.Reverse())
        {
            if ((merged.Count > 0 && more > bytes) || bytes + more > MergedBytesMax)
            {
                break;
            }

            merged.Add(segment);
            bytes += more;
        }

        if (merged.Count == 1)
        {
            merged.Clear();
        }

        foreach ((long segment, long more) in pages.OrderBy(each => each.Value))
        {
            if (bytes <= MergedBytesMax && journal.LengthOf(segment) - more > Math.Max(more, PageSlackBytes) && merged.Add(segment))
            {
                bytes += more;
            }
        }

        if (merged.Count > 0)
        {
            store.MovePages(page => merged.Contains(page.At.Segment));
        }
    }

    /// <summary>Moves what lies in segments that hold little, those that hold least first, a part of it at a time: whoever is served waits meanwhile. Durable when it returns.</summary>
    /// <returns>Whether there is more to move.</returns>
    /// <remarks>
    /// Half-empty ones with large records are moved when too much of all is unused, and no sooner: retention works its way
    /// through them, and soon has most of them whole.
    /// </remarks>
    public bool Run(long segmentBytes)
    {
        List<long> leaving = [];
        long work = 0;
        long workMax = Math.Max(segmentBytes, 2 * journal.CheckpointBytes); // or the checkpoints between the parts would cost more than they
        Segment[] segments = [.. Segments().Where(segment => segment.Number < journal.CurrentSegment || segment.IsPadded)];
        long unused = segments.Sum(segment => segment.Unused);
        long unusedMax = Math.Max(2 * segmentBytes, segments.Sum(segment => segment.Live.Bytes) / 2);
        int evicted = 0;
        foreach (Segment segment in segments)
        {
            bool isCheap = 16 * segment.Live.Bytes <= segmentBytes;
            if (!(isCheap || segment.IsPadded || (segment.IsHalfEmpty && unused > unusedMax)))
            {
                continue;
            }

            // The choice of the next segments must not depend on where this one is, or it would change back and forth.
            unused -= segment.Unused;
            if (journal.IsEvicted(segment.Number))
            {
                if (IsWorthFetching(segment) && evicted++ < EvictedMax)
                {
                    Wanted.Add(segment.Number);
                }

                continue;
            }

            Wanted.Add(segment.Number);

            // A part that took only a small segment would write another small one, and the next part would take only that.
            if (work + segment.Work > workMax && 2 * work >= workMax)
            {
                return Empty(leaving);
            }

            work += segment.Work;
            leaving.Add(segment.Number);
        }

        Empty(leaving);
        return false;
    }

    /// <summary>S5: returns about how many bytes <see cref="Reclaim"/> would give back in the end.</summary>
    public long ReclaimableBytes(long freeBytes) => Sparse(freeBytes).Sum(segment => segment.Unused);

    /// <summary>S5: does what <see cref="Run"/> does, but for less gain, and only as far as the free space allows.</summary>
    public bool Reclaim(long segmentBytes, long freeBytes)
    {
        long moved = 0;
        foreach (Segment segment in Sparse(freeBytes).Where(one => one.Number < journal.CurrentSegment && one.Live.Bytes > 0))
        {
            moved += segment.Live.Bytes;
            if (Wanted.Count > 0 && moved > Math.Min(segmentBytes, freeBytes / 2))
            {
                return Empty(Wanted);
            }

            Wanted.Add(segment.Number);
        }

        Empty(Wanted);
        return false;
    }

    private bool Empty(List<long> segments) => new RecordMover(store, journal).Empty([.. segments.Order()]);

    /// <summary>Returns the segments of which something is needed, the emptiest first.</summary>
    private IEnumerable<Segment> Segments() => EmptiestFirst(Live.Keys);

    private IEnumerable<Segment> EmptiestFirst(IEnumerable<long> numbers) => numbers
        .Select(number => new Segment(number, Live.GetValueOrDefault(number), journal.LengthOf(number)))
        .OrderBy(segment => segment.Live.Bytes).ThenBy(segment => segment.Number);

    /// <summary>Returns the local segments of which an eighth is unused and whose rest has room, the emptiest first.</summary>
    private IEnumerable<Segment> Sparse(long freeBytes) =>
        EmptiestFirst(journal.Archive.Concat(journal.Segments.Select(one => one.Segment))
                .Except(PageSegments()).Except(journal.CheckpointSegments).Where(segment => !journal.IsEvicted(segment)))
            .Where(one => one.Unused > (one.Live.Bytes / 7) + BlockHeader.Alignment && one.Live.Bytes <= freeBytes / 2);

    /// <summary>Adds up the old segments that nothing needs, and the unused parts of those that are at least half empty.</summary>
    private long UnusedBytes(long segmentBytes) =>
        EmptiestFirst(journal.Archive.Except(PageSegments()).Except(journal.CheckpointSegments))
            .Sum(segment => segment.Live.Rows == 0 ? segmentBytes : segment.IsHalfEmpty ? segment.Unused : 0);

    /// <summary>
    /// A segment that is merely small is not. Compaction itself writes such segments, and would fetch them for ever.
    /// </summary>
    private bool IsWorthFetching(Segment segment) =>
        !journal.Tier!.IsMissing(segment.Number) && segment.Unused > Math.Max(segment.Live.Bytes, 2 * BlockHeader.Alignment);

    /// <summary>Bytes of pages by the segment of their first copy.</summary>
    private SortedDictionary<long, long> Pages() => new(store.Streams.SelectMany(log => log.Index.Pages).Where(page => page.IsWritten)
        .AggregateBy(page => page.At.Segment, 0L, (bytes, page) => bytes + page.At.Length).ToDictionary());

    private readonly record struct Segment(long Number, LiveRecords Live, long Length)
    {
        public long Unused => Math.Max(0, Length - Live.Bytes);

        public bool IsHalfEmpty => 2 * Live.Bytes <= Length;

        /// <summary>It is half empty and its records are small, as when each came in a block of its own.</summary>
        public bool IsPadded => IsHalfEmpty && Live.AreSmall;

        /// <summary>About how many bytes the disk reads to empty it, since it reads at least a block for each record.</summary>
        public long Work => Math.Min(Length, Live.Bytes + (Live.Rows * BlockHeader.Alignment));
    }
}
