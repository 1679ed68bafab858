using System.Buffers;
using Bft.Protocol.Model;

namespace Bft.Storage;

/// <summary>S2: what is still read from each segment; moves it out of segments that hold little of it, so that they can be deleted.</summary>
internal sealed class Compaction(BatchStore store, Journal journal)
{
    /// <summary>Moved bytes are committed in parts of this size, all of which are in memory at once. Unit: bytes.</summary>
    private const long CommitBytesMax = 16 << 20;

    /// <summary>Pages that are put together in one checkpoint, so that they do not lie in ever more small files. Unit: bytes.</summary>
    private const long MergedBytesMax = 4 << 20;

    /// <summary>The most evicted segments that are brought back at once to be compacted.</summary>
    private const int EvictedMax = 4;

    private readonly List<byte[]> _rented = []; // for what the next commit moves; bound: see CommitBytesMax

    /// <summary>The segments that <see cref="Run"/> has emptied, or would empty if they were local (S4).</summary>
    public List<long> Wanted { get; } = [];

    /// <summary>Bytes by segment that something refers to, pages aside.</summary>
    public SortedDictionary<long, long> Live()
    {
        SortedDictionary<long, long> live = [];
        (long segment, long bytes) = (0, 0); // neighbours lie in one segment mostly
        foreach (StreamLog log in store.Streams)
        {
            StreamIndex index = log.Index;
            Sequence sequence = index.First;
            for (long i = 0; i < index.Slots.Count; i++, sequence = sequence.Following)
            {
                StoredSlot slot = index.Slots[i];
                Count(slot.Segment, log.StatementLength + (sequence >= log.Floor ? slot.BodyLength : 0));
            }

            for (long i = 0; i < index.Certificates.Count; i++)
            {
                Count(index.Certificates[i].Position.Segment, index.Certificates[i].Position.Length);
            }

            foreach (Candidate candidate in log.Candidates())
            {
                Count(candidate.Slot.Segment, log.StatementLength + candidate.Slot.BodyLength);
            }
        }

        Count(0, 0);
        live.Remove(0);
        return live;

        void Count(long of, long more)
        {
            if (of != segment)
            {
                live[segment] = live.GetValueOrDefault(segment) + bytes;
                (segment, bytes) = (of, 0);
            }

            bytes += more;
        }
    }

    /// <summary>About how many bytes retention has cut that still lie on the disk.</summary>
    /// <param name="segmentBytes">The size of a segment.</param>
    /// <param name="wasCompacted">Whether the journal was compacted at some time.</param>
    public long CutBytes(long segmentBytes, bool wasCompacted)
    {
        long bytes = 0;
        bool isHistoryCut = false;
        foreach (StreamLog log in store.Streams)
        {
            StreamIndex index = log.Index;
            isHistoryCut |= index.First > Sequence.Zero;
            for (Sequence sequence = index.First; sequence < log.Floor && sequence < index.End; sequence = sequence.Following)
            {
                bytes += index[sequence].BodyLength;
            }
        }

        // The index has forgotten where moved batches were, and those whose history was cut.
        return !isHistoryCut && !wasCompacted ? bytes : bytes + UnusedBytes(segmentBytes);
    }

    /// <summary>Segments that hold pages, in either copy.</summary>
    public HashSet<long> PageSegments() => [.. Pages().Keys.SelectMany(first => (long[])[first, first + 1])];

    /// <summary>Has the next checkpoint write the newest pages anew, as one, when there are as many as in the checkpoint before them.</summary>
    public void MergePages()
    {
        HashSet<long> merged = [];
        long bytes = 0;
        foreach ((long segment, long more) in Pages().Reverse())
        {
            if ((merged.Count > 0 && more > bytes) || bytes + more > MergedBytesMax)
            {
                break;
            }

            merged.Add(segment);
            bytes += more;
        }

        if (merged.Count > 1)
        {
            foreach (StreamLog log in store.Streams)
            {
                log.Index.Renew(page => merged.Contains(page.At.Segment));
            }
        }
    }

