using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Roles;

/// <summary>A whole witness: all its streams, its group commits, its acks. Hosts and simulator drive nothing else.</summary>
/// <remarks>
/// Life: restore the records of the journal in order, <see cref="Start"/>, then inputs in any order. After each input perform the effects
/// as <see cref="WitnessEffects"/> says. Every group of records is one commit: <see cref="OnSealed"/> names it, <see cref="OnDurable"/> ends it.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class WitnessRole
{
    /// <summary>Streams looked at again in one tick: those that hold a batch, and those that only others ack in.</summary>
    private const int AgainMax = 32;

    /// <summary>A stream that only others ack in is forgotten when they have been silent for so long: they tell their acks again much sooner (W8). Unit: milliseconds.</summary>
    private const long HearsayMs = 600_000;

    private readonly Roster _roster;
    private readonly NodeLimits _limits;
    private readonly Succession _succession;
    private readonly Recall _recall;
    private readonly Offenders _offenders;
    private readonly KnownStreams _streams;
    private readonly Incarnations _incarnations;
    private readonly AckSigner _signer;
    private readonly AckTally _tally;
    private readonly AckExchange _acks = new();
    private readonly TipExchange _tips;
    private readonly Fetches _fetches;
    private readonly Queue<(Mark Mark, CommitGroup Group)> _sealed = new();
    private readonly Queue<KnownStream> _hearsay = new(); // of which others' acks are known, and nothing else; bound: what f + 1 acked lately
    private UnknownAcks _unknownAcks;
    private CommitGroup _open = new();
    private long _now;
    private bool _isLossDeclared;

    public WitnessRole(Committee committee, WitnessIndex self, ISigner signer, NodeLimits limits)
    {
        ArgumentNullException.ThrowIfNull(committee);
        ArgumentNullException.ThrowIfNull(limits);
        _roster = new Roster(committee, self, signer);
        _limits = limits;
        _recall = new Recall(_roster);
        _offenders = new Offenders(_roster);
        _streams = new KnownStreams(_roster, limits, _recall, _offenders);
        _incarnations = new Incarnations(limits);
        _signer = new AckSigner(_roster, _recall);
        _unknownAcks = new UnknownAcks(committee.IndexEnd, limits.UnknownAcksMax);
        _fetches = new Fetches(_roster, limits);
        _tally = new AckTally(_roster, _offenders, _fetches);
        _tips = new TipExchange(committee);
        _succession = new Succession(_roster, _streams, _recall, _fetches, limits);
        Releases = new Releases(_streams, _incarnations, _recall, _succession);
        Memory = new DurableMemory(_streams, _incarnations, _recall, _offenders, _succession, Releases);
    }

    /// <summary>What a restart rebuilds from records.</summary>
    public DurableMemory Memory { get; }

    internal Releases Releases { get; }

    /// <summary>Streams known, in no order.</summary>
    public int StreamCount => _streams.Count;

    /// <summary>W4: bodies that wait for a predecessor. Unit: bytes.</summary>
    public long HeldBodyBytes => _streams.HeldBytes.Value;

    /// <summary>W4: this very object waits for its predecessor: its memory is still wanted.</summary>
    public bool Holds(VerifiedBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        return _streams.Find(batch.Reference.Stream)?.Witness.Holds(batch) == true;
    }

    /// <summary>C3: slots of which something is kept, in the stream that has most.</summary>
    public int SlotCountMax => _streams.MostOf(static stream => stream.Witness.SlotCount);

    /// <summary>C3: slots of which acks are kept, in the stream that has most: two windows.</summary>
    public int AckedSlotCountMax => _streams.MostOf(static stream => stream.AckedSlotCount);

    /// <summary>C3: acks of streams that are not known; at most <see cref="NodeLimits.UnknownAcksMax"/> of each witness.</summary>
    public int UnknownAckCount => _unknownAcks.Count;

    /// <summary>The last commit known durable.</summary>
    public Mark DurableMark => _recall.DurableMark;

    /// <summary>W9: it waits for its peers' answers; it acks nothing yet.</summary>
    public bool IsAsking => _recall.IsAsking;

    /// <summary>W9: it lost its memory lately, and acks nothing, not even in an incarnation that begins now.</summary>
    public bool IsSilenced => _recall.IsSilenced;

    /// <summary>W9: what it may have forgotten; null when it never lost its memory.</summary>
    public LostMemoryRecord? LostMemory => _recall.Lost;

    /// <summary>What is known of a stream above what is stored, for those who check; null when it is not known or forgotten.</summary>
    internal StreamWitness? Find(StreamId stream) => _streams.Find(stream)?.Witness;

    /// <summary>W11: no incarnation at or below it joins afresh, for those who check.</summary>
    internal bool IsRetired(StreamHeader header) => _incarnations.IsRetired(header);

    /// <summary>W9: the journal is replayed; a run begins. Acks that are above the stored tips are signed again once the run's record is durable.</summary>
    public void Start(Run run, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        _recall.Start(run);
        effects.Records.Add(new RunRecord(run));
        foreach (KnownStream stream in _streams.All)
        {
            if (stream.Witness.StoredTip is not null)
            {
                _tips.Restore(stream.Witness);
            }
            else if (!stream.Witness.Claims.Any() && stream.Witness.OpenBatches.Any())
            {
                _streams.Uncount(stream.Witness);
            }

            foreach (AckStatement statement in stream.Witness.Claims)
            {
                _open.Acks.Add((stream.Witness, statement));
            }
        }

        // The journal does not say in which epoch an ack was given, so each is checked again (E7).
        if (Committee.Epoch != Epoch.Zero)
        {
            BeginEpoch(effects);
        }
    }

    /// <summary>W9: whoever runs this witness says that what it had recorded before this run is lost. Peers may not know, or not tell.</summary>
    public void LoseMemory(WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        _isLossDeclared = true;
        LoseMemory(forgotten: default, effects);
    }

    /// <summary>A batch was verified, and its publisher may publish in its topic. Rules W1 to W5.</summary>
    public void OnBatch(VerifiedBatch batch, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(batch);
        ArgumentNullException.ThrowIfNull(effects);
        BatchStatement statement = batch.Statement.Statement;
        if (IsPurged(statement.Header, effects))
        {
            effects.Refusals.Add(
                new PublisherRefusal(statement.Header, new Refusal(batch.Reference.Slot, RefusalReason.Retired)));
            effects.Ignored.Add(IgnoreReason.NotLive);
            return;
        }

        StreamWitness? known = _streams.Find(statement.Header.Id)?.Witness;
        bool isFresh = known is not { ListedIn: not null } && known?.IsDecided(batch.Sequence) != true;
        if (isFresh && !batch.Statement.IsSigned)
        {
            effects.Ignored.Add(IgnoreReason.NotCovered);
            return;
        }

        // C3: no memory is spent on a stream for a batch that could not even be held.
        if (known is null && _streams.WhyNotBegun(statement) is { } reason)
        {
            effects.Refusals.Add(_streams.WithLimit(new(statement.Header, new Refusal(batch.Reference.Slot, reason))));
            effects.Ignored.Add(reason switch
            {
                RefusalReason.TooFarAhead => IgnoreReason.TooFarAhead,
                RefusalReason.OverLimit => IgnoreReason.TooManyStreams,
                RefusalReason.ProvenFaulty => IgnoreReason.ProvenFaulty,
                _ => IgnoreReason.OutOfWindow,
            });
            return;
        }

        // W11: a barred stream takes what is certified, and a second batch for an acked slot still proves its publisher faulty (W3).
        // E6: so does one that is set aside. Its publisher opens a new incarnation if the others are no quorum (P6).
        bool isBarred = (IsBarred(statement.Header) || known?.SetAside is not null) && known?.IsCertified(batch.Sequence) != true
            && (known?.AckedAt(batch.Sequence)?.Digest ?? batch.Digest) == batch.Digest;
        RefusalReason? whyNotLive = isBarred ? RefusalReason.Retired
            : isFresh ? WhyNotLive(statement.Header, batch.Reference, effects)
            : null;
        if (whyNotLive is { } notLive)
        {
            if (known is not null)
            {
                known.IsBarred = _incarnations.IsClosed(statement.Header);
            }

            effects.Refusals.Add(_streams.WithLimit(_incarnations.Refuse(statement, notLive)));
            effects.Ignored.Add(IgnoreReason.NotLive);
            return;
        }

        KnownStream stream = StreamFor(statement.Header.Id, effects);
        stream.Witness.OnBatch(batch, isFresh ? _incarnations : null, _open, effects);
        _offenders.Compare(stream, batch.Statement, effects);
        _streams.Links.Update(stream);
        _tally.Certify(_open, effects);
        _fetches.OnBatch(stream, batch);
#if PLANTED
        if (Planted.Is("ack-before-flush") && !_recall.IsAsking)
        {
            Show(_signer.Sign([.. _open.Acks], DurableMark, effects), effects);
            _open.Acks.Clear();
        }
#endif
    }

    /// <summary>Verified acks of any witness. Rules C1 to C3; W7: a quorum makes a certificate.</summary>
    public void OnAcks(IReadOnlyList<VerifiedAck> acks, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(acks);
        ArgumentNullException.ThrowIfNull(effects);
        foreach (VerifiedAck ack in acks)
        {
            KnownStream? stream = _streams.Find(ack.Batch.Stream);
            See(_recall.See(ack, stream?.Witness.Header), effects);
            if (ack.Epoch != Committee.Epoch)
            {
                effects.Ignored.Add(IgnoreReason.OtherEpoch);
            }
            else if (stream is not null)
            {
                stream.HeardAt = _now;
                _tally.Count(stream, ack, effects);
            }
            else if (!Purged.WasDropped(ack.Batch.Stream))
            {
                KeepUnknown(ack, effects);
            }
        }

        _tally.Certify(_open, effects);
    }

    /// <summary>W5: a verified certificate, with the verified statements that its sender showed of the slots that it covers.</summary>
    public void OnCertificate(
        VerifiedCertificate certificate, IReadOnlyList<VerifiedStatement> statements, WitnessEffects effects) =>
        OnCertificate(certificate, statements, tipOf: null, effects);

    internal void OnCertificate(VerifiedCertificate certificate, IReadOnlyList<VerifiedStatement> statements,
        WitnessIndex? tipOf, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(certificate);
        ArgumentNullException.ThrowIfNull(effects);
        See(_recall.See(certificate, HeaderOf(certificate.Batch.Stream)), effects);
        if (!Believes(certificate, effects))
        {
            effects.Ignored.Add(IgnoreReason.OtherEpoch);
            return;
        }

        if (Purged.Count > 0 && !AdmitsCertificate(certificate.Batch.Stream, statements, tipOf, effects))
        {
            effects.Ignored.Add(IgnoreReason.NotLive);
            return;
        }

        KnownStream stream = StreamFor(certificate.Batch.Stream, effects);
        _offenders.Compare(stream, certificate, statements, effects);
        stream.Witness.OnCertificate(certificate, statements, _open, effects);
        _tally.Certify(_open, effects);
        _fetches.Want(stream);
    }

    /// <summary>S3: a peer that was asked for what is missing named its floor.</summary>
    /// <param name="peer">Whose.</param>
    /// <param name="floor">Its lowest body; its lowest statement when it was asked without bodies.</param>
    /// <param name="certificate">Its proof, verified.</param>
    /// <param name="isOfStatements">It was asked without bodies.</param>
    /// <param name="effects">What follows.</param>
    public void OnFloor(WitnessIndex peer, Slot floor, VerifiedCertificate certificate, bool isOfStatements, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(certificate);
        ArgumentNullException.ThrowIfNull(effects);
        if (_streams.Find(floor.Stream) is { Witness.IsBehind: true } stream)
        {
            _succession.TakeOver.OnFloor(peer, floor);
            Sequence bodiesFrom = stream.Witness.BodiesFrom;
            SkippingOf(stream).TrustsOneFloor = _succession.TakeOver.Merge?.TrustsOneFloor(stream, MayDelete) == true;
            SkippingOf(stream).OnFloor(peer, floor, certificate, isOfStatements, isOfStatements && Believes(certificate, effects), _open, effects);
            if (SkippingOf(stream).TrustsOneFloor && stream.Witness.BodiesFrom > bodiesFrom)
            {
                _fetches.StartOver(stream);
            }
        }
    }

    /// <summary>S3: a peer that was asked for a slot stores nothing so high.</summary>
    public void OnLacking(WitnessIndex peer, Slot slot)
    {
        if (_streams.Find(slot.Stream) is { Witness.IsBehind: true } stream)
        {
            SkippingOf(stream).OnLacking(peer, slot.Sequence);
        }
    }

    /// <summary>S2: a peer says that it stores a stream up to this slot.</summary>
    public void OnPeerTip(WitnessIndex peer, Slot tip) => _streams.Find(tip.Stream)?.OnPeerTip(_roster, peer, tip.Sequence);

    /// <summary>S2: returns the slot from which retention must keep everything, because other witnesses may still need it.</summary>
    public Sequence ReplicatedEnd(StreamId stream)
    {
        if (_streams.Find(stream) is not { Witness.StoredTip: { } tip } known)
        {
            return default;
        }

        // A peer does not repeat a tip that was lost on the way, once the digests are equal.
        foreach (WitnessIndex peer in known.ReplicatedEnd <= tip.Sequence ? Committee.Members.Where(_tips.HasSameTips) : [])
        {
            known.OnPeerTip(_roster, peer, tip.Sequence);
        }

        return known.ReplicatedEnd;
    }

    /// <summary>All records emitted so far are in this commit or an earlier one.</summary>
    public void OnSealed(Mark mark)
    {
        _sealed.Enqueue((mark, _open));
        _open = new CommitGroup();
    }

    /// <summary>This commit is durable, and so are all before it: acks leave, tips rise.</summary>
    public void OnDurable(Mark mark, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        _recall.DurableMark = mark;
        while (_sealed.TryPeek(out (Mark Mark, CommitGroup Group) next) && next.Mark <= mark)
        {
            _sealed.Dequeue();
            Show(_signer.Sign(next.Group.Acks, mark, effects), effects);
            RaiseTips(next.Group, effects);
            _succession.OnDurable(next.Group, _open, effects);
        }

        _tally.Certify(_open, effects);
        FollowDecision(effects);
    }

    /// <summary>W9: what a peer holds of mine, its question for what I hold of it, or its answer to mine.</summary>
    /// <param name="peer">Who tells.</param>
    /// <param name="mine">Verified acks of mine; empty when it holds none.</param>
    /// <param name="asks">The peer's run, while it asks.</param>
    /// <param name="answers">The run of mine that it answers.</param>
    /// <param name="effects">What follows.</param>
    public void OnRecall(WitnessIndex peer, IReadOnlyList<VerifiedAck> mine, Run? asks, Run? answers, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(mine);
        ArgumentNullException.ThrowIfNull(effects);
        foreach (VerifiedAck ack in mine)
        {
            See(_recall.See(ack, HeaderOf(ack.Batch.Stream)), effects);
        }

        _succession.TakeOver.OnConnected(peer, effects);
        if (_recall.OnRecall(peer, asks, answers, effects))
        {
            Show(_signer.SignWithheld(DurableMark, effects), effects);
            _tally.Certify(_open, effects);
        }
    }

    /// <summary>W8: a peer's connection opened: it gets my stored tips and my acks above them.</summary>
    public void OnPeerConnected(WitnessIndex peer, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        _recall.OnPeerConnected(peer, effects);
        _succession.TakeOver.OnConnected(peer, effects);
        _tips.OnPeerConnected(peer, effects);
        _acks.OnPeerConnected(peer, effects);
        PurgeExchange.OnPeerConnected(peer);
#if PLANTED
        effects.PeerResends.RemoveAll(_ => Planted.Is("acks-not-exchanged"));
#endif
    }

    /// <summary>W8: a peer's heartbeat.</summary>
    /// <param name="peer">Whose.</param>
    /// <param name="tips">Digest over its stored tips; null when it is not told.</param>
    /// <param name="offenders">Digest over the keys that it has evidence about; null when it is not told.</param>
    /// <param name="effects">What follows.</param>
    public void OnHeartbeat(WitnessIndex peer, Digest? tips, Digest? offenders, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        if (tips is { } ofTips)
        {
            _tips.OnDigest(peer, ofTips, effects);
        }

        if (offenders is { } ofOffenders)
        {
            _offenders.OnDigest(peer, ofOffenders, effects);
        }
    }

    /// <summary>Time passed.</summary>
    /// <param name="now">The clock. Unit: milliseconds since 1970.</param>
    /// <param name="effects">What follows.</param>
    public void OnTick(long now, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        _streams.NowMs = _now = now;
        OnPurgeTick(effects);
        _incarnations.OnTick(now);
        _offenders.OnTick(effects);
        if (_recall.OnTick(now, effects))
        {
            Show(_signer.SignWithheld(DurableMark, effects), effects);
            _tally.Certify(_open, effects);
        }

        _tips.OnTick(_offenders.Digest, effects);
        _acks.OnTick(effects);
#if PLANTED
        effects.PeerResends.RemoveAll(_ => Planted.Is("acks-not-exchanged"));
#endif
        OnCommitteeTick(effects);
        _fetches.OnTick(effects);
        foreach (StreamId held in _streams.HeldBytes.Some(AgainMax))
        {
            ResumeWaiting(held, effects);
        }

        ForgetHearsay();
    }

    /// <inheritdoc cref="TickSchedule.Plan"/>
    internal int TicksUntilDue => _fetches.IsIdle && _acks.IsIdle && _streams.HeldBytes.IsEmpty && _streams.Waiting.Count == 0
        && !_recall.IsAsking && _offenders.IsIdle && PurgeExchange.IsIdle && _succession.IsIdle
            ? _tips.TicksUntilDue
            : 1;

    /// <summary>W8: more bytes have arrived on a fetch's connection. A fetch on a slow line is given time by this.</summary>
    public void OnFetchBytes(FetchOrder order, long bytes) => _fetches.OnBytes(order, bytes);

    /// <inheritdoc cref="Fetches.OnStoreWait"/>
    internal void OnStoreWait(FetchOrder order, long storeBytes) => _fetches.OnStoreWait(order, storeBytes);

    /// <summary>A fetch ended: the peer had no more, or failed. Its place goes to the next that is due.</summary>
    public void OnFetchEnded(FetchOrder order, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(order);
        ArgumentNullException.ThrowIfNull(effects);
        if (order.IsToKeep)
        {
            _succession.TakeOver.OnFetchEnded(order, _open, effects);
            ResumeWaiting(order.Stream, effects);
        }
        else
        {
            _fetches.OnEnded(order, effects);
        }
    }

    /// <summary>C2: a verified certificate shows another batch in a slot than the one that is stored there.</summary>
    /// <param name="stored">The stored certificate that covers the slot.</param>
    /// <param name="statements">Of the slots from that one to the stored certificate's own.</param>
    /// <param name="other">Of another batch in the first of these slots.</param>
    /// <param name="effects">What follows.</param>
    public void OnStoredFork(VerifiedCertificate stored, IReadOnlyList<VerifiedStatement> statements, VerifiedCertificate other, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(stored);
        ArgumentNullException.ThrowIfNull(statements);
        ArgumentNullException.ThrowIfNull(other);
        ArgumentNullException.ThrowIfNull(effects);
        See(_recall.See(other, HeaderOf(other.Batch.Stream)), effects);
        _offenders.Compare(other.Batch.Slot, stored, statements.Skip(1).Reverse(), other, [], effects);
    }

    /// <summary>W3, S5: a batch that finds no room still proves its publisher faulty if another one was acked in its slot.</summary>
    internal void OnBatchWithoutRoom(VerifiedStatement offered, WitnessEffects effects)
    {
        StreamWitness? stream = Find(offered.Reference.Stream);
        if (stream?.AckedAt(offered.Reference.Sequence) is { } acked && acked.Digest != offered.Digest)
        {
            stream.Prove(acked, offered, effects);
        }
    }

    /// <summary>C2: the stored tip's certificate, which a <see cref="TipFork"/> asked for.</summary>
    public void OnTipFork(VerifiedCertificate tip, TipFork fork, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(tip);
        ArgumentNullException.ThrowIfNull(fork);
        ArgumentNullException.ThrowIfNull(effects);
        _offenders.Compare(fork.Tip.Slot, tip, [], fork.Other, fork.Chain, effects);
    }

    /// <summary>W3: the stored statement of a slot that a <see cref="StoredSlotOffer"/> asked for differs from the offered one.</summary>
    public void OnStoredConflict(VerifiedStatement stored, VerifiedStatement offered, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(stored);
        ArgumentNullException.ThrowIfNull(offered);
        if (!Purged.Covers(stored.Statement.Header))
        {
            StreamFor(stored.Reference.Stream, effects).Witness.Prove(stored, offered, effects);
        }
    }

    /// <summary>W10: the first evidence about each offender, by their keys.</summary>
    public IReadOnlyCollection<VerifiedEvidence> Evidence => _offenders.Evidence;

    /// <summary>W10: evidence from a peer. The first about an offender is kept and passed on.</summary>
    public void OnEvidence(VerifiedEvidence evidence, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(evidence);
        ArgumentNullException.ThrowIfNull(effects);
        KnownStream? stream = _streams.Find(evidence.Slot.Stream);
        if (_offenders.Keep(evidence, stream is not null, effects) && evidence.Witness is null)
        {
            stream?.Witness.RestoreEvidence();
        }
    }

    private void Resume(KnownStream stream, WitnessEffects effects)
    {
        stream.Witness.Resume(_open, effects);
        _streams.Links.Update(stream);
    }

    /// <summary>W9: a root of mine that I do not remember ends my acking wherever I may have acked before.</summary>
    private void See(Run? forgotten, WitnessEffects effects)
    {
        if (forgotten is { } run)
        {
            LoseMemory(run, effects);
        }
    }

    private StreamHeader? HeaderOf(StreamId stream) => _streams.Find(stream)?.Witness.Header;

    private void LoseMemory(Run forgotten, WitnessEffects effects)
    {
        _recall.LoseMemory(forgotten, effects);
        foreach (KnownStream stream in _streams.All)
        {
            stream.Witness.Silence();
        }
    }

    /// <summary>W1: the acks are durable and signed: they count, and are shown to whoever asks.</summary>
    private void Show(List<VerifiedAck> signed, WitnessEffects effects)
    {
        foreach (VerifiedAck ack in signed)
        {
            KnownStream stream = _streams.Find(ack.Batch.Stream)!;
            stream.Witness.OnAckDurable(ack, effects);
            _tally.Count(stream, ack, effects);
            _acks.OnSigned(stream);
        }
#if PLANTED
        effects.PeerAcks.RemoveAll(_ => Planted.Is("acks-not-exchanged"));
#endif
    }

    private void RaiseTips(CommitGroup group, WitnessEffects effects)
    {
        foreach ((StreamWitness witness, VerifiedCertificate certificate) in group.Tips)
        {
            KnownStream stream = _streams.Find(witness.Id)!;
            witness.OnTipDurable(certificate, _open, effects);
            stream.OnRisen();
            _succession.TakeOver.Merge?.OnStored(witness.Header!);
            _streams.CountIn(witness);
            _tips.OnRisen(witness);
            Releases.OnStored(witness.Header!);
            foreach (KnownStream linked in _streams.Links.WaitingFor(witness.Id))
            {
                Resume(linked, effects);
            }
        }
    }
}
