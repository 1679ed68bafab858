using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>One witness's part in one stream: what it acks, holds, adopts and stores. Rules W1 to W5 and W7.</summary>
internal sealed class StreamWitness : IOfStream
{
    private const long Never = long.MinValue;

    private readonly SlotWindow _window;
    private readonly IWholeWitness _witness;
    private Digest _storedDigest; // of the stored tip
    private GivenUp? _givenUp; // null in most streams
    private SetAsideRecord? _setAside; // null in almost all streams
    private long _lastAckedAt = Never; // A nullable would cost each stream 8 bytes more.
    private bool _hasOldAcks;

    public StreamWitness(StreamId id, IWholeWitness witness)
    {
        _window = new SlotWindow(id, witness.Committee.Limits);
        _witness = witness;
    }

    public StreamId Id => _window.Stream;

    public Committee Committee => _witness.Committee;

    /// <summary>Null until the first statement of the stream is seen (a certificate names only the id).</summary>
    public StreamHeader? Header
    {
        get;
        private set
        {
            if (field is null && value is not null)
            {
                _witness.OnNamed(value);
                if (_givenUp?.Condition?.Invoke(value) == false)
                {
                    _givenUp = null;
                }
            }

            field = value;
        }
    }

    /// <summary>Null while nothing is stored. Its certificate and statement are the journal's to show: there may be very many streams.</summary>
    public BatchRef? StoredTip => StoredEnd > Sequence.Zero ? new BatchRef(Id, StoredEnd.Preceding, _storedDigest) : null;

    /// <summary>W11: the stored tip's statement is kept, and its publisher's signature was verified.</summary>
    public bool IsTipSigned { get; private set; }

    /// <summary>One above the stored tip.</summary>
    public Sequence StoredEnd => _window.StoredEnd;

    /// <summary>One above the highest slot known certified.</summary>
    public Sequence CertifiedEnd => _window.CertifiedEnd;

    /// <summary>Slots of which something is kept: at most six windows (C3).</summary>
    public int SlotCount => _window.Count;

    /// <summary>Where a fetch begins.</summary>
    public Sequence FirstMissing => _givenUp?.JumpEnd ?? _window.FirstMissing;

    /// <summary>S3: bodies below it are not waited for.</summary>
    public Sequence BodiesFrom => _givenUp?.BodiesFrom ?? Sequence.Zero;

    /// <summary>Something is certified whose body or certificate is not recorded here.</summary>
    public bool IsBehind => _window.CertifiedEnd > _window.RecordedEnd;

    /// <summary>The lowest slot that may be acked.</summary>
    public Sequence NextOpen => _window.NextOpen;

    /// <summary>W10: the publisher signed two batches for one slot of this stream.</summary>
    public bool IsPublisherProven { get; private set; }

    /// <summary>W11: its publisher's live incarnations; null while it is not among them, and so gets no fresh ack.</summary>
    public IncarnationList? ListedIn { get; set; }

    /// <summary>W11: when it was acked in last, by the list's clock; null when it never was since it is listed.</summary>
    public long? LastAckedAt
    {
        get => _lastAckedAt == Never ? null : _lastAckedAt;
        set => _lastAckedAt = value ?? Never;
    }

    /// <summary>W11: I acked something here that is not known certified.</summary>
    public bool HasUncertifiedAck => _window.LastAck is { } last && last.Batch.Sequence >= _window.RecordedEnd;

    /// <summary>Something here is known certified.</summary>
    public bool IsCertifiedAnywhere => _window.CertifiedEnd > Sequence.Zero;

    /// <summary>W11: nothing here is certified, acked, kept or reserved, so the stream may be dropped.</summary>
    public bool IsForgettable => !IsCertifiedAnywhere && SetAside is null && !_window.Known.Any(known =>
#if PLANTED
        !(Crypto.Planted.Is("acks-forgotten") && known.Slot is { Ack: not null, Kept.Count: 0 }) &&
#endif
        known.Slot is { Acked: not null } or { Kept.Count: > 0 } or { Reserved.Count: > 0 });

