using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Node;

/// <summary>Finds and checks the pages that a checkpoint names, while the journal is being opened.</summary>
internal sealed class PageReader : IDisposable
{
    /// <summary>Few enough for the lowest limit on file descriptors that a witness accepts.</summary>
    private const int OpenSegmentsMax = 16;

    private readonly SegmentReaders _segments;
    private readonly BatchStore _store;
    private readonly List<JournalPosition> _own = [];
    private readonly HashSet<long> _named = [];

    public PageReader(IDisk disk, BatchStore store)
    {
        _segments = new SegmentReaders(disk, OpenSegmentsMax);
        _store = store;
        store.Pages.Read = Read;
    }

    /// <summary>Segments that hold a page, in either copy, which the checkpoint names. The next start asks for the same ones.</summary>
    public IReadOnlyCollection<long> Named => _named;

    public int PagesRead { get; private set; }

    /// <summary>Returns how a checkpoint names a page of its own: by its number there, for a start may move a checkpoint.</summary>
    public static JournalPosition InCheckpoint(int number) => new(0, number, 0, 0);

    /// <summary>A page of the checkpoint that is being replayed.</summary>
    public void OnPage(JournalPosition at) => _own.Add(at);

    /// <summary>The page is one of the checkpoint that was replayed.</summary>
    public bool IsOwn(JournalPosition at) => _own.Count > 0 && _own[0].Segment == at.Segment;

    /// <summary>Tells a page where it lies, by the checkpoint's reference to it.</summary>
    /// <exception cref="CheckpointLostException">The checkpoint has no such page.</exception>
    public void Place(IndexPage page, JournalPosition at)
    {
        if (at.Segment == 0)
        {
            at = at.Offset < _own.Count && _own[(int)at.Offset].Length == at.Length ? _own[(int)at.Offset] : throw Lost(at);
        }

        _named.Add(at.Segment);
        _named.Add(at.Segment + 1);
        page.Place(at, _store.Pages);
    }

    /// <summary>Reads each page of a stream once, and takes from it all that stays in memory.</summary>
    /// <exception cref="CheckpointLostException">Neither copy of a page can be read.</exception>
    public void Check(StreamIndex index, Sequence floor, int statementLength)
    {
        foreach ((IndexPage page, KeptRows kept) in index.KeptPages(floor, statementLength))
        {
            try
            {
                ReadOnlySpan<byte> bytes = _store.Pages.Scan(page);
                page.Summarise(bytes);
                _store.Use.Count(page, kept, bytes);
                PagesRead++;
            }
            catch (StoreDamageException)
            {
                throw Lost(page.At);
            }
        }
    }

    public void Dispose() => _segments.Dispose();

    private static CheckpointLostException Lost(JournalPosition at) =>
        new(SegmentName.Of(at.Segment), at.Offset, "an index page is unreadable, and so is its copy in the next file.");

    private JournalRead Read(JournalPosition at, Span<byte> page)
    {
        string reason = "the data does not match its checksum.";
        try
        {
            if (_segments.Read(at.Segment, at.Offset, page) == page.Length && Checksum.Of(page) == at.Checksum)
            {
                return default;
            }
        }
        catch (DiskException refused)
        {
            reason = refused.Message;
        }

        return new JournalRead(JournalReadStatus.Damaged, SegmentName.Of(at.Segment), at.Offset, reason);
    }
}