    /// <summary>Moves what lies in segments that hold little, those that hold least first, a part of it at a time: whoever is served waits meanwhile. Durable when it returns.</summary>
    /// <returns>Whether there is more to move.</returns>
    /// <remarks>
    /// Half-empty ones are moved when too much of all is unused, and no sooner: retention cuts its way through them, and soon has most of them whole. What the disk gives back wrong stays where it is, and keeps its segment.
    /// </remarks>
    public bool Run(long segmentBytes)
    {
        HashSet<long> leaving = [];
        long room = Math.Max(segmentBytes, 2 * journal.CheckpointBytes); // or the checkpoints between the parts would cost more than they
        KeyValuePair<long, long>[] live = [.. Live().Where(each => each.Key < journal.CurrentSegment).OrderBy(each => each.Value)];
        long used = live.Sum(each => each.Value);
        long unused = (live.Length * segmentBytes) - used;
        int evicted = 0;
        long unusedMax = Math.Max(2 * segmentBytes, used / 2);
        foreach ((long segment, long bytes) in live)
        {
            bool isCheap = 16 * bytes <= segmentBytes;
            if (2 * bytes > segmentBytes || !(isCheap || unused > unusedMax))
            {
                break;
            }

            if (journal.IsEvicted(segment))
            {
                if (IsWorthFetching(segment, bytes) && evicted++ < EvictedMax)
                {
                    Wanted.Add(segment);
                }

                // The choice of the next segments must not depend on where this one is, or it would change back and forth.
                unused -= segmentBytes - bytes;
                continue;
            }

            Wanted.Add(segment);
            room -= bytes;
            if (room < 0)
            {
                break;
            }

            unused -= segmentBytes - bytes;
            leaving.Add(segment);
        }

        return Empty(leaving) && room < 0;
    }

    /// <summary>S5: returns about how many bytes <see cref="Reclaim"/> would give back in the end.</summary>
    public long ReclaimableBytes(long freeBytes) => Sparse(freeBytes).Sum(sparse => sparse.Unused);

    /// <summary>S5: does what <see cref="Run"/> does, but for less gain, and only as far as the free space allows.</summary>
    public bool Reclaim(long segmentBytes, long freeBytes)
    {
        long moved = 0;
        foreach ((long segment, long live, _) in Sparse(freeBytes).Where(one => one.Segment < journal.CurrentSegment && one.Live > 0))
        {
            moved += live;
            if (Wanted.Count > 0 && moved > Math.Min(segmentBytes, freeBytes / 2))
            {
                return Empty([.. Wanted]);
            }

            Wanted.Add(segment);
        }

        Empty([.. Wanted]);
        return false;
    }

    /// <summary>Returns the local segments of which an eighth is unused and whose rest has room, the emptiest first.</summary>
    private IEnumerable<(long Segment, long Live, long Unused)> Sparse(long freeBytes)
    {
        SortedDictionary<long, long> live = Live();
        return journal.Archive.Concat(journal.Segments.Select(one => one.Segment))
            .Except(PageSegments()).Except(journal.CheckpointSegments).Where(segment => !journal.IsEvicted(segment))
            .Select(segment => (Segment: segment, Live: live.GetValueOrDefault(segment)))
            .Select(one => (one.Segment, one.Live, Unused: journal.LengthOf(one.Segment) - one.Live))
            .Where(one => one.Unused > (one.Live / 7) + BlockHeader.Alignment && one.Live <= freeBytes / 2)
            .OrderBy(one => one.Live);
    }

    /// <summary>Moves all that is needed out of some segments, and returns whether that was anything.</summary>
    private bool Empty(HashSet<long> leaving)
    {
        List<Action> moved = [];
        foreach (StreamLog log in leaving.Count == 0 ? [] : store.Streams)
        {
            Move(log, leaving, moved);
        }

        Commit();
        moved.ForEach(apply => apply());
        return moved.Count > 0;
    }

