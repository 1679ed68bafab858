using System.Diagnostics.CodeAnalysis;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Storage;

namespace Bft.Node;

/// <summary>What is stored of one stream: covered, durable batches up to the stored tip, and certificates that cover them all (S1, W7).</summary>
/// <remarks>
/// <para>Three stretches (S2): below <see cref="FirstKept"/> nothing is left, below <see cref="Floor"/> statements and certificates, from there bodies too.</para>
/// <para>A stream that a restore has closed may also have holes (B4), in which it lacks the bodies or the whole slots.</para>
/// <para>Any thread reads; the thread that owns the journal writes. A reader never sees a slot before its certificate. What it reads may be moved or
/// deleted meanwhile: then it reads where it lies now, or learns that it is gone, and never gets other bytes.</para>
/// </remarks>
internal sealed class StreamLog : IOfStream
{
    private volatile CandidateTable _candidates = CandidateTable.None;
    private Queue<(VerifiedCertificate Certificate, StoredCertificate Stored, JumpRecord? Jump)>? _recorded; // bound: one group commit, or two; null when empty
    private readonly ushort _statementLength; // An int would cost each stream 8 bytes more.
    private readonly BatchStore _store;
    private volatile StreamIndex _index = new(Sequence.Zero);
    private volatile StreamTip? _tip;
    private volatile VerifiedCertificate? _recordedTip; // null when it is the stored one
    private volatile Holes _bodiless = Holes.None;
    private long _end;
    private long _floor;

    internal StreamLog(StreamHeader header, BatchStore store)
    {
        Header = header;
        _store = store;
        _statementLength = (ushort)StatementLengthIn(header.Topic);
    }

    public StreamHeader Header { get; }

    /// <summary>One above the stored tip; 0 while nothing is stored.</summary>
    public Sequence End => new((ulong)Volatile.Read(ref _end));

    /// <summary>S2: the lowest slot whose body is kept; at most <see cref="End"/>.</summary>
    public Sequence Floor => new((ulong)Math.Min(Volatile.Read(ref _floor), Volatile.Read(ref _end)));

    /// <summary>S2: the lowest slot whose statement is kept; at most <see cref="Floor"/>.</summary>
    public Sequence FirstKept => _index.First;

    /// <summary>The highest batch whose certificate is recorded, durable or about to be. Not to be shown before <see cref="End"/> says so (W7).</summary>
    public BatchRef? RecordedTip => _recordedTip?.Batch ?? Tip;

    /// <summary>The stored tip; null while nothing is stored.</summary>
    public BatchRef? Tip => _tip is { } tip ? new BatchRef(Header.Id, tip.Sequence, tip.Digest) : null;

    /// <summary>The stored tip as it is kept in memory.</summary>
    internal StreamTip? TipInMemory => _tip;

    StreamId IOfStream.Id => Header.Id;

    /// <summary>S2: floor and first slot that are decided, and in the journal, durable or not. For the thread that owns the journal.</summary>
    internal (Sequence Floor, Sequence First) Planned { get; set; }

    /// <summary>Body bytes from the planned floor up. For the thread that owns the journal.</summary>
    internal long BodyBytes
    {
        get;
        set
        {
            if (Streams is { } topic)
            {
                topic.BodyBytes += value - field;
            }

            field = value;
        }
    }

    /// <summary>Its topic's; null while nothing of it is stored. For the thread that owns the journal.</summary>
    internal TopicStreams? Streams { get; private set; }

    /// <summary>Its place among its topic's streams.</summary>
    internal int Place { get; private set; }

    /// <summary>The orders of its topic in which it stands. For the thread that owns the journal.</summary>
    internal byte Orders { get; set; }

    internal StreamIndex Index => _index;

    /// <summary>B4: the slots above the floor whose bodies were never here. They include the holes of the index.</summary>
    internal Holes Bodiless => _bodiless;

    /// <summary>H1: the lowest slot from which all bodies are kept. It is the floor, unless the stream has holes.</summary>
    internal Sequence WholeFrom => new(Math.Max(Floor.Value, Math.Min(_bodiless.End.Value, End.Value)));