    /// <summary>W11: in this slot something is known that stands above the list of live incarnations: what is stored, certified, or acked already (W2, W3, W5).</summary>
    public bool IsDecided(Sequence sequence) => sequence < StoredEnd || _window.IsReached(sequence) || _window.Find(sequence) is { Acked: not null };

    /// <summary>W4: the link that the first batch is held for.</summary>
    public Ancestor? AwaitedLink => _window.Find(Sequence.Zero) is { Held.Statement.Statement.Ancestor: { Kind: AncestorKind.Link } link } ? link : null;

    /// <summary>What I have acked above the stored tip, durable or not, lowest first.</summary>
    public IEnumerable<AckStatement> OwnAcks => _window.Known
        .Where(known => known.Slot.Acked is not null)
        .Select(known => new AckStatement(known.Slot.Acked!.Reference, known.Slot.AckBase));

    /// <summary>W1: acks above the stored tip that may be shown, lowest first.</summary>
    public IEnumerable<VerifiedAck> SignedAcks => _window.Known.Select(known => known.Slot.Ack).OfType<VerifiedAck>();

    /// <summary>W4: this very object waits for its predecessor.</summary>
    public bool Holds(VerifiedBatch batch) => ReferenceEquals(_window.Find(batch.Sequence)?.Held, batch);

    /// <summary>A batch has passed verification.</summary>
    /// <param name="batch">The batch.</param>
    /// <param name="joined">W11: the stream joins these; null when it is listed already, or is not to be.</param>
    /// <param name="group">The open commit.</param>
    /// <param name="effects">What follows.</param>
    public void OnBatch(VerifiedBatch batch, Incarnations? joined, CommitGroup group, WitnessEffects effects)
    {
        Header ??= batch.Statement.Statement.Header;
        joined?.Join(this);
#if PLANTED
        IsPublisherProven &= !Crypto.Planted.Is("proven-acked");
#endif
        if (batch.Sequence < StoredEnd)
        {
            // W2, W3: the slot is stored; its statement and certificate are the journal's to show.
            effects.Offers.Add(new StoredSlotOffer(batch.Statement));
            return;
        }

        if (!_window.Contains(batch.Sequence))
        {
            Refuse(batch.Statement, RefusalReason.OutOfWindow, effects);
            effects.Ignored.Add(IgnoreReason.OutOfWindow);
            return;
        }

        SlotState slot = _window.At(batch.Sequence);
#if PLANTED
        if (Crypto.Planted.Is("accuse-two-signatures") && slot.Original is { } same && same.Signature != batch.Statement.Signature)
        {
            Prove(same, batch.Statement, effects);
        }
#endif
        if (slot.Original is { } first && first.Digest != batch.Digest)
        {
            Prove(first, batch.Statement, effects);
        }

        if (slot.Covered == batch.Digest)
        {
            OnCoveredBatch(slot, batch, group, effects);
        }
        else if (slot is { Held: not null } or { Acked: not null } && !_witness.MayAckIn(Header) && _witness.IsWholeAgain)
        {
            // W9: it comes again, so perhaps its other witnesses are no quorum. In a new incarnation I would ack.
            Refuse(batch.Statement, RefusalReason.Retired, effects);
            effects.Ignored.Add(IgnoreReason.NotLive);
        }
        else if (slot.Acked is not null)
        {
            slot.Answer(batch, effects);
        }
        else if (slot.IsClosedTo(batch.Digest))
        {
            // W5: another batch is certified here; this one can never be.
            effects.Ignored.Add(IgnoreReason.BelowTip);
        }
        else if (IsPublisherProven)
        {
            // W10: no fresh acks in a stream whose publisher is proven faulty.
            Refuse(batch.Statement, RefusalReason.ProvenFaulty, effects);
            effects.Ignored.Add(IgnoreReason.ProvenFaulty);
        }
        else if (!batch.Statement.IsSigned)
        {
            // W1: coverage by a certificate may stand in for the publisher's signature (S1), and this slot's is not known.
            effects.Ignored.Add(IgnoreReason.NotCovered);
        }
        else if (ListedIn is not null && MayAck(group, effects) && NextAck.BaseFor(batch.Statement) is { } ackBase)
        {
            Ack(slot, batch.Statement, batch, ackBase, group, effects);
            AckHeld(group, effects);
        }
        else if (Held.Hold(slot, batch) is { } reason)
        {
            effects.Ignored.Add(reason);
        }
    }

