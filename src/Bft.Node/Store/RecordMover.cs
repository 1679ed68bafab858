using System.Buffers;
using Bft.Storage;

namespace Bft.Node;

/// <summary>S2: copies what is needed of some segments to a new one, and points the indexes there. It serves one call.</summary>
/// <remarks>The order of the records stays, because listings sort by it. What the disk gives back wrong keeps its segment.</remarks>
internal sealed class RecordMover(BatchStore store, Journal journal)
{
    /// <summary>Moved bytes are committed in parts of this size, all of which are in memory at once. Unit: bytes.</summary>
    private const long CommitBytesMax = 16 << 20;

    private readonly List<byte[]> _rented = []; // for what the next commit moves; bound: see CommitBytesMax
    private readonly Dictionary<JournalPosition, JournalPosition> _places = []; // bound: one part of a compaction

    /// <summary>Moves all that is needed out of some segments, which are sorted. Returns whether that was anything.</summary>
    public bool Empty(long[] segments)
    {
        List<StreamLog> logs = [];
        List<Needed> records = [];
        foreach (StreamLog log in segments.Length == 0 ? [] : store.Streams)
        {
            int before = records.Count;
            records.AddRange(NeededOf(log, segments));
            if (records.Count > before)
            {
                logs.Add(log);
            }
        }

        // In a segment of their own the records have no gaps, so they are not moved again for that reason.
        if (records.Count > 0)
        {
            journal.Roll();
        }

        foreach (Needed record in records.OrderBy(one => one.At.Segment).ThenBy(one => one.At.Offset))
        {
            Copy(record);
        }

        Commit();
        foreach (StreamLog log in logs)
        {
            Repoint(log, segments);
        }

        return _places.Count > 0;
    }

    private static IEnumerable<Needed> NeededOf(StreamLog log, long[] segments)
    {
        StreamIndex index = log.Index;
        foreach ((long row, StoredSlot slot) in index.Slots.In(segments))
        {
            yield return new Needed(slot.Statement(log.StatementLength), index.SlotOf(row) >= log.Floor ? slot.Body(log.StatementLength) : null);
        }

        foreach ((_, StoredCertificate certificate) in index.Certificates.In(segments))
        {
            yield return new Needed(certificate.Position, null);
        }

        foreach (StoredSlot slot in CandidatesIn(log, segments).Select(candidate => candidate.Slot))
        {
            yield return new Needed(slot.Statement(log.StatementLength), slot.Body(log.StatementLength));
        }
    }

    private static IEnumerable<Candidate> CandidatesIn(StreamLog log, long[] segments) =>
        log.Candidates().Where(candidate => Array.BinarySearch(segments, candidate.Slot.Segment) >= 0);

    private void Copy(Needed record)
    {
        if (journal.PendingBytes > CommitBytesMax)
        {
            Commit();
        }

        Memory<byte> body = default;
        if (TryRead(record.At, out Memory<byte> bytes) && (record.Body is null || TryRead(record.Body.Value, out body)))
        {
            _places[record.At] = journal.Append((byte)WitnessRecordKind.Moved, [], bytes);
            if (record.Body is { } at)
            {
                _places[at] = journal.Append((byte)WitnessRecordKind.Moved, [], body);
            }
        }
    }

    private void Repoint(StreamLog log, long[] segments)
    {
        StreamIndex index = log.Index;
        Dictionary<long, StoredSlot> slots = index.Slots.In(segments).ToDictionary(one => one.Row, one => Moved(one.Item, log));
        Dictionary<long, StoredCertificate> certificates = index.Certificates.In(segments).ToDictionary(
            one => one.Row,
            one => new StoredCertificate(one.Item.Top, one.Item.StoredAt, _places.GetValueOrDefault(one.Item.Position, one.Item.Position)));
        Dictionary<Candidate, StoredSlot> candidates = new(ReferenceEqualityComparer.Instance);
        foreach (Candidate candidate in CandidatesIn(log, segments))
        {
            candidates.Add(candidate, Moved(candidate.Slot, log));
        }

        log.Move(index.With(index.Slots.With(slots), index.Certificates.With(certificates)), candidates);
    }

    private StoredSlot Moved(StoredSlot slot, StreamLog log) =>
        !_places.TryGetValue(slot.Statement(log.StatementLength), out JournalPosition statement) ? slot
        : _places.TryGetValue(slot.Body(log.StatementLength), out JournalPosition body) ? StoredSlot.At(statement, body)
        : StoredSlot.At(statement);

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

    /// <summary>A certificate, or a statement with the body that must follow it.</summary>
    private readonly record struct Needed(JournalPosition At, JournalPosition? Body);
}
