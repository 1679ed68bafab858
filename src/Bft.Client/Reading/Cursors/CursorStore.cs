using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Storage;

namespace Bft.Client;

/// <summary>A durable cursor (R3): what the application committed, and per stream a <em>lease</em>: the slots that may have been delivered.</summary>
/// <remarks>
/// A lease is durable before a slot below it is delivered, so that after a crash all that may come twice is marked. It reaches
/// <see cref="LeaseSlots"/> ahead, which costs one flush per that many batches of a stream; a clean end takes it back to what was delivered.
/// Everything here blocks until it is durable, and is for one thread at a time; <see cref="CursorFile"/> is the shell around it.
/// </remarks>
internal sealed class CursorStore : IJournalReplay, IDisposable
{
    public const ulong LeaseSlots = 256;

    private const byte PositionKind = 1;
    private const byte LeaseKind = 2;
    private const byte GapKind = 3;
    private const int PositionLength = Digest.Length + 8 + Digest.Length + 4;
    private const int LeaseLength = Digest.Length + 8;
    private const long DefaultSegmentBytes = 1024 * 1024;

    /// <summary>Each run begins a segment, so a reader that starts often would pile up thousands of small ones.</summary>
    private const int SegmentsMax = 16;

    /// <summary>No stream has this id: its lease says that the cursor was begun, though there was no stream yet.</summary>
    /// <remarks>The lease is 1 in a cursor for reading in order, and 0 otherwise.</remarks>
    private static StreamId Begun => default;

    /// <summary>No stream has this id either. Its lease is the counter up to which the topic is purged (X6).</summary>
    private static StreamId Purged { get; } = new(Sha256.Hash("bft.purged"u8));

    /// <summary>The lease of this id is a hash of the lost batches that the reader was last told of (B6).</summary>
    private static StreamId Lost { get; } = new(Sha256.Hash("bft.lost"u8));

    /// <summary>O13: the position of this id is the cursor's mark, and its digest is the order's id.</summary>
    private static StreamId Marked { get; } = new(Sha256.Hash("bft.mark"u8));

    /// <summary>The accepted floor of this id is the number of declared restores whose losses are accepted (R12).</summary>
    private static StreamId Restores { get; } = new(Sha256.Hash("bft.restores"u8));

    private readonly SortedDictionary<StreamId, Sequence> _leases = []; // one entry per stream of the topic, as the cursor
    private readonly SortedDictionary<StreamId, Sequence> _found;
    private readonly ConcurrentDictionary<StreamId, Sequence> _gaps = new(); // R12: the accepted floors; the same bound
    private readonly Dictionary<StreamId, Sequence> _savedGaps = []; // those of them that the journal has
    private readonly Journal _journal;
    private readonly long _segmentBytes;
    private ulong _loss; // 0 unless this run has reported one
    private long _compactedAt; // of the journal's bytes; those of earlier runs count too

    private CursorStore(IDisk disk, JournalId newId, Topic topic, long segmentBytes)
    {
        _segmentBytes = segmentBytes;
        Cursor = new Cursor(topic);
        _journal = Journal.Open(disk, new JournalOptions { NewId = newId, SegmentBytes = segmentBytes }, this);
        _found = new SortedDictionary<StreamId, Sequence>(_leases);
        IsNew = _found.Count == 0 && Cursor.Positions.Count == 0;
    }

    /// <summary>What is committed.</summary>
    public Cursor Cursor { get; }

    /// <summary>R12: in the run that has made the cursor, the end of each stream that it reads from the oldest batch on.</summary>
    public Cursor? EndWhenBegun { get; set; }

    /// <summary>No earlier run used it.</summary>
    public bool IsNew { get; }

    /// <summary>Whether it has a position in an order, which covers all batches before that.</summary>
    public bool IsOrdered => !_found.GetValueOrDefault(Begun).IsFirst;

    /// <summary>The counter of the last purge that an earlier run has seen, or 0.</summary>
    public ulong PurgedUpTo => _found.GetValueOrDefault(Purged).Value;

    /// <summary>The streams in which an earlier run has a lease.</summary>
    public IEnumerable<StreamId> FoundStreams => _found.Keys.Except([Begun, Purged, Lost]);

