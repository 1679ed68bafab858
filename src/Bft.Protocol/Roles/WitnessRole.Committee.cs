using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Roles;

// The inputs that concern a change of committee. Rules E1 to E8.
public sealed partial class WitnessRole
{
    /// <summary>The most streams that are examined in one tick for acks that waited for the take-over.</summary>
    private const int WaitingPerTickMax = 256;

    private int _waitingTurn;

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

    /// <summary>B4: tells whether a retention or a share may delete a topic's messages.</summary>
    internal Predicate<Topic> MayDelete { get; set; } = static _ => false;

    /// <summary>B4: the members of whose snapshots the last take-over after a restore has not got everything.</summary>
    internal WitnessSet Unmerged => _succession.TakeOver.Unmerged;

    /// <summary>S5: lets the witness fetch only the streams for which its disk has room.</summary>
    internal void FetchOnlyIf(Predicate<StreamHeader> hasRoom) => _fetches.HasRoomFor = hasRoom;

    /// <summary>E1, E5: moves to a later committee, whose chain was verified against this one's. An earlier one changes nothing.</summary>
    public void OnCommittee(Committee next, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(next);
        ArgumentNullException.ThrowIfNull(effects);
        if (next.Epoch.Value <= Committee.Epoch.Value || next.At(Committee.Epoch)!.Head != Committee.Head)
        {
            return;
        }

#if PLANTED
        if (!Planted.Is("closing-forgotten"))
#endif
        {
            effects.Records.Add(new ChainRecord(next));
        }

        effects.NewCommittee = next;
        _succession.MoveTo(next);
        if (_isLossDeclared && LostMemory is null)
        {
            // B3: the lost disk may have acked after a restore of which this witness learns only now.
            LoseMemory(effects);
        }

        foreach (KnownStream stream in _streams.All)
        {
            stream.Witness.KeepAcked(effects);
        }

        BeginEpoch(effects);
    }

    /// <summary>E2: the operator approves a proposal for one day. Returns a sentence that says why that is refused, or null.</summary>
    public string? Approve(Votes proposal, WitnessEffects effects) => Approve(proposal, null, effects);

    /// <summary>E3: votes from a member.</summary>
    public void OnVotes(IReadOnlyList<VerifiedVotes> votes, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(votes);
        ArgumentNullException.ThrowIfNull(effects);
        foreach (VerifiedVotes each in votes)
        {
            _succession.OnVotes(each.Votes, _open, effects);
        }

        FollowDecision(effects);
    }

    /// <summary>E5: returns a page of the inventory, or null for another epoch. It may leave once all records so far are durable.</summary>
    public InventoryPage? PageFor(InventoryRequest request)
    {
        ArgumentNullException.ThrowIfNull(request);
        return _succession.PageFor(request);
    }

    /// <summary>E6: a page of a peer's inventory.</summary>
    public void OnPage(WitnessIndex peer, InventoryPage page, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(page);
        ArgumentNullException.ThrowIfNull(effects);
#if PLANTED
        foreach (StreamHeader retired in Planted.Is("inventory-bars-streams") ? page.Retired : [])
        {
            _incarnations.RestoreBarred(retired);
        }
#endif
        if (_succession.TakeOver.OnPage(peer, page, _open, effects))
        {
            ResumeWaiting(int.MaxValue, effects);
        }
    }

    /// <summary>E6: a signed batch that was fetched to be kept.</summary>
    public void OnBatchToKeep(VerifiedBatch batch, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(batch);
        ArgumentNullException.ThrowIfNull(effects);
        if (!batch.Statement.IsSigned || IsPurged(batch.Statement.Statement.Header, effects))
        {
            return;
        }

        switch (_succession.TakeOver.OnBatch(batch.Statement))
        {
            case Keeping.Whole:
                StreamToKeep(batch.Reference.Stream, effects).Keep(batch, _open, effects);
                break;
            case Keeping.Original:
                StreamToKeep(batch.Reference.Stream, effects).Reserve(batch.Statement, effects);
                break;
            default:
                break;
        }
    }

