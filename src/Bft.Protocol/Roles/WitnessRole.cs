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
/// This class has the path of a batch, from its ack to its certificate. The other inputs go to <see cref="Changes"/>,
/// <see cref="Purges"/>, <see cref="Floors"/>, <see cref="Conflicts"/> and <see cref="Releases"/>.
/// </remarks>
internal sealed class WitnessRole
{
    /// <summary>The most streams with a held batch that are looked at again in one tick.</summary>
    private const int AgainMax = 32;

    private readonly Roster _roster;
    private readonly Succession _succession;
    private readonly Recall _recall;
    private readonly DataLoss _dataLoss;
    private readonly Offenders _offenders;
    private readonly KnownStreams _streams;
    private readonly StreamAdmission _admission;
    private readonly Incarnations _incarnations;
    private readonly AckSigner _signer;
    private readonly AckTally _tally;
    private readonly AckExchange _acks = new();
    private readonly TipExchange _tips;
    private readonly Fetches _fetches;
    private readonly OpenCommits _commits = new();

    public WitnessRole(Committee committee, WitnessIndex self, ISigner signer, NodeLimits limits)
    {
        ArgumentNullException.ThrowIfNull(committee);
        ArgumentNullException.ThrowIfNull(limits);
        _roster = new Roster(committee, self, signer);
        _recall = new Recall(_roster);
        _offenders = new Offenders(_roster);
        _streams = new KnownStreams(_roster, limits, _recall, _offenders);
        _incarnations = new Incarnations(limits);
        _signer = new AckSigner(_roster, _recall);
        _fetches = new Fetches(_roster, limits);
        _tally = new AckTally(_roster, _offenders, _fetches);
        _tips = new TipExchange(committee);
        _succession = new Succession(_roster, _streams, _recall, _fetches, limits);
        Releases = new Releases(_streams, _incarnations, _recall, _succession);
        Memory = new DurableMemory(_streams, _incarnations, _recall, _offenders, _succession, Releases);
        _dataLoss = new DataLoss(_recall, _streams);
        _admission = new StreamAdmission(_roster, limits, _streams, _incarnations, _recall, _tally, _commits);
        Purges = new Purges(limits, _streams, _admission, _incarnations, Releases, _succession, _tips, _signer, _commits);
        Changes = new EpochChanges(_roster, _succession, _streams, _admission, Purges, _dataLoss, _fetches, _signer, _commits);
        Floors = new PeerFloors(_roster, _streams, _succession, _tips, _fetches, _commits);
        Conflicts = new Conflicts(_streams, _admission, _offenders, _dataLoss);
    }

    /// <summary>What a restart rebuilds from records.</summary>
    public DurableMemory Memory { get; }

    internal Releases Releases { get; }

    internal EpochChanges Changes { get; }

    internal Purges Purges { get; }

    internal PeerFloors Floors { get; }

    internal Conflicts Conflicts { get; }

    /// <summary>Finds the signer of a further key, for an epoch in which the witness has a new one.</summary>
    public Func<PublicKey, ISigner?>? OtherKeys
    {
        get => _roster.OtherKeys;
        init
        {
            _roster.OtherKeys = value;
            _roster.MoveTo(Committee);
        }
    }

    /// <summary>
    /// E4: returns the key of the follower that is listed under an index, if any. A host that sets it must pass on the questions
    /// and answers about readiness. Without it, the witness confirms without checking readiness.
    /// </summary>
    public Func<WitnessIndex, PublicKey?>? FollowerKeys
    {
        get => _roster.FollowerKeys;
        init => _roster.FollowerKeys = value;
    }

    /// <summary>E7: tells whether the topic's policy admits a stream's publisher. Without it, kept batches wait for their publisher.</summary>
    public Predicate<StreamHeader>? MayPublish
    {
        get => _streams.Policy;
        init => _streams.Policy = value;
    }

    /// <summary>E5: tells whether stored records of a stream cannot be read, which the inventory then says.</summary>
    internal Predicate<StreamId>? IsDamaged
    {
        get => _streams.IsDamaged;
        set => _streams.IsDamaged = value;
    }