    /// <summary>R12: the reader may skip what so many restores have lost.</summary>
    public long AcceptedRestores => (long)AcceptedFloorOf(Restores).Value;

    /// <param name="disk">Its directory, used by nobody else.</param>
    /// <param name="newId">Random, for a journal that is new.</param>
    /// <param name="topic">Which topic is read.</param>
    /// <param name="segmentBytes">When a segment is full, and what counts is written anew.</param>
    /// <exception cref="DiskException">The disk refused.</exception>
    /// <exception cref="JournalDamageException">What was committed cannot be read.</exception>
    public static CursorStore Open(IDisk disk, JournalId newId, Topic topic, long segmentBytes = DefaultSegmentBytes) => new(disk, newId, topic, segmentBytes);

    /// <summary>An earlier run may have delivered this slot.</summary>
    public bool MayBeRepeat(StreamId stream, Sequence sequence) => _found.TryGetValue(stream, out Sequence until) && sequence < until;

    public bool IsLeased(StreamId stream, Sequence sequence) => _leases.TryGetValue(stream, out Sequence until) && sequence < until;

    /// <summary>R12: the reader may skip the deleted batches below this one. Any thread may call it.</summary>
    public Sequence AcceptedFloorOf(StreamId stream) => _gaps.GetValueOrDefault(stream);

    /// <summary>R12: accepts a gap. It becomes durable with the next begin, reset, end or save. Any thread may call it.</summary>
    public void AcceptGap(StreamId stream, Sequence floor)
    {
        if (!floor.IsFirst)
        {
            _gaps.AddOrUpdate(stream, floor, (_, known) => known > floor ? known : floor);
        }
    }

    /// <inheritdoc cref="AcceptGap"/>
    public void AcceptRestores(int count) => AcceptGap(Restores, new Sequence((ulong)count));

    /// <summary>M3: the reader may skip the withheld dead letters below this batch.</summary>
    public Sequence AcceptedWithheldOf(StreamId stream) => AcceptedFloorOf(WithheldIn(stream));

    /// <inheritdoc cref="AcceptGap"/>
    public void AcceptWithheld(StreamId stream, Sequence end) => AcceptGap(WithheldIn(stream), end);

    /// <summary>Makes the accepted gaps durable.</summary>
    public void SaveGaps()
    {
        AppendGaps();
        Flush();
    }

    /// <summary>Returns false if an earlier run that ended cleanly has reported just these batches. Any thread may call it.</summary>
    public bool TryNoteLoss(IEnumerable<Slot> lost)
    {
        string text = string.Join(' ', lost.OrderBy(batch => batch.Stream).Select(batch => $"{batch.Stream}:{batch.Sequence}"));
        ulong hash = BinaryPrimitives.ReadUInt64LittleEndian(SHA256.HashData(Encoding.ASCII.GetBytes(text))) % Sequence.MaxValue;
        Volatile.Write(ref _loss, hash);
        return _found.GetValueOrDefault(Lost).Value != hash;
    }

    /// <summary>Makes durable where a new cursor begins, all of it or nothing: what was left out at the start stays out, and nothing else.</summary>
    public void Begin(Cursor start, bool isOrdered = false)
    {
        foreach ((StreamId stream, CursorPosition position) in start.Positions)
        {
            Append(stream, position);
        }

        AppendMark(start.Mark);
        Append(Begun, new Sequence(isOrdered ? 1UL : 0));
        SaveGaps();
    }

    /// <summary>Moves the cursor to any place with one commit. The leases stay, so what comes again is marked (R3).</summary>
    public void Reset(Cursor start, bool isOrdered = false)
    {
        foreach (StreamId stream in Cursor.Positions.Keys.Union(start.Positions.Keys).ToArray())
        {
            // A clean end inside a batch has left that batch without a lease.
            (CursorPosition from, CursorPosition to) = (Cursor.PositionOf(stream), start.PositionOf(stream));
            if (from.MessagesTaken > 0 && !IsLeased(stream, from.Next))
            {
                Append(stream, from.Next.Following);
            }

            Set(stream, to);
        }

        AppendMark(start.Mark ?? default(OrderMark));
        Append(Begun, new Sequence(isOrdered ? 1UL : 0));
        SaveGaps();
    }