    /// <summary>E6: a peer answers a fetch with the signed original alone, because it cannot give the body.</summary>
    internal void OnOriginalToKeep(WitnessIndex peer, VerifiedStatement original, WitnessEffects effects)
    {
        if (original.IsSigned && !IsPurged(original.Statement.Header, effects) && _succession.TakeOver.OnOriginal(peer, original))
        {
            StreamToKeep(original.Reference.Stream, effects).Reserve(original, effects);
        }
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

    /// <summary>E8: tells whether a certificate counts now. If it does not, the peers are asked about its batch.</summary>
    public bool Believes(VerifiedCertificate certificate, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(certificate);
        ArgumentNullException.ThrowIfNull(effects);
        return _succession.Believes(certificate, effects);
    }

    /// <summary>E8: a peer says which batches it stores.</summary>
    public void OnAnswer(WitnessIndex peer, BatchAnswer answer, WitnessEffects effects) => _succession.OnAnswer(peer, answer, effects);

    /// <summary>E8: a peer shows the statements that follow a batch.</summary>
    internal void OnStatements(WitnessIndex peer, StatementsAnswer answer, WitnessEffects effects) => _succession.OnStatements(peer, answer, effects);

    /// <summary>C3: the most entries that are held of one peer's inventory, for those who check.</summary>
    internal int PendingEntriesMax => _succession.TakeOver.PendingEntriesMax;

    internal bool IsBarred(StreamHeader header) =>
        Committee.Epoch != Epoch.Zero && (Committee.HasClosed(header.Incarnation) || _incarnations.IsBarred(header));

    private StreamWitness StreamToKeep(StreamId id, WitnessEffects effects)
    {
        bool isNew = _streams.Find(id) is null;
        StreamWitness stream = StreamFor(id, effects).Witness;
        if (isNew)
        {
            _streams.Uncount(stream);
        }

        return stream;
    }

    private Skipping SkippingOf(KnownStream stream) => stream.Skipping ??=
        new Skipping(_succession.TakeOver.CountsPreviousFloors(stream.Witness) ? [Committee, Committee.Previous!] : [Committee], _roster.Self, stream.Witness);

    private void FollowDecision(WitnessEffects effects)
    {
        if (_succession.Decided is { } next)
        {
            OnCommittee(next, effects);
        }
    }

    /// <summary>E5: drops every ack that is on its way or being counted, and begins the take-over.</summary>
    private void BeginEpoch(WitnessEffects effects)
    {
        foreach (CommitGroup group in _sealed.Select(commit => commit.Group).Append(_open))
        {
            group.Acks.Clear();
        }

        _signer.DropWithheld();
        PurgeExchange.OnCommittee();
        _unknownAcks = new UnknownAcks(Committee.IndexEnd, _limits.UnknownAcksMax);
        _incarnations.EraStart = Committee.EraStart;
        _streams.IsClear = header => !IsBarred(header) && _succession.TakeOver.IsClear(header);
        foreach (KnownStream stream in _streams.All)
        {
            stream.OnCommittee();
            stream.Witness.CloseEpoch();
            if (stream.Witness.IsWaitingForTakeOver)
            {
                _streams.Waiting.TryAdd(stream.Witness);
            }
        }

        _succession.TakeOver.Begin(effects);
    }

    private void OnCommitteeTick(WitnessEffects effects)
    {
        _succession.OnTick(_open, effects);
        FollowDecision(effects);
        _fetches.IsTakingOver = IsMember && !_succession.TakeOver.IsDone;
        _fetches.IsMerging = _succession.TakeOver.Merge is not null;
        if (_streams.Waiting.Count > 0)
        {
            ResumeWaiting(WaitingPerTickMax, effects);
        }
    }

    private void ResumeWaiting(int streamsMax, WitnessEffects effects)
    {
        _waitingTurn = streamsMax < int.MaxValue && _waitingTurn < _streams.Waiting.Count ? _waitingTurn : 0;
        StreamId[] waiting = [.. _streams.Waiting.From(_waitingTurn).Take(streamsMax).Select(stream => stream.Id)];
        _waitingTurn += waiting.Length;
        foreach (StreamId id in streamsMax < int.MaxValue ? waiting : waiting.Concat(_streams.HeldBytes.Some(streamsMax)))
        {
            ResumeWaiting(id, effects);
        }
    }

    /// <summary>E7, W11: a batch that is kept, or that f + 1 have acked, is acked as if its publisher had sent it. Its stream is listed first.</summary>
    private void ResumeWaiting(StreamId id, WitnessEffects effects)
    {
        KnownStream? stream = _streams.Find(id);
        if (stream?.Witness is { ListedIn: null, Header: { } header, IsPublisherProven: false, NextToAck: { } next } witness
            && IsSupported(next) && _recall.MayClaim(header) && (!witness.IsKept(next) || MayPublish?.Invoke(header) == true)
            && !IsBarred(header) && WhyNotLive(header, next, effects) is null)
        {
            _incarnations.Join(witness);
        }

        if (stream is not null)
        {
            Resume(stream, effects);
        }

        if (stream?.Witness.IsWaitingForTakeOver != true || Committee.HasClosed(stream.Witness.Header!.Incarnation))
        {
            _streams.Waiting.Remove(id);
        }
    }
}
