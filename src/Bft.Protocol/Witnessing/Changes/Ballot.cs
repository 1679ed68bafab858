using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Protocol.Witnessing;

/// <summary>One member's part in the vote on the next change of committee. Rules E2 to E4.</summary>
/// <remarks>Expiry, cancellation and readiness only keep a member from voting, so "one chain" depends on none of them.</remarks>
internal sealed class Ballot(Roster roster, KnownStreams streams)
{
    private const int GossipTicks = 50;

    private readonly VoteTally _tally = new(roster);
    private readonly SortedDictionary<WitnessIndex, VoterState> _peers = []; // bound: one for each member
    private Votes? _approved;
    private Votes? _confirmed;
    private BallotRecord _own = new(0, 0, null, WitnessSet.Empty);
    private ReadinessCheck? _check; // null unless only readiness stands between this member and its confirmation
    private WitnessSet _unready;
    private long _ticks;

    /// <summary>The quorum of confirmations, once there is one.</summary>
    public Votes? Decision => _tally.Decision;

    /// <summary>The votes that may be shown.</summary>
    public IReadOnlyList<Votes> Known => _tally.Known;

    public VoterState Voter => new()
    {
        Epoch = roster.Committee.Epoch,
        EndedAttempt = Math.Max(_own.EndedAttempt, Math.Max(OwnAttempt, 1) - 1),
        BoundTo = BoundTo,
        ApprovedAttempt = Terms is null ? 0 : _approved!.Attempt,
        ApprovedChange = _approved?.Change.Digest ?? default,
        Terms = Terms,
        Unready = _unready,
    };

    private CommitteeSize Size => roster.Committee.Size;

    private uint OwnAttempt => Math.Max(_approved?.Attempt ?? 0, _confirmed?.Attempt ?? 0);

    /// <summary>The terms of the latest approval. One that came without terms gets them at the next tick.</summary>
    private ApprovalTerms? Terms => _own.ApprovedAttempt == _approved?.Attempt ? _own.Terms : null;

    /// <summary>E3: a later quorum of approvals for another change proves that the confirmed one was not certified.</summary>
    private Digest? BoundTo => _confirmed is { } own && !(_tally.Quorum is { } later && later.Attempt > own.Attempt && later.Change.Digest != own.Change.Digest)
        ? own.Change.Digest
        : null;

    /// <summary>The highest attempt that f + 1 other members have ended.</summary>
    private uint CommonEnded => Size.HighestCredible(_peers.Values.Select(peer => peer.EndedAttempt));

    private uint HighestAllowed => Attempts.HighestAllowed(Math.Max(_tally.CommonAttempt,
        Size.HighestCredible(_peers.Values.Select(peer => peer.EndedAttempt).Append(_own.EndedAttempt))));

    public IEnumerable<WitnessRecord> Remembered() =>
    [
        .. new[] { _tally.Quorum, _approved, _confirmed }.OfType<Votes>().Select(votes => new VotesRecord(votes)),
        .. _own.EndedAttempt > 0 || _own.Terms is not null ? [_own] : Array.Empty<WitnessRecord>(),
    ];

    public void Restore(Votes votes)
    {
#if PLANTED
        if (Planted.Is("vote-forgotten"))
        {
            return;
        }
#endif
        if (votes.Signatures is [var own] && own.Witness == roster.Self)
        {
            Remember(votes);
        }

        _tally.Count(votes);
    }

    public void Restore(BallotRecord record)
    {
#if PLANTED
        if (Planted.Is("expiry-forgotten"))
        {
            return;
        }
#endif
        _own = record;
    }

    /// <summary>E2, E3: signs an approval, or returns a sentence that says why not. A repeat can make it urgent or shorter, but never longer.</summary>
    public string? Approve(Votes proposal, ApprovalTerms? terms, CommitGroup open, WitnessEffects effects)
    {
        bool isRepeat = IsApproved(proposal);
        string? why = WhyNot(terms) ?? (isRepeat ? null : WhyNotNew(proposal))
            ?? (proposal.Attempt <= _own.EndedAttempt
                ? $"Attempt {proposal.Attempt} was cancelled, has expired or was replaced. If the change is still wanted, propose it again."
                : null);
        if (why is not null)
        {
            return why;
        }

        if (!isRepeat)
        {
            Sign(proposal with { Kind = VoteKind.Approval }, open, effects);
        }

        if (terms is not null && Terms is { } first)
        {
            Record(_own with { Terms = new(Math.Min(first.ExpiresAtMs, terms.ExpiresAtMs), first.IsUrgent || terms.IsUrgent) }, effects);
        }
        else if (Terms is null && (terms is not null || streams.NowMs > 0))
        {
            SetTerms(terms, effects);
        }

        return null;
    }