    /// <summary>Returns the lowest slot from this one on whose body is kept or still to come.</summary>
    internal Sequence NextBody(Sequence from) => NextKept(from, Floor, _bodiless);

    /// <summary>Returns the lowest slot from this one on whose statement is kept or still to come.</summary>
    internal Sequence NextStatement(Sequence from) => NextKept(from, FirstKept, _index.Holes);

    internal bool HasBody(Sequence slot) => slot < End && NextBody(slot) == slot;

    internal bool HasStatement(Sequence slot) => slot < End && NextStatement(slot) == slot;

    /// <summary>Tells whether the statements of all slots from one up to another are kept.</summary>
    internal bool HasStatements(Sequence from, Sequence to) =>
        HasStatement(from) && HasStatement(to) && _index.Holes.CountBelow(from) == _index.Holes.CountBelow(to);

    /// <summary>Null unless the witness uses an object store.</summary>
    internal SegmentTier? Tier => _store.Journal?.Tier;

    /// <summary>The slots from <paramref name="from"/> up to the next certificate that is kept; null when nothing is stored there yet, or nothing is left.</summary>
    /// <exception cref="StoreDamageException">Both copies of an index page are lost.</exception>
    public StoredRange? RangeFrom(Sequence from) => from >= End ? null : Find<StoredRange>(from, static (index, from) =>
    {
        // The end was read before the index, which therefore has all below it.
        if (!index.Has(from))
        {
            return null;
        }

        StoredCertificate certificate = index.Certificates[index.CertificateFor(from)];
        return new StoredRange(from, new Sequence(certificate.Top), certificate.Position);
    });

    /// <summary>R4: the certificate that proves a floor: the one of the slot before it where that is kept, else the tip's.</summary>
    /// <param name="floor"><see cref="Floor"/> or <see cref="FirstKept"/>; above 0.</param>
    /// <exception cref="StoreDamageException">The disk gave other bytes.</exception>
    public ReadOnlyMemory<byte> ReadFloorCertificate(Sequence floor)
    {
        try
        {
            if (ProofOf(floor) is { } position)
            {
                return ReadCertificate(new StoredRange(floor.Preceding, floor.Preceding, position));
            }
        }
        catch (StoreDamageException) when (_tip!.Sequence >= floor)
        {
            // No peer can be asked for it when what it covers is gone: the tip's proves the floor as well.
        }

        return ReadTip(_tip!).Certificate.Bytes;
    }

    /// <summary>Returns the stored tip's certificate, or null while nothing is stored.</summary>
    /// <exception cref="StoreDamageException">The disk gave other bytes, which is noted and repaired.</exception>
    internal VerifiedCertificate? ReadTip() => _tip is { } tip ? ReadTip(tip) : null;

    /// <summary>Like <see cref="ReadTip()"/>, but false for damage too. Not for an answer that claims to name all streams.</summary>
    public bool TryReadTip([NotNullWhen(true)] out VerifiedCertificate? certificate)
    {
        try
        {
            certificate = ReadTip();
        }
        catch (StoreDamageException)
        {
            certificate = null;
        }

        return certificate is not null;
    }

    /// <summary>W11: the stored tip's statement, if it is kept and can be read.</summary>
    public SignedStatement? TipStatement()
    {
        try
        {
            return _tip is { } tip && HasStatement(tip.Sequence) ? ReadStatement(tip.Sequence) : null;
        }
        catch (StoreDamageException)
        {
            return null;
        }
    }

    private VerifiedCertificate ReadTip(StreamTip tip)
    {
        if (tip.Certificate is { } recent)
        {
            return recent;
        }

        // It ends a range, and outlives it as the proof of the floor.
        Sequence end = tip.Sequence.Following;
        ReadOnlyMemory<byte> bytes = ProofOf(end) is { } position
            ? ReadCertificate(new StoredRange(tip.Sequence, tip.Sequence, position))
            : throw new StoreDamageException(Header.Id, new JournalRead(JournalReadStatus.Dropped));
        return Restored.Certificate(bytes.Span) ?? throw new InvalidOperationException($"The certificate of the stored tip {Tip} is malformed, although its checksum is correct.");
    }

