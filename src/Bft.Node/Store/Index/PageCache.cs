using Bft.Storage;

namespace Bft.Node;

/// <summary>Reads index pages from either of their copies, and keeps those that were read last. Thread-safe.</summary>
internal sealed class PageCache(long bytesMax)
{
    /// <summary>This holds the rows of 600,000 batches.</summary>
    public const long BytesByDefault = 32 << 20;

    private readonly Lock _lock = new();
    private Queue<IndexPage> _pages = new(); // bound: bytesMax
    private long _bytes;
    private byte[] _scanned = [];
    private volatile bool _hasLostCopy;

    /// <summary>Reads a record: from the files during a start, and from the journal afterwards.</summary>
    public Func<JournalPosition, Span<byte>, JournalRead> Read { get; set; } = static (_, _) => new(JournalReadStatus.Dropped);

    /// <summary>A page has fewer than two copies, and is marked with <see cref="IndexPage.MustMove"/>.</summary>
    public bool HasLostCopy
    {
        get => _hasLostCopy;
        set => _hasLostCopy = value;
    }

    public long Bytes => Volatile.Read(ref _bytes);

    /// <exception cref="StoreDamageException">Neither copy can be read, or retention has deleted the page.</exception>
    public byte[] Load(IndexPage page)
    {
        byte[] bytes = new byte[page.At.Length];
        ReadEither(page, bytes);
        Add(page, bytes);
        return bytes;
    }

    /// <summary>Like <see cref="Load"/>, but it displaces no page. Only the journal's owner calls it.</summary>
    /// <returns>The rows, until the next call.</returns>
    public ReadOnlySpan<byte> Scan(IndexPage page)
    {
        if (page.Resident is not null || Bytes + page.At.Length <= bytesMax)
        {
            return page.Bytes;
        }

        if (_scanned.Length < page.At.Length)
        {
            _scanned = new byte[page.At.Length];
        }

        Span<byte> bytes = _scanned.AsSpan(0, page.At.Length);
        ReadEither(page, bytes);
        return bytes;
    }

    public void Add(IndexPage page, byte[] bytes)
    {
        lock (_lock)
        {
            // The new page stays even if it alone is too large, because its rows are read one by one.
            while (_pages.Count > 0 && _bytes + bytes.Length > bytesMax)
            {
                IndexPage oldest = _pages.Dequeue();
                oldest.Cache(null);
                _bytes -= oldest.At.Length;
            }

            page.Cache(bytes);
            _pages.Enqueue(page);
            _bytes += bytes.Length;
        }
    }

    /// <summary>Forgets pages that have left their indexes. Whoever still reads such a page keeps its rows alive.</summary>
    public void RemoveAll(Func<IndexPage, bool> hasLeft)
    {
        lock (_lock)
        {
            _pages = new(_pages.Where(page => !hasLeft(page)));
            _bytes = _pages.Sum(page => (long)page.At.Length);
        }
    }

    private void ReadEither(IndexPage page, Span<byte> bytes)
    {
        JournalRead first = Read(page.At, bytes);
        if (first.IsOk)
        {
            return;
        }

        // A file that was missing at the start also counts as dropped, so only both together say that the page has left.
        JournalRead second = Read(page.At with { Segment = page.At.Segment + 1 }, bytes);
        if (!page.MustMove && (first.Status != JournalReadStatus.Dropped || second.Status != JournalReadStatus.Dropped))
        {
            page.MustMove = true;
            HasLostCopy = true;
        }

        if (!second.IsOk)
        {
            throw new StoreDamageException(first.Status == JournalReadStatus.Dropped ? second : first);
        }
    }
}
