using Bft.Protocol.Membership;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>The witness's inputs that concern a change of committee. Rules E1 to E8.</summary>
/// <remarks><see cref="Succession"/> has the vote and the take-over. This class applies their outcome to the streams.</remarks>
internal sealed class EpochChanges(
    Roster roster, Succession succession, KnownStreams streams, StreamAdmission admission, Purges purges, DataLoss dataLoss,
    Fetches fetches, AckSigner signer, OpenCommits commits)
{
    /// <summary>The most streams that are examined in one tick for acks that waited for the take-over.</summary>
    private const int WaitingPerTickMax = 256;

    /// <summary>B4: the members of whose snapshots the last take-over after a restore has not got everything.</summary>
    public WitnessSet Unmerged => succession.TakeOver.Unmerged;

    private Committee Committee => roster.Committee;

    /// <summary>E1, E5: moves to a later committee, whose chain was verified against this one's. An earlier one changes nothing.</summary>
    public void OnCommittee(Committee next, WitnessEffects effects)
    {
        if (next.Epoch.Value <= Committee.Epoch.Value || next.At(Committee.Epoch)!.Head != Committee.Head)
        {
            return;
        }

#if PLANTED
        if (!Crypto.Planted.Is("closing-forgotten"))
#endif
        {
            effects.Records.Add(new ChainRecord(next));
        }

        effects.NewCommittee = next;
        succession.MoveTo(next);
        dataLoss.OnCommittee(effects);
        foreach (KnownStream stream in streams.All)
        {
            stream.Witness.KeptSlots.KeepAcked(effects);
        }

        BeginEpoch(effects);
    }

    /// <summary>E2: the operator approves a proposal for one day. Returns a sentence that says why that is refused, or null.</summary>
    public string? Approve(Votes proposal, WitnessEffects effects) => Approve(proposal, null, effects);

    /// <summary>E2: the operator approves a proposal on these terms. Returns a sentence that says why that is refused, or null.</summary>
    public string? Approve(Votes proposal, ApprovalTerms? terms, WitnessEffects effects) =>
        succession.Approve(proposal, terms, commits.Open, effects);

    /// <summary>E2: the operator ends a proposal's attempt, and all lower ones. Returns a sentence that says why that is refused, or null.</summary>
    public string? Cancel(Votes proposal, WitnessEffects effects) =>
        succession.WhyNoVote(proposal) ?? succession.Ballot.Cancel(proposal, effects);

    /// <summary>E3: votes from a member.</summary>
    public void OnVotes(IReadOnlyList<VerifiedVotes> votes, WitnessEffects effects)
    {
        foreach (VerifiedVotes each in votes)
        {
            succession.OnVotes(each.Votes, commits.Open, effects);
        }

        FollowDecision(effects);
    }

    /// <summary>E2: what a member says about its own vote. Pass it on before the votes that came with it.</summary>
    public void OnVoter(WitnessIndex peer, VoterState voter, WitnessEffects effects) =>
        succession.Ballot.OnVoter(peer, voter, effects);

    /// <summary>E4: a member asks whether this witness is ready for a change.</summary>
    public void OnReadinessQuestion(WitnessIndex peer, ReadinessQuestion question, WitnessEffects effects)
    {
        if (question.Proposal.Change.WhyNotAfter(Committee) is null)
        {
            effects.CommitteeMessages.Add((peer, new ReadinessAnswer(PossessionFor(question.Proposal), question.AskedAtMs, streams.StoredBatches)));
        }
    }

    /// <summary>E4: a peer's answer about its readiness.</summary>
    /// <param name="peer">The sender.</param>
    /// <param name="answer">The answer.</param>
    /// <param name="hasKey">What <see cref="Votes.ProvesPossession"/> says of the proof in it.</param>
    public void OnReadinessAnswer(WitnessIndex peer, ReadinessAnswer answer, bool hasKey) =>
        succession.Ballot.OnReadiness(peer, answer, hasKey);

    public Votes PossessionFor(Votes proposal) => proposal.WithPossession(roster.Self, roster.SignerOf);

    /// <summary>E5: returns a page of the inventory, or null for another epoch. It may leave once all records so far are durable.</summary>
    public InventoryPage? PageFor(InventoryRequest request) =>
        succession.PageFor(request);

    /// <summary>E6: a page of a peer's inventory.</summary>
    public void OnPage(WitnessIndex peer, InventoryPage page, WitnessEffects effects)
    {
#if PLANTED
        foreach (Model.StreamHeader retired in Crypto.Planted.Is("inventory-bars-streams") ? page.Retired : [])
        {
            admission.Incarnations.RestoreBarred(retired);
        }
#endif
        if (succession.TakeOver.OnPage(peer, page, commits.Open, effects))
        {
            admission.ResumeWaiting(int.MaxValue, effects);
        }
    }

    /// <summary>E6: a signed batch that was fetched to be kept.</summary>
    public void OnBatchToKeep(VerifiedBatch batch, WitnessEffects effects)
    {
        if (!batch.Statement.IsSigned || purges.IsPurged(batch.Statement.Statement.Header, effects))
        {
            return;
        }

        switch (succession.TakeOver.OnBatch(batch.Statement))
        {
            case Keeping.Whole:
                admission.StreamToKeep(batch.Reference.Stream, effects).KeptSlots.Keep(batch, commits.Open, effects);
                break;
            case Keeping.Original:
                admission.StreamToKeep(batch.Reference.Stream, effects).KeptSlots.Reserve(batch.Statement, effects);
                break;
            default:
                break;
        }
    }

    /// <summary>E6: a peer answers a fetch with the signed original alone, because it cannot give the body.</summary>
    public void OnOriginalToKeep(WitnessIndex peer, VerifiedStatement original, WitnessEffects effects)
    {
        if (original.IsSigned && !purges.IsPurged(original.Statement.Header, effects) && succession.TakeOver.OnOriginal(peer, original))
        {
            admission.StreamToKeep(original.Reference.Stream, effects).KeptSlots.Reserve(original, effects);
        }
    }

    /// <summary>E8: a peer says which batches it stores.</summary>
    public void OnAnswer(WitnessIndex peer, BatchAnswer answer, WitnessEffects effects) => succession.OnAnswer(peer, answer, effects);

    /// <summary>E8: a peer shows the statements that follow a batch.</summary>
    public void OnStatements(WitnessIndex peer, StatementsAnswer answer, WitnessEffects effects) => succession.OnStatements(peer, answer, effects);

    public void FollowDecision(WitnessEffects effects)
    {
        if (succession.Decided is { } next)
        {
            OnCommittee(next, effects);
        }
    }

    /// <summary>E5: drops every ack that is on its way or being counted, and begins the take-over.</summary>
    public void BeginEpoch(WitnessEffects effects)
    {
        foreach (CommitGroup group in commits.All)
        {
            group.Acks.Clear();
        }

        signer.DropWithheld();
        purges.Exchange.OnCommittee();
        admission.OnCommittee();
        streams.IsClear = header => !admission.IsBarred(header) && succession.TakeOver.IsClear(header);
        foreach (KnownStream stream in streams.All)
        {
            stream.OnCommittee();
            stream.Witness.CloseEpoch();
            if (stream.Witness.IsWaitingForTakeOver)
            {
                streams.Waiting.TryAdd(stream.Witness);
            }
        }

        succession.TakeOver.Begin(effects);
    }

    public void OnTick(WitnessEffects effects)
    {
        succession.OnTick(commits.Open, effects);
        FollowDecision(effects);
        fetches.IsTakingOver = roster.IsMember && !succession.TakeOver.IsDone;
        fetches.IsMerging = succession.TakeOver.Merge is not null;
        if (streams.Waiting.Count > 0)
        {
            admission.ResumeWaiting(WaitingPerTickMax, effects);
        }
    }
}
