using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>E2 to E4: a dropped proposal is harmless, and faulty members cannot steer the vote.</summary>
/// <remarks>
/// No committee may be installed that was dead, expired or cancelled before any correct member confirmed it. Every installation needs
/// such a confirmation (<see cref="OneChain"/>), so this checker fails the confirmation, whether or not the installation follows.
/// </remarks>
internal sealed class FairVote : Checker
{
    /// <summary>An approval, a confirmation, and a place in the latest quorum.</summary>
    private const int VotesOfOneMemberMax = 3;

    private readonly Dictionary<int, long> _clocks = [];
    private readonly Dictionary<(int Witness, Key Proposal), long> _expiries = [];
    private readonly Dictionary<(int Witness, uint Epoch), uint> _ended = [];
    private readonly Dictionary<uint, uint> _mayEnd = []; // by epoch: the highest attempt that an operator or a clock has ended
    private readonly HashSet<(int Witness, Key Proposal)> _approved = [];
    private readonly HashSet<Key> _confirmed = [];
    private readonly Dictionary<Key, HashSet<int>> _shownConfirmations = [];
    private readonly HashSet<Key> _calledDead = [];
    private readonly Dictionary<(int Witness, uint Epoch, VoteKind Kind, WitnessIndex Voter), uint> _held = [];
    private (Key Proposal, int[] Asking)? _orphan; // a proposal whose newcomer is deleted, and the members that may have heard from it

    public override string Name => "fair-vote";

    public override void OnClock(int witness, long milliseconds) => _clocks[witness] = milliseconds;

    public override void OnCrashed(int party)
    {
        foreach ((int, uint, VoteKind, WitnessIndex) key in _held.Keys.Where(key => key.Witness == party).ToArray())
        {
            _held.Remove(key);
        }
    }

    /// <summary>An operator is about to give its witness a command.</summary>
    public void OnCommand(CommitteeMessage? command)
    {
        if (command is CancelRequest { Proposal: var proposal })
        {
            AllowEnd(proposal.Change.Epoch.Value, proposal.Attempt);
        }
    }

    /// <summary>A witness that follows the protocol has answered its operator, so what it says is durable.</summary>
    public void OnAnswered(int witness, CommitteeMessage? command, CommitteeReport report)
    {
        if (command is ApprovalRequest { Terms: { } terms } approval && report.Refusal.Length == 0)
        {
            _expiries.TryAdd((witness, new Key(approval.Proposal)), terms.ExpiresAtMs);
        }

        uint cancelled = command is CancelRequest cancel && report.Refusal.Length == 0 ? cancel.Proposal.Attempt : 0;
        (int, uint) key = (witness, report.Epoch.Value + 1);
        _ended[key] = Math.Max(_ended.GetValueOrDefault(key), Math.Max(cancelled, report.Voter!.EndedAttempt));
    }

    public void OnNewcomerDeleted(Votes proposal)
    {
        Membership members = Facts.MembersOf(proposal.Change.Epoch.Value - 1)!;
        _orphan = (new Key(proposal), [.. members.Members.Where(member =>
            Facts.ContentsOf(member)?.Role is { } role && role.Report.Votes.Any(votes => votes.Signatures.Count >= members.Quorum))]);
    }

    public void OnNewcomerBack() => _orphan = null;

    public void OnCalledDead(Votes proposal)
    {
        _calledDead.Add(new Key(proposal));
        CheckDead();
    }

    /// <summary>The operators are told that they must repeat this change.</summary>
    public void OnBinding(CommitteeChange change)
    {
        if (!_confirmed.Any(proposal => proposal.Change == change.Digest))
        {
            Fail($"The operators must repeat a change to epoch {change.Epoch.Value} that no correct member has confirmed (E3).");
        }
    }

    public override void OnRecord(int witness, WitnessRecord record)
    {
        if (record is BallotRecord ballot)
        {
            uint epoch = Facts.EpochOf(witness) + 1;
            AllowEnd(epoch, _clocks.GetValueOrDefault(witness) >= ballot.Terms?.ExpiresAtMs ? ballot.ApprovedAttempt : 0);
            if (Facts.IsCorrect(witness) && ballot.EndedAttempt > _mayEnd[epoch])
            {
                Fail($"{NameOf(witness)} ends attempt {ballot.EndedAttempt}, which no correct member has cancelled, let expire or replaced (E2).", witness);
            }
        }
        else if (record is VotesRecord { Votes: { Signatures: [var own] } vote } && own.Witness.Value == witness)
        {
            Key proposal = new(vote);
            if (Facts.IsCorrect(witness) && WhyForbidden(witness, vote.Kind, proposal) is { } why)
            {
                Fail($"{NameOf(witness)} signs the {vote.Kind} of a change to epoch {proposal.Epoch} in attempt {vote.Attempt}, {why}.", witness);
            }

            AllowEnd(proposal.Epoch, proposal.Attempt - 1);
            _ = vote.Kind == VoteKind.Approval ? _approved.Add((witness, proposal)) : _confirmed.Add(proposal);
        }
    }