    /// <summary>E2: ends a proposal's attempt for good, or returns a sentence that says why not. A confirmation stays valid.</summary>
    public string? Cancel(Votes proposal, WitnessEffects effects)
    {
        if (proposal.Attempt > Math.Max(HighestAllowed, OwnAttempt))
        {
            return FarAbove(proposal);
        }

        End(proposal.Attempt, effects);
        return null;
    }

    /// <summary>Counts verified votes of the present committee, or this witness's own once they are durable.</summary>
    public void OnVotes(Votes votes, CommitGroup open, WitnessEffects effects)
    {
        bool wasBound = BoundTo is not null;
        _tally.Count(votes);
        if (wasBound && BoundTo is null)
        {
            // A faulty member need not show its approval twice, so a restart would bind this member again.
            effects.Records.Add(new VotesRecord(_tally.Quorum!));
        }

        if (roster.FollowerKeys is null && Confirmable() is { } quorum)
        {
            Confirm(quorum, open, effects);
        }
    }

    public void OnVoter(WitnessIndex peer, VoterState voter, WitnessEffects effects)
    {
        if (roster.IsMember && peer != roster.Self && roster.Committee.Set.Contains(peer) && voter.Epoch == roster.Committee.Epoch)
        {
            _peers[peer] = voter;
#if PLANTED
            End(Planted.Is("one-member-cancels") ? Math.Min(voter.EndedAttempt, OwnAttempt) : 0, effects);
#endif
            End(CommonEnded, effects);
        }
    }

    public void OnReadiness(WitnessIndex peer, ReadinessAnswer answer, bool hasKey) => _check?.OnAnswer(peer, answer, hasKey);

    /// <summary>No change is being voted on.</summary>
    public bool IsIdle => _tally.IsEmpty && _approved is null;

    public void OnTick(CommitGroup open, WitnessEffects effects)
    {
        if (_approved is not null && Terms is null)
        {
            SetTerms(null, effects);
        }

        if (Terms is { } terms && HasExpired(terms))
        {
            End(_approved!.Attempt, effects);
        }

        ConfirmIfReady(open, effects);
        if ((!_tally.IsEmpty || _own.EndedAttempt > 0) && (_tally.HasNews || ++_ticks % GossipTicks == 0))
        {
            _tally.HasNews = false;
            effects.CommitteeMessages.Add((null, new VotesMessage(Known) { Voter = Voter }));
        }
    }

    private static string FarAbove(Votes proposal) => $"The proposal's attempt, {proposal.Attempt}, is far above that of the other members.";

    private bool IsApproved(Votes proposal) => _approved?.Change.Digest == proposal.Change.Digest && _approved.Attempt == proposal.Attempt;

    private bool HasExpired(ApprovalTerms terms)
    {
#if PLANTED
        if (Planted.Is("approval-never-expires"))
        {
            return false;
        }
#endif
        return streams.NowMs >= terms.ExpiresAtMs;
    }

    private string? WhyNot(ApprovalTerms? terms) =>
        terms is null || terms.IsInForceAt(streams.NowMs) ? null
        : streams.NowMs >= terms.ExpiresAtMs ? "The proposal has expired by this witness's clock. If the change is still wanted, propose it again."
        : "The proposal expires more than 30 days from now by this witness's clock. Check that clock, or propose the change again.";

    private string? WhyNotNew(Votes proposal)
    {
        bool isUsed = proposal.Attempt <= OwnAttempt;
        bool isBound = BoundTo is { } bound && bound != proposal.Change.Digest;
#if PLANTED
        isUsed &= !Planted.Is("vote-twice");
        isBound &= !Planted.Is("vote-unbound");
#endif
        return isBound ? "This witness has confirmed another change, which may still take effect. Let a quorum of the other members "
                + "approve the new change, or propose the confirmed one again."
            : isUsed ? $"This witness has already voted in attempt {OwnAttempt}. Propose the change again, in a higher attempt."
            : proposal.Attempt > HighestAllowed ? FarAbove(proposal)
            : null;
    }

