using System.Buffers.Binary;
using Bft.Storage;

namespace Bft.Node;

/// <summary>A row of an index: some fixed bytes that say where a record lies.</summary>
internal interface IIndexRow<T>
    where T : struct, IIndexRow<T>
{
    static abstract int Bytes { get; }

    uint Segment { get; }

    /// <summary>The bytes of the body or the certificate.</summary>
    int Length { get; }

    static abstract T Read(ReadOnlySpan<byte> from);

    void Write(Span<byte> to);
}

/// <summary>Rows that one thread appends to while any number read. Every other change makes a new list.</summary>
/// <remarks>
/// The newest rows, the <em>tail</em>, are in memory and in each checkpoint. All others are in pages, which one
/// checkpoint writes and the later ones only name (S2). Reading a row of a page can throw
/// <see cref="StoreDamageException"/>.
/// </remarks>
internal sealed class IndexRows<T>
    where T : struct, IIndexRow<T>
{
    private const int EntryBytes = 4 * 4;

    /// <summary>The tail may have this fraction of a full page. Many short streams must not fill the memory either.</summary>
    private const int TailDivisor = 32;

    private readonly PlacedPage[] _pages = [];
    private AppendList<T> _tail = new();

    public IndexRows()
    {
    }

    /// <param name="start">The row at which the first page begins. It is below 0 if rows of that page are deleted.</param>
    /// <param name="pages">In order.</param>
    /// <param name="tail">The rows behind them.</param>
    private IndexRows(long start, IEnumerable<IndexPage<T>> pages, IEnumerable<T> tail)
    {
        List<PlacedPage> placed = [];
        foreach (IndexPage<T> page in pages)
        {
            placed.Add(new PlacedPage(start, page));
            start += page.Rows;
        }

        _pages = [.. placed];
        foreach (T item in tail)
        {
            _tail.Add(item);
        }
    }

    public long Count => TailStart + _tail.Count;

    public long TailStart => _pages.Length == 0 ? 0 : _pages[^1].End;

    public IReadOnlyList<PlacedPage> Pages => _pages;

    /// <param name="row">Below a <see cref="Count"/> that the caller has read.</param>
    public T this[long row]
    {
        get
        {
            if (row >= TailStart)
            {
                return _tail[row - TailStart];
            }

            PlacedPage placed = _pages[PageOf(row)];
            return placed.Page[(int)(row - placed.Start)];
        }
    }

    /// <summary>Reads what <see cref="Write"/> wrote, but none of its pages. Returns null if it is malformed.</summary>
    /// <exception cref="CheckpointLostException">The checkpoint lacks a page.</exception>
    public static IndexRows<T>? TryRead(ReadOnlySpan<byte> bytes, PageReader reader)
    {
        if (bytes.Length < 8)
        {
            return null;
        }

        int skipped = BinaryPrimitives.ReadInt32LittleEndian(bytes);
        int count = BinaryPrimitives.ReadInt32LittleEndian(bytes[4..]);
        bytes = bytes[8..];
        if (skipped < 0 || count < 0 || count > bytes.Length / EntryBytes || (bytes.Length - (count * EntryBytes)) % T.Bytes != 0)
        {
            return null;
        }

        IndexPage<T>[] pages = new IndexPage<T>[count];
        for (int i = 0; i < count; i++, bytes = bytes[EntryBytes..])
        {
            int rows = BinaryPrimitives.ReadInt32LittleEndian(bytes[8..]);
            if (rows <= (i == 0 ? skipped : 0) || rows > int.MaxValue / T.Bytes)
            {
                return null;
            }

            pages[i] = new IndexPage<T>(rows);
            reader.Place(pages[i], new JournalPosition(
                BinaryPrimitives.ReadInt32LittleEndian(bytes),
                BinaryPrimitives.ReadUInt32LittleEndian(bytes[4..]),
                rows * T.Bytes,
                BinaryPrimitives.ReadUInt32LittleEndian(bytes[12..])));
        }

        IndexRows<T> read = new(-skipped, pages, []);
        for (; bytes.Length > 0; bytes = bytes[T.Bytes..])
        {
            read.Add(T.Read(bytes));
        }

        return read;
    }

    public void Add(T item) => _tail.Add(item);

    /// <summary>Adds up the lengths of some rows. It reads at most the two pages at their ends.</summary>
    public long Lengths(long row, long end)
    {
        long sum = 0;
        for (int i = PageOf(row); row < end; i++)
        {
            long stop = i < _pages.Length ? Math.Min(end, _pages[i].End) : end;
            if (i < _pages.Length && stop - row == _pages[i].Page.Rows)
            {
                sum += _pages[i].Page.Lengths;
                row = stop;
            }

            for (; row < stop; row++)
            {
                sum += this[row].Length;
            }
        }

        return sum;
    }

    /// <summary>Returns the rows that lie in some segments, which are sorted. It passes over most other pages unread.</summary>
    public IEnumerable<(long Row, T Item)> In(long[] segments)
    {
        foreach ((long start, long end) in _pages.Where(placed => placed.Page.MayLieIn(segments))
            .Select(placed => (Math.Max(0, placed.Start), placed.End)).Append((TailStart, Count)))
        {
            for (long row = start; row < end; row++)
            {
                T item = this[row];
                if (Array.BinarySearch(segments, item.Segment) >= 0)
                {
                    yield return (row, item);
                }
            }
        }
    }

    /// <summary>Returns the same without its first rows.</summary>
    public IndexRows<T> Without(long deleted)
    {
        int first = PageOf(deleted);
        return new(StartOf(first) - deleted, PagesIn(first..), Rows(Math.Max(deleted, TailStart), Count));
    }

    /// <summary>Returns the same with other items in some rows.</summary>
    public IndexRows<T> With(IReadOnlyDictionary<long, T> changes)
    {
        if (changes.Count == 0)
        {
            return this;
        }

        IndexPage<T>[] pages = PagesIn(..);
        long start = StartOf(0);
        foreach (int i in changes.Keys.Where(row => row < TailStart).Select(PageOf).Distinct())
        {
            pages[i] = IndexPage<T>.Of([.. Changed(Take(i), _pages[i].End)]);
            start = i == 0 ? 0 : start;
        }

        return new(start, pages, Changed(TailStart, Count));

        IEnumerable<T> Changed(long row, long end) =>
            Rows(row, end).Select((item, offset) => changes.GetValueOrDefault(row + offset, item));
    }

    /// <summary>Returns the same with one row in place of some, or of none.</summary>
    public IndexRows<T> Spliced(long at, long removed, T item)
    {
        int first = PageOf(at);
        int last = PageOf(Math.Max(at, at + removed - 1));
        for (int i = first; i <= last && i < _pages.Length; i++)
        {
            Take(i);
        }

        long start = first == 0 ? 0 : StartOf(0);
        long end = last < _pages.Length ? _pages[last].End : Count;
        T[] rows = [.. Rows(Math.Max(0, StartOf(first)), at), item, .. Rows(at + removed, end)];
        return last < _pages.Length
            ? new(start, [.. PagesIn(..first), IndexPage<T>.Of(rows), .. PagesIn((last + 1)..)], Rows(TailStart, Count))
            : new(start, PagesIn(..first), rows);
    }

    /// <summary>Returns the same as the next checkpoint should write it: with a short tail, and new pages for those that must move.</summary>
    /// <remarks>
    /// New rows take in the last pages while those are not full and no longer than they. So a slow stream's rows are
    /// written only a few times. The last row stays in the tail, because most questions are about the tip.
    /// </remarks>
    public IndexRows<T> Paged(int pageRows)
    {
        bool isTailLong = _tail.Count > Math.Max(1, pageRows / TailDivisor);
        if (!isTailLong && !Array.Exists(_pages, static placed => placed.Page.MustMove))
        {
            return this;
        }

        long from = TailStart;
        long end = isTailLong ? Count - 1 : from;
        int kept = _pages.Length;
        while (kept > 0 && _pages[kept - 1].Page.Rows < pageRows && _pages[kept - 1].Page.Rows <= end - from)
        {
            from = Take(--kept);
        }

        IndexPage<T>[] pages = PagesIn(..kept);
        long start = kept == 0 || pages[0].MustMove ? 0 : StartOf(0);
        for (int i = 0; i < kept; i++)
        {
            if (pages[i].MustMove)
            {
                pages[i] = IndexPage<T>.Of([.. Rows(Take(i), _pages[i].End)]);
            }
        }

        return new(start, pages.Concat(Rows(from, end).Chunk(pageRows).Select(rows => IndexPage<T>.Of(rows))), Rows(end, Count));
    }

    /// <summary>All rows as a checkpoint has them: the first page's start, the places of pages, and the tail.</summary>
    public byte[] Write(Snapshot snapshot)
    {
        int tailAt = 8 + (_pages.Length * EntryBytes);
        byte[] bytes = new byte[tailAt + (_tail.Count * T.Bytes)];
        BinaryPrimitives.WriteInt32LittleEndian(bytes, (int)-StartOf(0));
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(4), _pages.Length);
        for (int i = 0; i < _pages.Length; i++)
        {
            IndexPage page = _pages[i].Page;
            JournalPosition at = page.IsWritten ? page.At : PageReader.InCheckpoint(snapshot.AddPage(page));
            Span<byte> entry = bytes.AsSpan(8 + (i * EntryBytes));
            BinaryPrimitives.WriteInt32LittleEndian(entry, (int)at.Segment);
            BinaryPrimitives.WriteUInt32LittleEndian(entry[4..], (uint)at.Offset);
            BinaryPrimitives.WriteInt32LittleEndian(entry[8..], page.Rows);
            BinaryPrimitives.WriteUInt32LittleEndian(entry[12..], at.Checksum);
        }

        for (int row = 0; row < _tail.Count; row++)
        {
            _tail[row].Write(bytes.AsSpan(tailAt + (row * T.Bytes)));
        }

        return bytes;
    }

    /// <summary>Returns the number of the page with a row, or the number of pages for a row of the tail.</summary>
    private int PageOf(long row)
    {
        int low = 0;
        int high = _pages.Length;
        while (low < high)
        {
            int middle = (low + high) / 2;
            if (_pages[middle].End <= row)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low;
    }

    private long StartOf(int page) => page < _pages.Length ? _pages[page].Start : TailStart;

    /// <summary>Pins a page that is about to be replaced, and returns its first row that is not deleted.</summary>
    private long Take(int page)
    {
        _pages[page].Page.Pin();
        return Math.Max(0, _pages[page].Start);
    }

    private IndexPage<T>[] PagesIn(Range range) => Array.ConvertAll(_pages[range], static placed => placed.Page);

    private IEnumerable<T> Rows(long row, long end)
    {
        for (; row < end; row++)
        {
            yield return this[row];
        }
    }

    /// <summary>A page, and the row at which it begins in this list.</summary>
    internal readonly record struct PlacedPage(long Start, IndexPage<T> Page)
    {
        public long End => Start + Page.Rows;
    }
}