    /// <summary>W5: a verified certificate, with as many verified statements of the slots that it covers as the sender showed.</summary>
    public void OnCertificate(VerifiedCertificate certificate, IReadOnlyList<VerifiedStatement> statements, CommitGroup group, WitnessEffects effects)
    {
        Header ??= statements.FirstOrDefault(statement => statement.Reference.Stream == Id)?.Statement.Header;
        Jump(group, effects);
        if (Adoption.Take(certificate, statements, effects) is { } reason)
        {
            effects.Ignored.Add(reason);
            return;
        }

        Store(group, effects);
    }

    /// <inheritdoc cref="GivenUp.Condition"/>
    public void GiveUpOnlyIf(Predicate<StreamHeader> condition)
    {
        _givenUp ??= new GivenUp(_window, _witness);
        _givenUp.Condition = condition;
    }

    /// <summary>S3: bodies below a floor are given up.</summary>
    public void SkipTo(Sequence floor, CommitGroup group, WitnessEffects effects)
    {
        _givenUp ??= new GivenUp(_window, _witness);
        if (_givenUp.TryRaiseFloor(floor))
        {
            Store(group, effects);
        }
    }

    /// <summary>S3: all up to a certificate's batch is given up, as soon as a statement says whose stream it is.</summary>
    public void JumpTo(VerifiedCertificate certificate, CommitGroup group, WitnessEffects effects)
    {
        _givenUp ??= new GivenUp(_window, _witness);
        _givenUp.JumpTo(certificate);
        Jump(group, effects);
    }

    /// <summary>What the next batch is held for may be there now: its link's target is stored (W4), or its publisher has room again (C3).</summary>
    public void Resume(CommitGroup group, WitnessEffects effects) => AckHeld(group, effects);

    /// <summary>W1: the record of an ack is durable, and the ack signed.</summary>
    public void OnAckDurable(VerifiedAck ack, WitnessEffects effects)
    {
        if (_window.Find(ack.Batch.Sequence) is { } slot)
        {
            slot.OnAckDurable(ack, effects);
        }
    }

    /// <summary>W7: a certificate and the bodies below it are durable; subscribers and peers may see them.</summary>
    public void OnTipDurable(VerifiedCertificate certificate, CommitGroup group, WitnessEffects effects)
    {
        Sequence from = StoredEnd;
        certificate.Certificate.Pack();
        _storedDigest = certificate.Batch.Digest;
        IsTipSigned = _window.Find(certificate.Batch.Sequence)?.StatementOf(certificate.Batch.Digest) is { IsSigned: true };
        Forget(_window.Stored(certificate.Batch.Sequence));

        effects.StoredTips.Add(new StoredTip(Header!, from, certificate));
        AckHeld(group, effects);
    }

    /// <summary>What I acked in a slot above the stored tip, with the original that its publisher signed.</summary>
    public VerifiedStatement? AckedAt(Sequence sequence) => _window.Find(sequence)?.Acked;

    /// <summary>W11: what the publisher signed and I acked above the stored tip and may show, the newest slot first.</summary>
    public List<VerifiedStatement> ShownOriginals(int max) =>
    [
        .. _window.Known.Reverse()
            .Where(known => known.Slot is { Ack: not null, Acked.IsSigned: true })
            .Select(known => known.Slot.Acked!)
            .Take(max),
    ];

    /// <summary>Gives back what is held: the stream is forgotten.</summary>
    public void Abandon() => Forget(_window.Known.Select(known => known.Slot));

    /// <summary>What a certificate covers in a slot above the stored tip is known.</summary>
    public bool IsCovered(Sequence sequence) => sequence < _window.RecordedEnd || _window.Find(sequence) is { Covered: not null };

    /// <summary>The statement of a batch above the stored tip, if it is known.</summary>
    public VerifiedStatement? StatementOf(BatchRef batch) => _window.Find(batch.Sequence)?.StatementOf(batch.Digest);