    /// <summary>It is null in a host that has no directory.</summary>
    internal IDirectoryView? Directory
    {
        get => _streams.Directory;
        set => _streams.Directory = value;
    }

    /// <summary>The newest committee that the witness knows.</summary>
    public Committee Committee => _roster.Committee;

    /// <summary>False for a follower and for a witness that has left. Neither acks.</summary>
    public bool IsMember => _roster.IsMember;

    /// <summary>Whether the witness was a member and is none now.</summary>
    public bool HasLeft => _roster.HasLeft;

    /// <summary>E10: whether the take-over is complete and durable, so that the witness may tell clients what it stores.</summary>
    public bool HasTakenOver => _succession.DurableLevel == Committee.Epoch;

    /// <summary>The peers from which the witness fetches.</summary>
    public IReadOnlyList<WitnessIndex> Sources => _roster.Sources;

    /// <summary>The votes and the progress of the take-over. It may be shown once all records so far are durable.</summary>
    public CommitteeReport Report => _succession.Report;

    /// <summary>H1: the key with which a member signs heads once it has taken over.</summary>
    internal (WitnessIndex Index, ISigner Key)? HeadSigner =>
        HasTakenOver && _roster.Signer is { } key && Committee.IndexOf(key.PublicKey) is { } index ? (index, key) : null;

    /// <summary>The last commit known durable.</summary>
    public Mark DurableMark => _recall.DurableMark;

    /// <summary>W9: it waits for its peers' answers; it acks nothing yet.</summary>
    public bool IsAsking => _recall.IsAsking;

    /// <summary>W9: it lost its memory lately, and acks nothing, not even in an incarnation that begins now.</summary>
    public bool IsSilenced => _recall.IsSilenced;

    /// <summary>W9: what it may have forgotten; null when it never lost its memory.</summary>
    public LostMemoryRecord? LostMemory => _recall.Lost;

    /// <summary>W10: the first evidence about each offender, by their keys.</summary>
    public IReadOnlyCollection<VerifiedEvidence> Evidence => _offenders.Evidence;

    /// <inheritdoc cref="TickSchedule.Plan"/>
    internal int TicksUntilDue => _fetches.IsIdle && _acks.IsIdle && _streams.HeldBytes.IsEmpty && _streams.Waiting.Count == 0
        && !_recall.IsAsking && _offenders.IsIdle && Purges.Exchange.IsIdle && _succession.IsIdle
            ? _tips.TicksUntilDue
            : 1;

    /// <summary>W4: this very object waits for its predecessor: its memory is still wanted.</summary>
    public bool Holds(VerifiedBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        return _streams.Find(batch.Reference.Stream)?.Witness.Holds(batch) == true;
    }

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
            else if (!stream.Witness.OwnAcks.Any() && stream.Witness.OpenBatches.Any())
            {
                _streams.Uncount(stream.Witness);
            }