    /// <summary>
    /// X6: forgets purged streams. The counter is durable first, so that no later run takes them for new ones.
    /// </summary>
    public void Forget(Purge purge)
    {
        if (purge.Counter > _leases.GetValueOrDefault(Purged).Value)
        {
            Append(Purged, new Sequence(purge.Counter));
            Flush();
        }

        int before = _leases.Count + _savedGaps.Count + Cursor.Positions.Count;
        foreach (StreamId stream in purge.Streams)
        {
            _leases.Remove(stream);
            _gaps.TryRemove(stream, out _);
            _gaps.TryRemove(WithheldIn(stream), out _);
            _savedGaps.Remove(stream);
            Cursor.Forget(stream);
        }

        if (_leases.Count + _savedGaps.Count + Cursor.Positions.Count < before)
        {
            Compact();
        }
    }

    /// <summary>Makes durable that slots up to some way beyond this one may be delivered.</summary>
    public void Lease(StreamId stream, Sequence sequence)
    {
        Append(stream, new Sequence(sequence.Value + LeaseSlots));
        Flush();
    }

    /// <summary>Makes the position durable, unless the cursor is beyond it.</summary>
    public void Commit(StreamId stream, CursorPosition position, OrderMark? mark = null)
    {
        Append(stream, position);
        AppendMark(mark);
        Flush();
    }

    /// <summary>Makes positions in several streams durable together.</summary>
    public void CommitAll(IEnumerable<KeyValuePair<StreamId, CursorPosition>> positions, OrderMark? mark = null)
    {
        foreach ((StreamId stream, CursorPosition position) in positions)
        {
            Append(stream, position);
        }

        AppendMark(mark);
        Flush();
    }

    /// <summary>A clean end: only what was delivered, by this run or an earlier one, may come twice.</summary>
    /// <param name="delivered">Per stream, the slot above the last one delivered.</param>
    /// <param name="unfinished">The batch that the application stopped in, and how many of its messages it has seen.</param>
    public void Close(IReadOnlyDictionary<StreamId, Sequence> delivered, (StreamId Stream, CursorPosition Seen)? unfinished = null)
    {
        if (Volatile.Read(ref _loss) is > 0 and var loss)
        {
            Append(Lost, new Sequence(loss));
        }

        foreach ((StreamId stream, Sequence taken) in delivered)
        {
            Sequence next = unfinished is { } last && last.Stream == stream && IsAllCommitted(stream, last.Seen) ? last.Seen.Next : taken;
            Append(stream, MayBeRepeat(stream, next) ? _found[stream] : next);
        }

        SaveGaps();

        // What was committed is proven to be durable: damage to it later is told from a write that a crash tore.
        if (_journal.SealProof() is { } proof)
        {
            proof.Perform();
            _journal.OnDurable(proof);
        }
    }

    public void OnRecord(ulong mark, byte kind, ReadOnlySpan<byte> head, JournalPosition body)
    {
#if PLANTED
        if (Planted.Is("delivered-set-lost"))
        {
            return;
        }
#endif
        int length = kind switch { LeaseKind or GapKind => LeaseLength, PositionKind => PositionLength, _ => -1 };
        if (head.Length != length || !Sequence.TryCreate(BinaryPrimitives.ReadUInt64LittleEndian(head[Digest.Length..]), out Sequence sequence))
        {
            throw new JournalDamageException(body,
                $"commit {mark} has a record of kind {kind} that is not a cursor position; a newer version may have "
                + "written it.");
        }

        StreamId stream = new(new Digest(head[..Digest.Length]));
        if (kind == LeaseKind)
        {
            _leases[stream] = sequence;
        }
        else if (kind == GapKind)
        {
            _gaps[stream] = sequence;
            _savedGaps[stream] = sequence;
        }
        else if (stream == Marked)
        {
            Cursor.Mark = new OrderMark(new Digest(head.Slice(Digest.Length + 8, Digest.Length)), (long)sequence.Value);
        }
        else
        {
            Digest last = new(head.Slice(Digest.Length + 8, Digest.Length));
            Cursor.Set(stream, new CursorPosition(sequence, last, Math.Max(0, BinaryPrimitives.ReadInt32LittleEndian(head[(PositionLength - 4)..]))));
        }
    }