    /// <summary>C2: certificates of slots above the stored tip, lowest first.</summary>
    public IEnumerable<VerifiedCertificate> Certificates => _window.Known.Select(known => known.Slot.Certificate).OfType<VerifiedCertificate>();

    /// <summary>C2: in its slot, above the stored tip, I acked another batch, or know another certified.</summary>
    public bool Contradicts(BatchRef batch) =>
        _window.Find(batch.Sequence) is { } slot && ((slot.Acked is { } acked && acked.Digest != batch.Digest) || (slot.Covered is { } covered && covered != batch.Digest));

    /// <summary>W11: the incarnation can never be listed again, so no batch of it is fetched to be acked.</summary>
    public bool IsBarred { get; set; }

    /// <summary>W6: nothing of a batch that others acked is here, and no certificate says what stands in its slot.</summary>
    public bool Lacks(BatchRef batch) =>
        _witness.MayAckIn(Header) && !IsPublisherProven && !IsBarred && batch.Sequence >= StoredEnd && batch.Sequence.Value < _window.Limit && !IsCovered(batch.Sequence) && StatementOf(batch) is null;

    /// <summary>The lowest certified batch whose body is not here; null when its certificate names only a later one.</summary>
    public BatchRef? MissingBody => _window.Find(FirstMissing) is { Covered: { } digest, IsCoveredRecorded: false } ? new BatchRef(Id, FirstMissing, digest) : null;

    /// <summary>W3, W10: two originals of the publisher in one slot; one pair is kept per stream.</summary>
    public void Prove(VerifiedStatement first, VerifiedStatement second, WitnessEffects effects)
    {
        if (IsPublisherProven || !first.IsSigned || !second.IsSigned)
        {
            effects.Ignored.Add(IgnoreReason.AlreadyProven);
            return;
        }

        IsPublisherProven = true;
        _witness.Keep(VerifiedEvidence.Of(first, second), effects);
    }

    /// <summary>W9: memory is lost: no ack is shown any more.</summary>
    public void Silence()
    {
        foreach ((Sequence _, SlotState slot) in _window.Known)
        {
            slot.Silence();
        }
    }

    /// <summary>W9: a batch record is replayed.</summary>
    public void RestoreBatch(VerifiedStatement statement, Sequence? ackBase)
    {
        Header ??= statement.Statement.Header;
        if (ackBase is { } @base)
        {
            _window.LastAck = new LastAck(statement.Reference, @base);
        }

        if (statement.Sequence < _window.RecordedEnd)
        {
            return;
        }

        SlotState slot = _window.At(statement.Sequence);
#if PLANTED
        if (Crypto.Planted.Is("ack-table-in-memory") && ackBase is not null)
        {
            _window.LastAck = null;
            slot.Fetched = statement;
            return;
        }
#endif
        if (ackBase is not null)
        {
            if (slot.Acked is null)
            {
                _witness.UncertifiedSlots.Add(Header.Publisher, statement.Statement.Body.Length);
            }

            slot.Acked = statement;
            slot.AckBase = ackBase.Value;
        }
        else
        {
            // Only a take-over records several batches in one slot without acking them (E6).
            if (slot is { IsFetchedRecorded: true, Fetched: { } other } && other.Digest != statement.Digest)
            {
                slot.Keep(other);
            }

            slot.Fetched = statement;
            slot.IsFetchedRecorded = true;
        }
    }

    /// <summary>W9: a certificate record is replayed; the bodies that it covers came before it. False when they did not: the journal contradicts itself.</summary>
    public bool RestoreCertificate(VerifiedCertificate certificate, WitnessEffects effects)
    {
        // Nothing is held yet, so that all that this emits is the record that is being replayed.
        CommitGroup group = new();
        OnCertificate(certificate, [], group, new WitnessEffects());
        foreach ((StreamWitness _, VerifiedCertificate durable) in group.Tips)
        {
            OnTipDurable(durable, group, effects);
        }

        return StoredEnd > certificate.Batch.Sequence;
    }

