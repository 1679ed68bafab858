using Bft.Storage;

namespace Bft.Node;

/// <summary>The records of a checkpoint that is being made (S2).</summary>
/// <param name="begin">Its first record.</param>
internal sealed class Snapshot(byte[] begin)
{
    private readonly RecordRun _records = new();
    private readonly List<IndexPage> _pages = [];
    private readonly List<JournalPosition> _places = [];

    public void Add(WitnessRecordKind kind, byte[] head) => _records.Add((byte)kind, head);

    /// <summary>Adds a page of an index, and says its number.</summary>
    public int AddPage(IndexPage page)
    {
        _pages.Add(page);
        return _pages.Count - 1;
    }

    /// <summary>Appends everything, pages before the streams that name them.</summary>
    public void AppendTo(Journal journal)
    {
        journal.Append((byte)WitnessRecordKind.Checkpoint, begin);
        foreach (IndexPage page in _pages)
        {
            _places.Add(journal.Append((byte)WitnessRecordKind.Page, [], page.Bytes));
        }

        journal.Append(_records);
    }

    /// <summary>The checkpoint is sealed: its pages lie where its first copy has them. Returns those pages.</summary>
    public List<IndexPage> Place(PageCache cache)
    {
        for (int i = 0; i < _pages.Count; i++)
        {
            _pages[i].Place(_places[i], cache);
        }

        return _pages;
    }
}