    public override void OnSent(int from, int to, IFrame frame, int bytes)
    {
        if (frame is CommitteeFrame committee && Facts.IsCorrect(from)
            && committee.TryParse(Facts.Cluster, out CommitteeMessage? message) && message is VotesMessage all)
        {
            foreach (Votes vote in all.Votes.Where(votes => votes.Kind == VoteKind.Confirmation && votes.Signatures.Any(one => one.Witness.Value == from)))
            {
                _shownConfirmations.TryAdd(new Key(vote), []);
                _shownConfirmations[new Key(vote)].Add(from);
                CheckDead();
            }
        }
    }

    /// <summary>A member has handled a Byzantine member's frame. Each genuine vote in it counts, and no voter exceeds or loses its share.</summary>
    public void OnHandled(int witness, CommitteeFrame frame)
    {
        if (Facts.ContentsOf(witness) is not { Role: { IsMember: true, Committee: var committee } role }
            || !CommitteeMessage.TryParse(Facts.Cluster, frame.Message.Span, out CommitteeMessage? message) || message is not VotesMessage told)
        {
            return;
        }

        IReadOnlyList<Votes> held = role.Report.Votes;
        Votes[] fitting = [.. told.Votes.Where(votes => votes.Change.WhyNotAfter(committee) is null)];
        foreach (WitnessIndex voter in committee.Members)
        {
            Votes[] own = [.. held.Where(votes => votes.Signatures.Any(vote => vote.Witness == voter))];
            if (own.Length > VotesOfOneMemberMax)
            {
                Fail($"{NameOf(witness)} keeps {own.Length} votes of W{voter}; {VotesOfOneMemberMax} are the most (E2).", witness);
            }

            foreach (VoteKind kind in (VoteKind[])[VoteKind.Approval, VoteKind.Confirmation])
            {
                (int, uint, VoteKind, WitnessIndex) key = (witness, committee.Epoch.Value, kind, voter);
                uint due = _held[key] = fitting.Where(votes => votes.Kind == kind && votes.IsSignedBy(voter, committee.KeyOf(voter), Facts.Signatures))
                    .Select(votes => votes.Attempt).Append(_held.GetValueOrDefault(key)).Max();
                if (due > 0 && !Array.Exists(own, votes => votes.Kind == kind && votes.Attempt >= due))
                {
                    Fail($"{NameOf(witness)} was shown the genuine {kind} of W{voter} in attempt {due}, and does not count it (E2).", witness);
                }
            }
        }
    }

    private void AllowEnd(uint epoch, uint attempt) => _mayEnd[epoch] = Math.Max(_mayEnd.GetValueOrDefault(epoch), attempt);

    private string? WhyForbidden(int witness, VoteKind kind, Key proposal)
    {
        uint ended = _ended.GetValueOrDefault((witness, proposal.Epoch));
#if PLANTED
        ended = Planted.Is("canary-fair-vote") ? uint.MaxValue : ended;
#endif
        return proposal.Attempt <= ended ? "which it had ended (E2)"
            : kind != VoteKind.Confirmation ? null
            : _expiries.TryGetValue((witness, proposal), out long expiry) && _clocks[witness] >= expiry ? "after its approval has expired (E2)"
            : !_approved.Contains((witness, proposal)) && !_confirmed.Contains(proposal) ? "which it did not approve, before any correct member (E3)"
            : _orphan is { } orphan && orphan.Proposal == proposal && !orphan.Asking.Contains(witness) ? "although a newcomer no longer exists (E4)"
            : null;
    }

    /// <summary>Faulty members are taken to sign anything.</summary>
    private void CheckDead()
    {
        foreach ((Key proposal, HashSet<int> confirmers) in _shownConfirmations)
        {
            Membership members = Facts.MembersOf(proposal.Epoch - 1)!;
            if (_calledDead.Any(dead => dead.Change == proposal.Change && dead.Attempt >= proposal.Attempt)
                && members.Members.Count(member => !Facts.IsCorrect(member) || confirmers.Contains(member)) >= members.Quorum)
            {
                Fail($"The operators were told that a change to epoch {proposal.Epoch} is dead, but it can be certified (E3).");
            }
        }
    }

    private readonly record struct Key(uint Epoch, uint Attempt, Digest Change)
    {
        public Key(Votes votes)
            : this(votes.Change.Epoch.Value, votes.Attempt, votes.Change.Digest)
        {
        }
    }
}