    /// <summary>Adds up the old segments that nothing needs, and the unused parts of those that are at least half empty.</summary>
    private long UnusedBytes(long segmentBytes)
    {
        SortedDictionary<long, long> live = Live();
        return journal.Archive.Except(PageSegments()).Except(journal.CheckpointSegments).Sum(segment =>
            !live.TryGetValue(segment, out long used) ? segmentBytes
            : 2 * used > segmentBytes ? 0
            : Math.Max(0, journal.LengthOf(segment) - used));
    }

    /// <summary>
    /// A segment that is merely small is not. Compaction itself writes such segments, and would fetch them for ever.
    /// </summary>
    private bool IsWorthFetching(long segment, long liveBytes) => !journal.Tier!.IsMissing(segment)
        && journal.Tier.Manifest.Segments.GetValueOrDefault(segment).Length - liveBytes > Math.Max(liveBytes, 2 * BlockHeader.Alignment);

    /// <summary>Bytes of pages by the segment of their first copy.</summary>
    private SortedDictionary<long, long> Pages()
    {
        SortedDictionary<long, long> pages = [];
        foreach (StreamLog log in store.Streams)
        {
            foreach (IndexPage page in log.Index.Pages)
            {
                if (page.IsWritten)
                {
                    pages[page.At.Segment] = pages.GetValueOrDefault(page.At.Segment) + page.At.Length;
                }
            }
        }

        return pages;
    }

    private void Move(StreamLog log, HashSet<long> leaving, List<Action> moved)
    {
        bool isMoved = false;
        StreamIndex index = log.Index.Rewritten(
            log.Index.First,
            (sequence, slot) => leaving.Contains(slot.Segment) ? Moved(slot, sequence >= log.Floor) : slot,
            certificate => leaving.Contains(certificate.Position.Segment) && TryRead(certificate.Position, out Memory<byte> bytes)
                ? new StoredCertificate(certificate.Top, certificate.StoredAt, Append(bytes))
                : certificate);
        Dictionary<Candidate, StoredSlot> candidates = new(ReferenceEqualityComparer.Instance);
        foreach (Candidate candidate in log.Candidates().Where(candidate => leaving.Contains(candidate.Slot.Segment)))
        {
            candidates.Add(candidate, Moved(candidate.Slot, withBody: true));
        }

        if (isMoved)
        {
            moved.Add(() => log.Move(index, candidates));
        }

        JournalPosition Append(Memory<byte> bytes)
        {
            isMoved = true;
            return journal.Append((byte)WitnessRecordKind.Moved, [], bytes);
        }

        StoredSlot Moved(StoredSlot slot, bool withBody)
        {
            if (journal.PendingBytes > CommitBytesMax)
            {
                Commit();
            }

            Memory<byte> body = default;
            if (!TryRead(slot.Statement(log.StatementLength), out Memory<byte> statement) || (withBody && !TryRead(slot.Body(log.StatementLength), out body)))
            {
                return slot;
            }

            JournalPosition at = Append(statement);
            if (withBody)
            {
                return StoredSlot.At(at, Append(body));
            }

            return StoredSlot.At(at);
        }
    }

    private bool TryRead(JournalPosition position, out Memory<byte> bytes)
    {
        byte[] buffer = ArrayPool<byte>.Shared.Rent(position.Length);
        _rented.Add(buffer);
        bytes = buffer.AsMemory(0, position.Length);
        return journal.Read(position, bytes.Span).IsOk;
    }

    private void Commit()
    {
        if (journal.Seal() is { } commit)
        {
            commit.Perform();
            journal.OnDurable(commit);
        }

        _rented.ForEach(buffer => ArrayPool<byte>.Shared.Return(buffer));
        _rented.Clear();
    }
}
