using Bft.Storage;

namespace Bft.Node;

/// <summary>Consecutive rows of an index. They never change, and leave the memory once a checkpoint has written them.</summary>
/// <remarks>Any thread reads the rows. All else is for the thread that owns the journal.</remarks>
internal abstract class IndexPage(int rows)
{
    private volatile byte[]? _pinned;
    private volatile byte[]? _cached;
    private volatile bool _mustMove;
    private PageCache? _cache;

    public int Rows => rows;

    /// <summary>Its place in the first copy of a checkpoint. The second copy has it one segment higher.</summary>
    public JournalPosition At { get; private set; }

    public bool IsWritten => At != default;

    /// <summary>The next checkpoint writes these rows anew.</summary>
    public bool MustMove
    {
        get => _mustMove;
        set => _mustMove = value;
    }

    /// <summary>The sum of the rows' <see cref="IIndexRow{T}.Length"/>.</summary>
    public long Lengths { get; protected set; }

    /// <summary>What <see cref="SegmentUse"/> has counted of it. The default is nothing.</summary>
    public KeptRows? Counted { get; set; }

    /// <summary>The last round in which <see cref="SegmentUse"/> has found it in an index.</summary>
    public uint Round { get; set; }

    /// <summary>The rows, if they are in memory.</summary>
    public byte[]? Resident => _pinned ?? _cached;

    /// <exception cref="StoreDamageException">Neither copy can be read, or retention has deleted the page.</exception>
    public byte[] Bytes => Resident ?? _cache!.Load(this);

    protected uint LowestSegment { get; set; } = uint.MaxValue;

    protected uint HighestSegment { get; set; }

    /// <summary>Returns false if no row lies in one of the segments, which are sorted. It reads nothing.</summary>
    public bool MayLieIn(long[] segments)
    {
        int at = Array.BinarySearch(segments, LowestSegment);
        return at >= 0 || (~at < segments.Length && segments[~at] <= HighestSegment);
    }

    /// <summary>Keeps the rows in memory, for the readers of an index that this page is about to leave.</summary>
    public void Pin() => _pinned = Bytes;

    public void Place(JournalPosition at, PageCache cache)
    {
        At = at;
        _cache = cache;
    }

    /// <summary>The checkpoint with this page is durable, so the rows can be read again.</summary>
    public void Unpin()
    {
        _cache!.Add(this, _pinned!);
        _pinned = null;
    }

    /// <summary>Only <see cref="PageCache"/> calls this.</summary>
    public void Cache(byte[]? bytes) => _cached = bytes;

    /// <summary>Adds the kept rows to the use of their segments, or subtracts them with a sign of -1.</summary>
    public abstract void Count(ReadOnlySpan<byte> bytes, KeptRows kept, SegmentTally tally, int sign);

    /// <summary>Notes what is known of the rows while they are not in memory.</summary>
    public abstract void Summarise(ReadOnlySpan<byte> bytes);

    protected void Pin(byte[] bytes) => _pinned = bytes;
}

/// <inheritdoc/>
internal sealed class IndexPage<T>(int rows) : IndexPage(rows)
    where T : struct, IIndexRow<T>
{
    public T this[int row] => T.Read(Bytes.AsSpan(row * T.Bytes));

    /// <summary>Makes a page that the next checkpoint writes.</summary>
    public static IndexPage<T> Of(ReadOnlySpan<T> rows)
    {
        byte[] bytes = new byte[rows.Length * T.Bytes];
        for (int row = 0; row < rows.Length; row++)
        {
            rows[row].Write(bytes.AsSpan(row * T.Bytes));
        }

        IndexPage<T> page = new(rows.Length);
        page.Pin(bytes);
        page.Summarise(bytes);
        return page;
    }

    public override void Count(ReadOnlySpan<byte> bytes, KeptRows kept, SegmentTally tally, int sign)
    {
        for (int row = kept.First; row < Rows; row++)
        {
            T item = T.Read(bytes[(row * T.Bytes)..]);
            tally.Add(item.Segment, sign * (kept.FixedBytes + (row >= kept.FirstWhole ? (long)item.Length : 0)), sign);
        }
    }

    public override void Summarise(ReadOnlySpan<byte> bytes)
    {
        long lengths = 0;
        uint lowest = uint.MaxValue;
        uint highest = 0;
        for (; !bytes.IsEmpty; bytes = bytes[T.Bytes..])
        {
            T item = T.Read(bytes);
            lengths += item.Length;
            lowest = Math.Min(lowest, item.Segment);
            highest = Math.Max(highest, item.Segment);
        }

        Lengths = lengths;
        LowestSegment = lowest;
        HighestSegment = highest;
    }
}
