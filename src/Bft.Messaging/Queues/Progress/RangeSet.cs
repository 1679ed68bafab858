using System.Runtime.InteropServices;

namespace Bft.Messaging;

/// <summary>A set of ranges of one stream that only grows. Ranges that touch become one.</summary>
/// <remarks>The ranges are kept in blocks, so that a change among a million of them moves only a few hundred.</remarks>
internal sealed class RangeSet
{
    private const int BlockLengthMax = 512;

    private readonly List<List<Extent>> _blocks = new(capacity: 1); // bound: one range for each open job, and one more

    public IEnumerable<(Offset From, Offset To)> Ranges => _blocks.SelectMany(block => block).Select(one => (one.From, one.To));

    /// <summary>Returns the end of the range that contains an offset, or the offset itself if none does.</summary>
    public Offset Skip(Offset at)
    {
        (int block, int index) = FirstThatReaches(at);
        return block < _blocks.Count && _blocks[block][index] is var range && !(at < range.From) ? range.To : at;
    }

    /// <summary>Returns the parts of the set that lie between two offsets, in order.</summary>
    public IEnumerable<(Offset From, Offset To)> Within(Offset from, Offset to)
    {
        (int block, int index) = FirstThatReaches(from);
        return _blocks.Skip(block).SelectMany(ranges => ranges).Skip(index).TakeWhile(range => range.From < to)
            .Where(range => from < range.To).Select(range => (Offset.Max(range.From, from), to < range.To ? to : range.To));
    }

    /// <summary>Returns false if the set contained the whole range already.</summary>
    public bool Add(Offset from, Offset to)
    {
        if (!(from < to))
        {
            return false;
        }

        (int block, int index) = FirstThatReaches(from);
        if (block == _blocks.Count || to < _blocks[block][index].From)
        {
            Insert(block, index, new Extent(from, to));
            return true;
        }

        Extent found = _blocks[block][index];
        if (!(from < found.From) && !(found.To < to))
        {
            return false;
        }

        Offset end = RemoveUpTo(block, index + 1, Offset.Max(to, found.To));
        _blocks[block][index] = new Extent(from < found.From ? from : found.From, end);
        return true;
    }

    /// <summary>Removes the ranges from a place on that begin at or before an end. Returns the end of their union.</summary>
    private Offset RemoveUpTo(int block, int index, Offset end)
    {
        while (block < _blocks.Count)
        {
            List<Extent> ranges = _blocks[block];
            int next = index;
            for (; next < ranges.Count && !(end < ranges[next].From); next++)
            {
                end = Offset.Max(end, ranges[next].To);
            }

            bool isLast = next < ranges.Count;
            ranges.RemoveRange(index, next - index);
            if (isLast)
            {
                break;
            }

            if (ranges.Count == 0)
            {
                _blocks.RemoveAt(block);
            }
            else
            {
                (block, index) = (block + 1, 0);
            }
        }

        return end;
    }

    private void Insert(int block, int index, Extent range)
    {
        if (block == _blocks.Count)
        {
            // Most ranges are added at the end, and then the blocks stay full.
            if (block == 0 || _blocks[^1].Count == BlockLengthMax)
            {
                _blocks.Add(new List<Extent>(capacity: 1));
            }

            _blocks[^1].Add(range);
            return;
        }

        List<Extent> ranges = _blocks[block];
        if (ranges.Count == BlockLengthMax)
        {
            const int Half = BlockLengthMax / 2;
            _blocks.Insert(block + 1, ranges.GetRange(Half, Half));
            ranges.RemoveRange(Half, Half);
            (ranges, index) = index < Half ? (ranges, index) : (_blocks[block + 1], index - Half);
        }

        ranges.Insert(index, range);
    }

    /// <summary>Finds the first range that ends at or after an offset. If there is none, the block is past the last.</summary>
    private (int Block, int Index) FirstThatReaches(Offset at)
    {
        int block = Search(_blocks, at, static ranges => ranges[^1].To);
        return (block, block == _blocks.Count ? 0 : Search(_blocks[block], at, static range => range.To));
    }

    private static int Search<T>(List<T> sorted, Offset at, Func<T, Offset> endOf)
    {
        (int low, int high) = (0, sorted.Count);
        while (low < high)
        {
            int middle = (low + high) / 2;
            (low, high) = endOf(sorted[middle]) < at ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    [StructLayout(LayoutKind.Sequential, Pack = 4)]
    private readonly record struct Extent(Offset From, Offset To);
}
