using Bft.Storage;

namespace Bft.Node;

/// <summary>What one step of a scrub came to.</summary>
/// <param name="Bytes">Read. 0: a round is over, the next step begins another.</param>
/// <param name="Segment">Where.</param>
/// <param name="Fault">The segment was read to its end, and this is wrong with it; else null.</param>
internal readonly record struct Scrubbed(long Bytes, long Segment, string? Fault = null);

/// <summary>Reads old segments again, one block in a step: damage is to be found while others still have what is damaged.</summary>
/// <remarks>What cannot be read of the stored goes to <see cref="BatchStore.Damages"/>. One thread at a time; the journal and its store may be used meanwhile.</remarks>
/// <param name="disk">The journal's.</param>
/// <param name="journal">Open.</param>
/// <param name="store">What it indexes.</param>
/// <param name="after">The last segment of this round that was read already. Default: none.</param>
internal sealed class Scrub(IDisk disk, Journal journal, BatchStore store, long after = 0) : IDisposable
{
    private readonly Dictionary<long, long> _ends = []; // bound: the journal's segments
    private readonly Queue<long> _listed = new(); // the same
    private BlockCursor? _cursor;
    private (long Segment, ulong Mark) _before;
    private string? _fault;
    private bool _isEvicted;

    /// <summary>The last segment that was read whole in this round.</summary>
    public long Done { get; private set; } = after;

    /// <summary>Chooses the evicted segments that this round reads, because the store charges for reading.</summary>
    internal Predicate<long> IsObjectDue { get; set; } = _ => true;

    /// <summary>Why the object store last kept a segment from being read, if it ever has.</summary>
    internal ObjectStoreException? StoreFailure { get; private set; }

    /// <summary>Reads the next block.</summary>
    public Scrubbed Next()
    {
        if (_ends.Count == 0)
        {
            FindEnds();
        }

        long segment = _cursor?.Segment ?? NextSegment();
        if (segment == 0)
        {
            Done = 0;
            _before = default;
            _ends.Clear();
            return default;
        }

        long bytes = BlockHeader.Bytes;
        try
        {
            if (_cursor is null)
            {
                _isEvicted = journal.IsEvicted(segment);
                _cursor = new BlockCursor(_isEvicted ? journal.Tier!.Open(segment) : disk.Open(SegmentName.Of(segment)), segment);
            }

            if (_cursor.TryAdvance())
            {
                bytes = _cursor.Header.TotalBytes;
                _fault ??= _cursor.AreBodiesSound() ? null : $"a body of commit {_cursor.Header.Mark} does not match its checksum.";
                if (_cursor.Offset == 0 && _before.Segment == segment - 1 && _before.Mark + 1 < _cursor.Header.Mark)
                {
                    _fault ??= $"the file begins with commit {_cursor.Header.Mark}, but the previous file ends with commit {_before.Mark}.";
                }

                return new Scrubbed(bytes, segment);
            }

            bool isWhole = _cursor.End > 0 && _cursor.End >= Math.Max(_cursor.File.Length, _ends.GetValueOrDefault(segment));
            _fault ??= isWhole ? null : _cursor.Fault;
        }
        catch (Exception refused) when (refused is DiskException or JournalMismatchException)
        {
            _fault = refused.Message;
        }
        catch (ObjectStoreException failure)
        {
            // A store that is down is no damage. The rest of this segment waits for another round.
            StoreFailure = failure;
            _cursor = null;
        }

        return new Scrubbed(bytes, segment, Leave(segment));
    }

    public void Dispose()
    {
        _cursor?.File.Dispose();
        _cursor = null;
    }

    /// <summary>Notes all that was stored in missing segments as damaged, and returns those that held anything.</summary>
    internal Scrubbed[] CheckMissing(long[] segments) => segments.Length == 0 ? [] :
    [
        .. StoredParts.Check(store, segments).Where(one => one.Value == JournalReadStatus.Damaged)
            .Select(one => new Scrubbed(BlockHeader.Bytes, one.Key, BatchStore.MissingFile)),
    ];

    private string? Leave(long segment)
    {
        // A file that was deleted while it was read is not damaged.
        string? fault = journal.Keeps(segment) && (_isEvicted || !journal.IsEvicted(segment)) ? _fault : null;
        _fault = null;
        _before = (segment, _cursor is { End: > 0 } ? _cursor.Header.Mark : ulong.MaxValue - 1);
        Dispose();
        Done = segment;
        if (fault is not null)
        {
            StoredParts.Check(store, [segment]);
        }

        return fault;
    }

    private long NextSegment()
    {
        // Years of a trickle make tens of thousands of files, which are too many to list for each of them.
        while (_listed.TryPeek(out long next) && (next <= Done || !journal.Keeps(next) || journal.IsEvicted(next)))
        {
            _listed.Dequeue();
        }

        if (_listed.Count == 0)
        {
            disk.Segments().FindAll(segment => segment > Done && segment < journal.DurableSegment).ForEach(_listed.Enqueue);
        }

        long local = _listed.FirstOrDefault();
        long evicted = journal.Tier?.Evicted.FirstOrDefault(segment => segment > Done && IsObjectDue(segment)) ?? 0;
        return evicted > 0 && (local == 0 || evicted < local) ? evicted : local;
    }

    /// <summary>How far each segment must reach: a file that became shorter may end with a whole block.</summary>
    private void FindEnds()
    {
        foreach (StreamLog log in store.Streams)
        {
            log.Walk(index =>
            {
                for (long row = index.Slots.Count - 1; row >= 0; row--)
                {
                    StoredSlot slot = index.Slots[row];
                    Reach(slot.Segment, (long)slot.Offset + log.StatementLength + slot.BodyLength);
                }

                for (long row = index.Certificates.Count - 1; row >= 0; row--)
                {
                    JournalPosition at = index.Certificates[row].Position;
                    Reach(at.Segment, at.Offset + at.Length);
                }
            });
        }

        void Reach(long segment, long end) => _ends[segment] = Math.Max(end, _ends.GetValueOrDefault(segment));
    }
}