    /// <summary>E3: returns the quorum of approvals on which this member may confirm, if the change is ready.</summary>
    private Votes? Confirmable()
    {
        uint ended = _own.EndedAttempt;
#if PLANTED
        ended = Planted.Is("cancel-ignored") ? 0 : ended;
#endif
        if (!roster.IsMember || _tally.Quorum is not { } quorum || quorum.Attempt < OwnAttempt || quorum.Attempt == _confirmed?.Attempt
            || quorum.Attempt < _tally.CommonAttempt || quorum.Attempt <= ended)
        {
            return null;
        }

        // Only a member that approved knows the expiry. The others wait until a correct member has confirmed.
        bool isInForce = IsApproved(quorum) ? Terms?.IsInForceAt(streams.NowMs) != false : _tally.ConfirmationsOf(quorum) >= Size.OneCorrect;
#if PLANTED
        isInForce |= Planted.Is(IsApproved(quorum) ? "approval-never-expires" : "bystander-confirms-first");
#endif
        return isInForce ? quorum : null;
    }

    /// <summary>E4: the verdict is reached at a tick, because only then is the clock fresh.</summary>
    private void ConfirmIfReady(CommitGroup open, WitnessEffects effects)
    {
        if (Confirmable() is not { } quorum)
        {
            (_check, _unready) = (null, WitnessSet.Empty);
            return;
        }

        if (roster.FollowerKeys is null || IsReady(quorum, effects))
        {
            Confirm(quorum, open, effects);
        }
    }

    private bool IsReady(Votes quorum, WitnessEffects effects)
    {
#if PLANTED
        if (Planted.Is("confirms-unready"))
        {
            return true;
        }
#endif
        if (_check?.Proposal.Attempt != quorum.Attempt)
        {
            _check = new ReadinessCheck(roster, streams, Votes.Propose(quorum.Change, quorum.Attempt));
        }

        Readiness readiness = _check.OnTick(effects);
        _unready = readiness.Unready;
        int urgentPeers = _peers.Values.Count(peer => peer.TermsOf(quorum)?.IsUrgent == true);
#if PLANTED
        if (Planted.Is("one-member-makes-urgent") && urgentPeers > 0)
        {
            return readiness.Allows(isUrgent: true);
        }
#endif
        // An operator who has taken a newcomer off the list has dropped it, however urgent the change once was.
        return IsApproved(quorum)
            ? readiness.Allows(Terms?.IsUrgent == true) && (_own.Followers.Bits & ~FollowersIn(quorum.Change).Bits) == 0
            : readiness.Allows(urgentPeers >= Size.OneCorrect);
    }

    private void Confirm(Votes quorum, CommitGroup open, WitnessEffects effects)
    {
        // A restart must be able to show why it confirmed, or a withheld approval could block every later attempt.
        effects.Records.Add(new VotesRecord(quorum));
        Sign(quorum with { Kind = VoteKind.Confirmation }, open, effects);
        (_check, _unready) = (null, WitnessSet.Empty);
    }

    private WitnessSet FollowersIn(CommitteeChange change) =>
        change.Members.Where(roster.IsFollower).Aggregate(WitnessSet.Empty, (set, member) => set.With(member.Index));

    private void SetTerms(ApprovalTerms? terms, WitnessEffects effects) => Record(
        new BallotRecord(_own.EndedAttempt, _approved!.Attempt, terms ?? new(streams.NowMs + ApprovalTerms.DefaultLifetimeMs), FollowersIn(_approved.Change)),
        effects);

    private void End(uint attempt, WitnessEffects effects)
    {
        if (attempt > _own.EndedAttempt)
        {
            Record(_own with { EndedAttempt = attempt }, effects);
            _tally.HasNews = true;
        }
    }

    private void Record(BallotRecord record, WitnessEffects effects)
    {
        if (record != _own)
        {
            _own = record;
            effects.Records.Add(record);
        }
    }

    private void Sign(Votes what, CommitGroup open, WitnessEffects effects)
    {
        Votes own = what.SignedBy(roster.Self, roster.Signer!);
        Remember(own);
        effects.Records.Add(new VotesRecord(own));
        open.Votes = [.. open.Votes, own];
    }

    private void Remember(Votes own) => (_approved, _confirmed) = own.Kind == VoteKind.Approval ? (own, _confirmed) : (_approved, own);
}