    private JournalPosition? ProofOf(Sequence floor) => Find<JournalPosition>(floor, static (index, floor) =>
    {
        StoredCertificate certificate = index.Certificates[index.CertificateFor(floor.Preceding)];
        return certificate.Top + 1 == floor.Value ? certificate.Position : null;
    });

    /// <summary>The bytes of a range's certificate.</summary>
    /// <exception cref="StoreDamageException">The disk gave other bytes.</exception>
    public ReadOnlyMemory<byte> ReadCertificate(StoredRange range)
    {
        byte[] bytes = new byte[range.Certificate.Length];
        _store.Read(range.Certificate, () => ProofOf(range.To.Following), bytes, new DamagedPart(Header.Id, range.To, IsCertificate: true));
        return bytes;
    }

    /// <param name="sequence">From <see cref="FirstKept"/> to below <see cref="End"/>.</param>
    /// <exception cref="StoreDamageException">The disk gave other bytes, or the slot is deleted.</exception>
    public SignedStatement ReadStatement(Sequence sequence)
    {
        byte[] bytes = new byte[_statementLength];
        JournalPosition? Place() => SlotAt(sequence)?.Statement(_statementLength);
        _store.Read(Place(), Place, bytes, new DamagedPart(Header.Id, sequence));
        return new SignedStatement(bytes.AsMemory(Signature.Length), new Signature(bytes.AsSpan(0, Signature.Length)));
    }

    /// <param name="sequence">From <see cref="Floor"/> to below <see cref="End"/>.</param>
    public int BodyLength(Sequence sequence) => SlotAt(sequence)?.BodyLength ?? 0;

    /// <param name="sequence">From <see cref="Floor"/> to below <see cref="End"/>.</param>
    /// <param name="destination">Of the length that <see cref="BodyLength"/> gave.</param>
    /// <exception cref="StoreDamageException">The disk gave other bytes, or the body is deleted.</exception>
    public void ReadBody(Sequence sequence, Span<byte> destination)
    {
        JournalPosition? Place() => NextBody(sequence) == sequence ? SlotAt(sequence)?.Body(_statementLength) : null;
        _store.Read(Place(), Place, destination, new DamagedPart(Header.Id, sequence));
    }

    /// <summary>What is recorded above the stored tip, by sequence, durable or about to be. For the thread that owns the journal.</summary>
    public IEnumerable<VerifiedStatement> RecordedAboveTip() => Candidates().Select(candidate => candidate.Statement);

    /// <inheritdoc cref="DonePositions"/>
    internal DonePosition[] Done { get; set; } = [];

    internal int StatementLength => _statementLength;

    internal static int StatementLengthIn(Topic topic) => Signature.Length + BatchStatement.FixedLength + topic.Length;

    /// <summary>What is recorded above the stored tip, by sequence; most streams have nothing there. For the thread that owns the journal.</summary>
    internal IEnumerable<Candidate> Candidates() => _candidates == CandidateTable.None ? [] : _candidates.InOrder();

    /// <summary>W6: a batch that is recorded above the stored tip, once it is durable; null when there is none such.</summary>
    public (VerifiedStatement Statement, RecordedBody Body)? FindAboveTip(Sequence sequence, Digest digest) =>
        _candidates.Find(sequence, digest) is { } candidate && candidate.Slot.Body(_statementLength) is var position && _store.Journal?.IsDurable(position) == true
            ? (candidate.Statement, new RecordedBody(sequence, position))
            : null;