    public void Dispose() => _journal.Dispose();

    /// <summary>This is no stream's id. Readable letters lie between the withheld ones, and their deletion must stay a gap.</summary>
    private static StreamId WithheldIn(StreamId stream) => new(Sha256.Hash(Encoding.ASCII.GetBytes($"bft.withheld {stream}")));

    /// <summary>Whether every message that was seen of this batch is committed, so that its rest is no redelivery.</summary>
    private bool IsAllCommitted(StreamId stream, CursorPosition seen) =>
        seen.MessagesTaken == 0
        || (Cursor.PositionOf(stream) is var committed && committed.Next == seen.Next && committed.MessagesTaken >= seen.MessagesTaken);

    private void Append(StreamId stream, Sequence lease)
    {
        _leases[stream] = lease;
        Append(LeaseKind, stream, lease);
    }

    private void AppendGaps()
    {
        foreach ((StreamId stream, Sequence floor) in _gaps.ToArray().OrderBy(gap => gap.Key))
        {
            if (_savedGaps.GetValueOrDefault(stream) != floor)
            {
                _savedGaps[stream] = floor;
                Append(GapKind, stream, floor);
            }
        }
    }

    private void Append(byte kind, StreamId stream, Sequence sequence)
    {
        Span<byte> head = stackalloc byte[LeaseLength];
        stream.Digest.CopyTo(head);
        BinaryPrimitives.WriteUInt64LittleEndian(head[Digest.Length..], sequence.Value);
        _journal.Append(kind, head);
    }

    private void Append(StreamId stream, CursorPosition position)
    {
        CursorPosition current = Cursor.PositionOf(stream);
        if (position.Next < current.Next || (position.Next == current.Next && position.MessagesTaken <= current.MessagesTaken))
        {
            return;
        }

        // Within a batch, a digest that is known stays.
        Set(stream, position.Next == current.Next && position.Last == default ? position with { Last = current.Last } : position);
    }

    private void Set(StreamId stream, CursorPosition position)
    {
        Cursor.Set(stream, position);
        AppendPosition(stream, position);
    }

    private void AppendMark(OrderMark? mark)
    {
        if (mark is (Digest order, long position))
        {
            Cursor.Mark = mark;
            AppendPosition(Marked, new CursorPosition(new Sequence((ulong)position), order));
        }
    }

    private void AppendPosition(StreamId stream, CursorPosition position)
    {
        Span<byte> head = stackalloc byte[PositionLength];
        stream.Digest.CopyTo(head);
        BinaryPrimitives.WriteUInt64LittleEndian(head[Digest.Length..], position.Next.Value);
        position.Last.CopyTo(head[(Digest.Length + 8)..]);
        BinaryPrimitives.WriteInt32LittleEndian(head[(PositionLength - 4)..], position.MessagesTaken);
        _journal.Append(PositionKind, head);
    }

    private void Flush()
    {
        Write();
        if (_journal.BytesSinceCheckpoint - _compactedAt >= _segmentBytes || _journal.Segments.Count > SegmentsMax)
        {
            Compact();
        }
    }

    private void Write()
    {
        if (_journal.Seal() is { } commit)
        {
            commit.Perform();
            _journal.OnDurable(commit);
        }
    }

    /// <summary>Writes what counts to a new segment and drops those before.</summary>
    private void Compact()
    {
        long segment = _journal.Roll();
        OrderMark? mark = Cursor.Mark;
        foreach ((StreamId stream, CursorPosition position) in Cursor.Positions.ToArray())
        {
            Cursor.Forget(stream);
            Append(stream, position);
        }

        foreach ((StreamId stream, Sequence lease) in _leases.ToArray())
        {
            Append(stream, lease);
        }

        AppendMark(mark);
        _savedGaps.Clear();
        AppendGaps();
        Write();
        _journal.DropSegmentsBefore(segment);
        _compactedAt = _journal.BytesSinceCheckpoint;
    }
}