            foreach (AckStatement statement in stream.Witness.OwnAcks)
            {
                _commits.Open.Acks.Add((stream.Witness, statement));
            }
        }

        // The journal does not say in which epoch an ack was given, so each is checked again (E7).
        if (Committee.Epoch != Epoch.Zero)
        {
            Changes.BeginEpoch(effects);
        }
    }

    /// <summary>W9: whoever runs this witness says that what it had recorded before this run is lost. Peers may not know, or not tell.</summary>
    public void LoseMemory(WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        _dataLoss.Declare(effects);
    }

    /// <summary>A batch was verified, and its publisher may publish in its topic. Rules W1 to W5.</summary>
    public void OnBatch(VerifiedBatch batch, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(batch);
        ArgumentNullException.ThrowIfNull(effects);
        BatchStatement statement = batch.Statement.Statement;
        if (Purges.IsPurged(statement.Header, effects))
        {
            effects.Refusals.Add(
                new PublisherRefusal(statement.Header, new Refusal(batch.Reference.Slot, RefusalReason.Retired)));
            effects.Ignored.Add(IgnoreReason.NotLive);
            return;
        }

        if (!_admission.Admits(batch, effects, out bool isFresh))
        {
            return;
        }

        KnownStream stream = _admission.StreamFor(statement.Header.Id, effects);
        stream.Witness.OnBatch(batch, isFresh ? _incarnations : null, _commits.Open, effects);
        _offenders.Compare(stream, batch.Statement, effects);
        _streams.Links.Update(stream);
        _tally.Certify(_commits.Open, effects);
        _fetches.OnBatch(stream, batch);
#if PLANTED
        if (Planted.Is("ack-before-flush") && !_recall.IsAsking)
        {
            Show(_signer.Sign([.. _commits.Open.Acks], DurableMark, effects), effects);
            _commits.Open.Acks.Clear();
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
            _dataLoss.Check(ack, stream?.Witness.Header, effects);
            if (ack.Epoch != Committee.Epoch)
            {
                effects.Ignored.Add(IgnoreReason.OtherEpoch);
            }
            else if (stream is not null)
            {
                stream.HeardAt = _streams.NowMs;
                _tally.Count(stream, ack, effects);
            }
            else if (!Purged.WasDropped(ack.Batch.Stream))
            {
                _admission.KeepUnknown(ack, effects);
            }
        }

        _tally.Certify(_commits.Open, effects);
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
        _dataLoss.Check(certificate, effects);
        if (!Believes(certificate, effects))
        {
            effects.Ignored.Add(IgnoreReason.OtherEpoch);
            return;
        }

        if (Purged.Count > 0 && !Purges.AdmitsCertificate(certificate.Batch.Stream, statements, tipOf, effects))
        {
            effects.Ignored.Add(IgnoreReason.NotLive);
            return;
        }

        KnownStream stream = _admission.StreamFor(certificate.Batch.Stream, effects);
        _offenders.Compare(stream, certificate, statements, effects);
        stream.Witness.OnCertificate(certificate, statements, _commits.Open, effects);
        _tally.Certify(_commits.Open, effects);
        _fetches.Want(stream);
    }

    /// <summary>All records emitted so far are in this commit or an earlier one.</summary>
    public void OnSealed(Mark mark) => _commits.Seal(mark);

    /// <summary>This commit is durable, and so are all before it: acks leave, tips rise.</summary>
    public void OnDurable(Mark mark, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(effects);
        _recall.DurableMark = mark;
        while (_commits.TryTake(mark, out CommitGroup? group))
        {
            Show(_signer.Sign(group.Acks, mark, effects), effects);
            RaiseTips(group, effects);
            _succession.OnDurable(group, _commits.Open, effects);
        }

        _tally.Certify(_commits.Open, effects);
        Changes.FollowDecision(effects);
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
            _dataLoss.Check(ack, effects);
        }

        _succession.TakeOver.OnConnected(peer, effects);
        if (_recall.OnRecall(peer, asks, answers, effects))
        {
            Show(_signer.SignWithheld(DurableMark, effects), effects);
            _tally.Certify(_commits.Open, effects);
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
        Purges.Exchange.OnPeerConnected(peer);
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
        _streams.NowMs = now;
        Purges.OnTick(effects);
        _incarnations.OnTick(now);
        _offenders.OnTick(effects);
        if (_recall.OnTick(now, effects))
        {
            Show(_signer.SignWithheld(DurableMark, effects), effects);
            _tally.Certify(_commits.Open, effects);
        }

        _tips.OnTick(_offenders.Digest, effects);
        _acks.OnTick(effects);
#if PLANTED
        effects.PeerResends.RemoveAll(_ => Planted.Is("acks-not-exchanged"));
#endif
        Changes.OnTick(effects);
        _fetches.OnTick(effects);
        foreach (StreamId held in _streams.HeldBytes.Some(AgainMax))
        {
            _admission.ResumeWaiting(held, effects);
        }

        _admission.ForgetHearsay();
    }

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
            _succession.TakeOver.OnFetchEnded(order, _commits.Open, effects);
            _admission.ResumeWaiting(order.Stream, effects);
        }
        else
        {
            _fetches.OnEnded(order, effects);
        }
    }

    /// <summary>S5: lets the witness fetch only the streams for which its disk has room.</summary>
    internal void FetchOnlyIf(Predicate<StreamHeader> hasRoom) => _fetches.HasRoomFor = hasRoom;

    /// <summary>
    /// X1: signs a consent. After the take-over no earlier committee can certify it, so whoever reads it knows its
    /// epoch.
    /// </summary>
    internal Signature? SignConsent(byte[] statement) => HasTakenOver ? _roster.Signer?.Sign(statement) : null;

    /// <summary>E8: tells whether a certificate counts now. If it does not, the peers are asked about its batch.</summary>
    public bool Believes(VerifiedCertificate certificate, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(certificate);
        ArgumentNullException.ThrowIfNull(effects);
        return _succession.Believes(certificate, effects);
    }

    /// <summary>E8: a body that came with a certificate of an earlier epoch. It is taken only if that certificate was.</summary>
    public void OnCoveredBatch(VerifiedBatch batch, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(batch);
        if (_streams.Find(batch.Reference.Stream)?.Witness.IsCoveredBy(batch.Reference) == true)
        {
            OnBatch(batch, effects);
        }
    }

    /// <summary>Returns the use of the limits that only grow. It looks at every publisher.</summary>
    internal LimitUse[] UsedLimits() => _streams.UsedLimits();

    // The simulator's checkers and the tests read what follows. The checkers count for themselves, and trust no counter.

    /// <summary>Streams known, in no order.</summary>
    public int StreamCount => _streams.Count;

    /// <summary>W4: bodies that wait for a predecessor. Unit: bytes.</summary>
    public long HeldBodyBytes => _streams.HeldBytes.Value;

    /// <summary>C3: slots of which something is kept, in the stream that has most.</summary>
    public int SlotCountMax => _streams.MostOf(static stream => stream.Witness.SlotCount);

    /// <summary>C3: slots of which acks are kept, in the stream that has most: two windows.</summary>
    public int AckedSlotCountMax => _streams.MostOf(static stream => stream.AckedSlotCount);

    /// <summary>C3: acks of streams that are not known; at most <see cref="NodeLimits.UnknownAcksMax"/> of each witness.</summary>
    public int UnknownAckCount => _admission.UnknownAcks.Count;

    /// <summary>C3: the most entries that are held of one peer's inventory, for those who check.</summary>
    internal int PendingEntriesMax => _succession.TakeOver.PendingEntriesMax;

    internal IEnumerable<StreamWitness> Streams => _streams.All.Select(stream => stream.Witness);

    /// <summary>C3: the acks that wait for their streams, by sender and the oldest first.</summary>
    internal IEnumerable<VerifiedAck> UnknownAcks => _admission.UnknownAcks.All;

    /// <summary>W4: the held batches of all streams.</summary>
    internal IEnumerable<VerifiedBatch> HeldBatches => _streams.HeldBytes.Batches;

    /// <summary>W8: the digest over all stored tips.</summary>
    internal Digest TipsDigest => _tips.Digest;

    internal PurgedTopics Purged => _streams.Purged;

    /// <summary>What is known of a stream above what is stored, for those who check; null when it is not known or forgotten.</summary>
    internal StreamWitness? Find(StreamId stream) => _streams.Find(stream)?.Witness;

    /// <summary>W11: no incarnation at or below it joins afresh, for those who check.</summary>
    internal bool IsRetired(StreamHeader header) => _incarnations.IsRetired(header);

    /// <summary>S2: the slot below which the peers' tips show a stream replicated. Asking changes nothing.</summary>
    internal Sequence? ShownEnd(StreamId stream) => _streams.Find(stream)?.ReplicatedEnd;

    /// <summary>C1: the ack of a witness that counts in a slot, or null.</summary>
    internal VerifiedAck? AckOf(WitnessIndex witness, Slot slot) =>
        _streams.Find(slot.Stream) is { AckedSlotCount: > 0 } stream ? stream.Collector.AckOf(witness, slot.Sequence) : null;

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
            witness.OnTipDurable(certificate, _commits.Open, effects);
            stream.OnRisen();
            _succession.TakeOver.Merge?.OnStored(witness.Header!);
            _streams.CountIn(witness);
            _tips.OnRisen(witness);
            Releases.OnStored(witness.Header!);
            foreach (KnownStream linked in _streams.Links.WaitingFor(witness.Id))
            {
                _admission.Resume(linked, effects);
            }
        }
    }
}