    /// <summary>Where bodies lie, certified or not, in the order of their slots. For the thread that owns the journal.</summary>
    /// <param name="from">The first slot.</param>
    /// <param name="to">The last one.</param>
    /// <param name="bytesMax">No more than this, unless it is one; a body that has less than a block of the disk counts as one, for it is read as one. Unit: bytes.</param>
    public IEnumerable<RecordedBody> RecordedBodies(Sequence from, Sequence to, long bytesMax)
    {
        for (Sequence sequence = from; sequence <= to; sequence = sequence.Following)
        {
            List<JournalPosition> found = [];
            if (HasBody(sequence) && SlotAt(sequence) is { } slot)
            {
                found.Add(slot.Body(_statementLength));
            }

            for (Candidate? candidate = _candidates.GetValueOrDefault(sequence); candidate is not null; candidate = candidate.Other)
            {
                found.Add(candidate.Slot.Body(_statementLength));
            }

            if (found.Count == 0)
            {
                yield break;
            }

            foreach (JournalPosition position in found)
            {
                yield return new RecordedBody(sequence, position);
                bytesMax -= Math.Max(position.Length, BlockHeader.Alignment);
            }

            if (bytesMax <= 0)
            {
                yield break;
            }
        }
    }

    /// <summary>Reads a body that is durable by now; false when the disk gives other bytes.</summary>
    public bool TryRead(RecordedBody body, Span<byte> destination) => _store.Journal is { } journal && journal.Read(body.Position, destination).IsOk;

    /// <summary>Reads a part; notes it when it is damaged.</summary>
    internal JournalReadStatus Check(DamagedPart part)
    {
        try
        {
            if (part.IsCertificate)
            {
                if (RangeFrom(part.Sequence) is { } range)
                {
                    ReadCertificate(range);
                }
            }
            else if (NextStatement(part.Sequence) == part.Sequence)
            {
                ReadStatement(part.Sequence);
                if (NextBody(part.Sequence) == part.Sequence)
                {
                    ReadBody(part.Sequence, new byte[BodyLength(part.Sequence)]);
                }
            }
        }
        catch (StoreDamageException failure)
        {
            return failure.Reading.Status;
        }

        return JournalReadStatus.Ok;
    }

    /// <summary>What is known of the batch in a stored slot, whether its own record can be read or not: by that, by the tip's certificate, or by the batch that follows.</summary>
    public Digest? KnownDigest(Sequence sequence)
    {
        if (Tip is { } tip && tip.Sequence == sequence)
        {
            return tip.Digest;
        }

        try
        {
            return !HasStatement(sequence) ? null : Sha256.Hash(ReadStatement(sequence).Bytes.Span);
        }
        catch (StoreDamageException)
        {
        }

        try
        {
            return BatchStatement.TryParse(Header.Cluster, ReadStatement(sequence.Following).Bytes.Span, out BatchStatement? following, out _) ? following.Ancestor.Digest : null;
        }
        catch (StoreDamageException)
        {
            return null;
        }
    }

    /// <summary>E8: tells whether this very batch is stored. The batch right below the kept ones is known by its successor.</summary>
    /// <exception cref="StoreDamageException">The record cannot be read.</exception>
    public bool Stores(BatchRef batch) => Tip == batch || (batch.Sequence < End && (HasStatement(batch.Sequence)
        ? Sha256.Hash(ReadStatement(batch.Sequence).Bytes.Span) == batch.Digest
        : HasStatement(batch.Sequence.Following)
            && BatchStatement.TryParse(Header.Cluster, ReadStatement(batch.Sequence.Following).Bytes.Span, out BatchStatement? next, out _)
            && next.Ancestor.Digest == batch.Digest));

    /// <summary>The first slot for which this certificate, and no lower one, is kept.</summary>
    public Sequence CoveredFrom(Sequence top)
    {
        StreamIndex index = _index;
        long at = index.CertificateFor(top);
        return at == 0 ? index.First : new Sequence(Math.Max(index.First.Value, index.Certificates[at - 1].Top + 1));
    }

    /// <summary>A slot was damaged, and lies here now; what is deleted stays so.</summary>
    internal void Mend(Sequence sequence, StoredSlot slot)
    {
        StreamIndex index = _index;
        if (index.Has(sequence))
        {
            _index = index.With(sequence, slot);
        }
    }