    /// <summary>S2: a checkpoint's tip is replayed.</summary>
    public void RestoreTip(StreamHeader header, BatchRef? tip, bool isTipSigned)
    {
        Header = header;
        if (tip is { } stored)
        {
            _storedDigest = stored.Digest;
            IsTipSigned = isTipSigned;
            _window.Restore(stored);
        }
    }

    /// <summary>S3: a jump is replayed.</summary>
    public void RestoreJump(StreamHeader header, VerifiedCertificate certificate, WitnessEffects effects)
    {
        Header = header;
        _window.Certified(certificate.Batch.Sequence);
        _window.Recorded(certificate.Batch);
        OnTipDurable(certificate, new CommitGroup(), effects);
    }

    /// <summary>W9: evidence about the publisher in this stream is replayed.</summary>
    public void RestoreEvidence() => IsPublisherProven = true;

    /// <summary>The highest batch whose certificate is recorded, durable or about to be.</summary>
    public BatchRef? RecordedTip => _window.RecordedTip;

    /// <summary>Batches are taken only below this slot (C3).</summary>
    public ulong Limit => _window.Limit;

    /// <summary>E6: a tip that could not be copied in a take-over. Nothing is acked until it is stored, and then this is null.</summary>
    public BatchRef? SetAside => _setAside?.Tip.Sequence >= _window.RecordedEnd ? _setAside.Tip : null;

    /// <summary>E6: the batches below a peer's tip are kept only below this slot. A correct tip is at most two windows above one that is set aside.</summary>
    public ulong KeepLimit => SetAside is { } tip ? tip.Sequence.Value + 1 + (2 * _window.Size) : Limit;

    /// <summary>E5: the batches above the tip that this witness has acked, kept or reserved.</summary>
    public IEnumerable<BatchRef> OpenBatches => _window.AboveTip.SelectMany(slot => slot.Kept.Concat(slot.Reserved).Append(slot.Acked))
        .OfType<VerifiedStatement>().Select(statement => statement.Reference).Distinct();

    public IEnumerable<VerifiedStatement> ReservedOriginals => _window.AboveTip.SelectMany(slot => slot.Reserved);

    /// <summary>Whether something here may be acked once the take-over allows it.</summary>
    public bool IsWaitingForTakeOver => _hasOldAcks || _window.Any(slot => slot is { Acked: null, Kept.Count: > 0 });

    /// <summary>The batch that would be acked next if the incarnation were listed: one that is held, or the only one that is kept.</summary>
    public BatchRef? NextToAck => _window.Find(NextOpen) is { Acked: null, Covered: null } slot
        ? (slot.Held?.Statement ?? slot.OnlyKept)?.Reference
        : null;

    /// <summary>Tells whether a certificate decides the slot.</summary>
    public bool IsCertified(Sequence sequence) => sequence < _window.RecordedEnd || _window.IsReached(sequence);

    public bool IsCoveredBy(BatchRef batch) => _window.Find(batch.Sequence)?.Covered == batch.Digest;

    public bool IsKept(BatchRef batch) => _window.Find(batch.Sequence)?.KeptOf(batch.Digest) is not null;

    public VerifiedBatch? HeldOf(BatchRef batch) => _window.Find(batch.Sequence)?.Held is { } held && held.Digest == batch.Digest ? held : null;

    public bool IsReserved(BatchRef batch) => _window.Find(batch.Sequence)?.ReservedOf(batch.Digest) is not null;

    /// <summary>E6: sets the stream aside up to a tip, unless it is already. Without effects, the record is being replayed.</summary>
    public void SetAsideUpTo(BatchRef tip, WitnessEffects? effects)
    {
        if (tip.Sequence >= _window.RecordedEnd && !(SetAside?.Sequence >= tip.Sequence))
        {
            _setAside = new SetAsideRecord(tip);
            effects?.Records.Add(_setAside);
        }
    }

    /// <summary>E5: no ack of an earlier epoch is shown any more, and none is signed again before its renewal.</summary>
    public void CloseEpoch()
    {
        Silence();
        _hasOldAcks |= OldAcks.Outdate();
    }

    /// <summary>A statement says whose stream this is.</summary>
    public void Name(StreamHeader header) => Header ??= header;

