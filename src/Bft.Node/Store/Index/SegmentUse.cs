using System.Runtime.InteropServices;
using Bft.Storage;

namespace Bft.Node;

/// <summary>Which rows of a page are kept, and how many bytes each of them needs.</summary>
/// <param name="First">The rows below this one are deleted.</param>
/// <param name="FirstWhole">From this row on, the row's own length counts too. Lower slots have lost their bodies.</param>
/// <param name="FixedBytes">What each kept row needs beside that: the statement of a slot.</param>
internal readonly record struct KeptRows(int First, int FirstWhole, int FixedBytes);

/// <summary>What is still needed of a segment.</summary>
internal readonly record struct LiveRecords(long Bytes, long Rows)
{
    public bool AreSmall => 2 * Bytes <= Rows * BlockHeader.Alignment;
}

/// <summary>Adds up what is needed of each segment.</summary>
internal sealed class SegmentTally(IReadOnlyDictionary<long, LiveRecords> start)
{
    private readonly Dictionary<long, LiveRecords> _sums = new(start); // bound: the segments
    private long _segment;
    private long _bytes;
    private long _rows;

    /// <summary>The segments of which something is needed.</summary>
    public Dictionary<long, LiveRecords> Sums
    {
        get
        {
            Settle();
            return _sums;
        }
    }

    public void Add(long segment, long bytes, int rows)
    {
        // Neighbours mostly lie in one segment.
        if (segment != _segment)
        {
            Settle();
            _segment = segment;
        }

        _bytes += bytes;
        _rows += rows;
    }

    private void Settle()
    {
        ref LiveRecords sum = ref CollectionsMarshal.GetValueRefOrAddDefault(_sums, _segment, out _);
        sum = new LiveRecords(sum.Bytes + _bytes, sum.Rows + _rows);
        if (sum == default)
        {
            _sums.Remove(_segment);
        }

        _bytes = 0;
        _rows = 0;
    }
}

/// <summary>S2: knows what the indexes need of each segment, without reading all their pages again.</summary>
/// <remarks>
/// A page never changes, so its rows are counted once. Each measurement looks for pages that are new, that retention
/// has shortened, or that have left their index, and reads only those. So nothing else has to report a change here.
/// The files of a page that has left may be deleted only after the next measurement. Only the journal's owner calls it.
/// </remarks>
internal sealed class SegmentUse(PageCache cache)
{
    private readonly List<IndexPage> _counted = []; // bound: the pages, and those that have left since the last round
    private SegmentTally _paged = new(new Dictionary<long, LiveRecords>());
    private uint _round;

    /// <summary>Returns what something refers to, by segment. The pages themselves are not included.</summary>
    /// <exception cref="StoreDamageException">Neither copy of a page can be read.</exception>
    public Dictionary<long, LiveRecords> Measure(IEnumerable<StreamLog> streams)
    {
        _round++;
        SegmentTally unpaged = new(new Dictionary<long, LiveRecords>());
        foreach (StreamLog log in streams)
        {
            StreamIndex index = log.Index;
            foreach ((IndexPage page, KeptRows kept) in index.KeptPages(log.Floor, log.StatementLength))
            {
                if (page.Counted != kept)
                {
                    Count(page, kept, cache.Scan(page));
                }

                page.Round = _round;
            }

            index.CountUnpaged(log.Floor, log.StatementLength, unpaged);
            foreach (Candidate candidate in log.Candidates())
            {
                unpaged.Add(candidate.Slot.Segment, (long)log.StatementLength + candidate.Slot.BodyLength, 1);
            }
        }

        SubtractLeft();
        SegmentTally all = new(_paged.Sums);
        foreach ((long segment, LiveRecords live) in unpaged.Sums)
        {
            all.Add(segment, live.Bytes, (int)live.Rows);
        }

        return all.Sums;
    }

    public void Count(IndexPage page, KeptRows kept, ReadOnlySpan<byte> bytes)
    {
        if (page.Counted is { } before)
        {
            page.Count(bytes, before, _paged, sign: -1);
        }
        else
        {
            _counted.Add(page);
        }

        page.Count(bytes, kept, _paged, sign: 1);
        page.Counted = kept;
    }

    /// <summary>Forgets a checkpoint that a start cannot use.</summary>
    public void Clear()
    {
        _counted.Clear();
        _paged = new(new Dictionary<long, LiveRecords>());
        cache.RemoveAll(static _ => true);
    }

    private void SubtractLeft()
    {
        foreach (IndexPage page in _counted.Where(HasLeft))
        {
            page.Count(cache.Scan(page), page.Counted!.Value, _paged, sign: -1);
        }

        if (_counted.RemoveAll(HasLeft) > 0)
        {
            cache.RemoveAll(HasLeft);
        }
    }

    private bool HasLeft(IndexPage page) => page.Round != _round;
}