    /// <summary>A certificate was damaged, and this one covers its slots.</summary>
    internal void Mend(Sequence from, Sequence top, JournalPosition position)
    {
        StreamIndex index = _index;
        if (from >= index.First && top < index.End)
        {
            _index = index.Recertified(from, top.Value, position);
        }
    }

    internal void OnBatch(VerifiedStatement statement, Sequence? ackBase, StoredSlot slot)
    {
        _candidates = _candidates == CandidateTable.None ? new CandidateTable() : _candidates;
        _candidates.Add(statement, ackBase, slot);
    }

    /// <summary>E7: notes the ack of a batch that was recorded without one. Returns false if it has one already.</summary>
    internal bool TryAck(BatchRef batch, Sequence ackBase)
    {
        if (_candidates.Find(batch.Sequence, batch.Digest) is not { AckBase: null } kept)
        {
            return false;
        }

        _candidates[batch.Sequence] = WithAck(_candidates[batch.Sequence]);
        return true;

        Candidate WithAck(Candidate each) => ReferenceEquals(each, kept) ? each with { AckBase = ackBase } : each with { Other = WithAck(each.Other!) };
    }

    internal void OnCertificate(VerifiedCertificate certificate, JournalPosition position, long now, JumpRecord? jump = null)
    {
        _recorded ??= new();
        _recorded.Enqueue((certificate, new StoredCertificate(certificate.Batch.Sequence.Value, now, position), jump));
        _recordedTip = certificate;
    }

    /// <summary>The stored tip rose: of the batches recorded, those that the certificate's chain names are the covered ones.</summary>
    internal void OnStoredTip(VerifiedCertificate certificate)
    {
        (VerifiedCertificate recorded, StoredCertificate stored, JumpRecord? jump) = _recorded!.Dequeue();
        _recorded = _recorded.Count == 0 ? null : _recorded;
        if (recorded.Batch != certificate.Batch)
        {
            throw new InvalidOperationException($"The tip advanced to {certificate.Batch} before the recorded {recorded.Batch}.");
        }

        if (jump is not null)
        {
            Jump(jump, stored);
            return;
        }

        StreamIndex index = _index;
        List<Candidate> covered = _candidates.TakeChain(certificate.Batch, index.End);
        for (int i = covered.Count - 1; i >= 0; i--)
        {
            BodyBytes += index.End >= Planned.Floor ? covered[i].Slot.BodyLength : 0; // it may have been recorded before a floor was accepted (S3)
            index.Slots.Add(covered[i].Slot);
        }

        ForgetTableIfEmpty();
        index.Certificates.Add(stored);
        Raise(certificate, covered[0].Statement.IsSigned);
        Volatile.Write(ref _end, (long)index.End.Value);
    }

    /// <summary>Something of it is stored: from now on it is one of its topic's.</summary>
    internal void Join(TopicStreams topic)
    {
        Place = (int)topic.Count;
        topic.Add(this);
        topic.BodyBytes += BodyBytes;
        Streams = topic;
    }

    private void Raise(VerifiedCertificate certificate, bool isSigned)
    {
        _tip = new StreamTip(certificate.Batch.Sequence, certificate.Batch.Digest, isSigned, certificate);
        _recordedTip = _recordedTip == certificate ? null : _recordedTip;
    }

    private void ForgetTableIfEmpty() => _candidates = _candidates.IsEmpty ? CandidateTable.None : _candidates;

    /// <summary>S3: bodies below the floor are not kept; at once, for what is stored next has none.</summary>
    internal void Skip(Sequence floor)
    {
        BodyBytes -= _index.BodyBytes(Planned.Floor, floor);
        Planned = Planned with { Floor = floor > Planned.Floor ? floor : Planned.Floor };
        Volatile.Write(ref _floor, (long)Planned.Floor.Value);
    }

    /// <summary>B4: a slot is recorded without its body. Unless it is at or below the floor, that makes a hole.</summary>
    internal void SkipOnly(Sequence slot)
    {
        if (slot > Planned.Floor)
        {
            _bodiless = _bodiless.With(slot, slot.Following);
        }
        else if (slot == Planned.Floor)
        {
            Skip(slot.Following);
        }
    }