    public HeldBatches Held => new(_window, _witness.HeldBytes, _witness.UncertifiedSlots.IsShared(_witness.Directory));

    public KeptSlots KeptSlots => new(this, _window, _witness);

    private OldAcks OldAcks => new(this, _window, _witness);

    private Adoption Adoption => new(_window, Held);

    private NextAck NextAck => new(_window, _witness);

    private static void Refuse(VerifiedStatement about, RefusalReason reason, WitnessEffects effects) =>
        effects.Refusals.Add(new PublisherRefusal(about.Statement.Header, new Refusal(about.Reference.Slot, reason)));

    private void Forget(IEnumerable<SlotState> slots)
    {
        foreach (SlotState slot in slots)
        {
            Held.Drop(slot);
            if (slot.Acked is { } acked)
            {
                _witness.UncertifiedSlots.Remove(Header!.Publisher, acked.Statement.Body.Length);
            }
        }
    }

    /// <summary>W5: a certificate beats everything else; the covered batch is stored, and not acked.</summary>
    public void OnCoveredBatch(SlotState slot, VerifiedBatch batch, CommitGroup group, WitnessEffects effects)
    {
        if (slot.IsCoveredRecorded)
        {
            // W2: its certificate is the answer once it is durable.
            effects.Ignored.Add(IgnoreReason.NotDurableYet);
            return;
        }

        Adoption.Record(slot, batch, effects);
        if (Adoption.Cover(batch.Reference, slot.CoveredFrom, [], effects) is { } reason)
        {
            effects.Ignored.Add(reason);
        }

        Store(group, effects);
    }

    /// <summary>Records an ack. Without a body, the batch is one that is kept, and so recorded already (E7).</summary>
    private void Ack(SlotState slot, VerifiedStatement statement, VerifiedBatch? batch, Sequence ackBase, CommitGroup group, WitnessEffects effects)
    {
        Held.Take(slot);
        slot.Acked = statement;
        slot.AckBase = ackBase;
        _witness.UncertifiedSlots.Add(Header!.Publisher, statement.Statement.Body.Length);
        _window.LastAck = new LastAck(statement.Reference, ackBase);
        ListedIn!.OnAck(this);
        effects.Records.Add(batch is null ? new AckRecord(statement, ackBase) : new BatchRecord(batch, ackBase));
        group.Acks.Add((this, new AckStatement(statement.Reference, ackBase)));
    }

    private void AckHeld(CommitGroup group, WitnessEffects effects)
    {
        if ((_window.Count == 0 && !_hasOldAcks) || !MayAck(group, effects))
        {
            return;
        }

        while (!IsPublisherProven && ListedIn is not null && _window.Find(NextOpen) is { Acked: null, Covered: null } slot
            && (slot.Held?.Statement ?? (slot.OnlyKept is { } kept && _witness.MayPublish(Header!) ? kept : null)) is { } statement
            && NextAck.BaseFor(statement) is { } ackBase)
        {
            Ack(slot, statement, slot.Held, ackBase, group, effects);
        }
    }

    private void Jump(CommitGroup group, WitnessEffects effects)
    {
        if (Header is not null && _givenUp?.Jump(Header, effects) is { } certificate)
        {
            group.Tips.Add((this, certificate));
        }
    }

    private void Store(CommitGroup group, WitnessEffects effects)
    {
        _givenUp?.SkipBodies(effects);
        foreach (VerifiedCertificate certificate in Adoption.Store(effects))
        {
#if PLANTED
            if (Crypto.Planted.Is("tip-before-durable"))
            {
                OnTipDurable(certificate, group, effects);
                continue;
            }
#endif
            group.Tips.Add((this, certificate));
        }

        AckHeld(group, effects);
    }

    /// <summary>E7: tells whether fresh acks may be given now. Before that, it signs the acks of earlier epochs again.</summary>
    private bool MayAck(CommitGroup group, WitnessEffects effects)
    {
        if (SetAside is not null || !_witness.MayAck(this) || (_hasOldAcks && !OldAcks.TryRenew(group, effects)))
        {
            return false;
        }

        _hasOldAcks = false;
        return true;
    }
}