    /// <summary>S3: nothing is kept up to the certificate's batch. B4: or only the slots that are missing are given up.</summary>
    private void Jump(JumpRecord jump, StoredCertificate stored)
    {
        Sequence first = jump.Certificate.Batch.Sequence.Following;
        if (jump.KeepsStored && Planned.Floor < _index.End)
        {
            _bodiless = _bodiless.With(_index.End, first);
            _index = _index.WithHole(stored);
        }
        else
        {
            Skip(first);
            Planned = Planned with { First = first };
            StreamIndex index = new(first);
            index.Certificates.Add(stored);
            _index = index;
        }

        _candidates.RemoveBelow(first);
        ForgetTableIfEmpty();
        Raise(jump.Certificate, isSigned: false);
        Volatile.Write(ref _end, (long)first.Value);
    }

    /// <summary>S2: what is planned is durable.</summary>
    internal void DeleteBelow(Sequence floor, Sequence first)
    {
        Volatile.Write(ref _floor, Math.Max((long)floor.Value, Volatile.Read(ref _floor)));
        if (first > FirstKept)
        {
            _index = _index.From(first);
            _bodiless = _bodiless.From(first);
        }
    }

    /// <summary>S2: a deletion is replayed.</summary>
    internal void Replay(Sequence floor, Sequence first)
    {
        Skip(floor);

        // A jump (S3) may stand before a deletion that was decided without it.
        Planned = Planned with { First = first > Planned.First ? first : Planned.First };
        DeleteBelow(Planned.Floor, Planned.First);
    }

    /// <summary>S2: a stream of a checkpoint is replayed: this is where everything lies.</summary>
    internal void Restore(StreamIndex index, Sequence floor, StreamTip? tip, Holes bodiless)
    {
        _bodiless = bodiless;
        Planned = (floor, index.First);
        BodyBytes += index.BodyBytes(floor, index.End);
        Volatile.Write(ref _floor, (long)floor.Value);
        _index = index;
        _tip = tip;
        Volatile.Write(ref _end, (long)index.End.Value);
    }

    /// <summary>S2: what was moved lies elsewhere.</summary>
    internal void Move(StreamIndex index, IReadOnlyDictionary<Candidate, StoredSlot> candidates)
    {
        _index = index;
        if (candidates.Count > 0)
        {
            Candidate[] all = [.. Candidates()];
            _candidates = CandidateTable.None;
            foreach (Candidate candidate in all.Reverse())
            {
                OnBatch(candidate.Statement, candidate.AckBase, candidates.GetValueOrDefault(candidate, candidate.Slot));
            }
        }
    }

    /// <summary>Reads much of the index on any thread. The walk begins again if retention overtakes it.</summary>
    internal void Walk(Action<StreamIndex> walk) => Find<bool>(Sequence.Zero, (index, _) =>
    {
        walk(index);
        return true;
    });

    /// <summary>S2: a checkpoint is being made.</summary>
    internal void Page(int pageRows) => _index = _index.Paged(pageRows);

    private Sequence NextKept(Sequence from, Sequence lowest, Holes holes)
    {
        // A hole is noted with its record, and shown only as far as that is durable.
        Sequence start = from < lowest ? lowest : from;
        return new Sequence(Math.Max(start.Value, Math.Min(End.Value, holes.Pass(start).Value)));
    }

    private StoredSlot? SlotAt(Sequence sequence) => Find<StoredSlot>(sequence, static (index, sequence) =>
        index.Has(sequence) ? index[sequence] : null);

    /// <summary>Looks something up in the index, whose pages retention or a purge may delete meanwhile.</summary>
    private T? Find<T>(Sequence sequence, Func<StreamIndex, Sequence, T?> find)
        where T : struct
    {
        while (true)
        {
            StreamIndex index = _index;
            try
            {
                return find(index, sequence);
            }
            catch (StoreDamageException failure) when (failure.Reading.Status == JournalReadStatus.Dropped)
            {
                if (index == _index)
                {
                    return null;
                }
            }
        }
    }
}
