using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Tests.Membership;

public sealed class DroppedProposalTests : IDisposable
{
    private readonly TestVote _vote = new();

    private Votes Joining => _vote.Proposal(1, 0, 1, 2, 3, 4);

    private Votes Replacing => _vote.Proposal(_vote.Survey.NextAttempt, 0, 1, 2, 4);

    public void Dispose() => _vote.Dispose();

    [Fact]
    public void E2_an_approval_without_terms_expires_after_a_day()
    {
        _vote.ApproveAt([0], Joining);

        Assert.Equal(new ApprovalTerms(_vote.Now + 86_400_000), _vote[0].Report.Voter!.TermsOf(Joining));
    }

    [Fact]
    public void E2_terms_that_have_expired_or_last_too_long_are_refused()
    {
        Assert.Contains("has expired", _vote.Approve(0, Joining, _vote.For(0)), StringComparison.Ordinal);
        Assert.Contains("more than 30 days", _vote.Approve(0, Joining, _vote.For(32 * 86_400)), StringComparison.Ordinal);
        Assert.Empty(_vote[0].Report.Votes);
    }

    [Fact]
    public void E2_a_repeated_approval_can_become_urgent_but_not_longer()
    {
        ApprovalTerms first = _vote.For(10);
        _vote.ApproveAt([0], Joining, first);

        _vote.ApproveAt([0], Joining, _vote.For(20, isUrgent: true));
        _vote.ApproveAt([0], Joining);

        Assert.Equal(first with { IsUrgent = true }, _vote[0].Report.Voter!.Terms);
    }

    [Fact]
    public void E2_after_the_expiry_a_late_quorum_is_not_confirmed_and_another_change_needs_only_the_correct_members()
    {
        _vote.ApproveAt([0, 1], Joining, _vote.For(1));
        _vote.Pass(2);

        _vote.CompleteQuorum(Joining, Claim(_vote.For(1_000)));

        Assert.Empty(_vote.Confirmers);
        AssertDeadAndReplaceable();
    }

    [Fact]
    public void E2_after_a_cancellation_a_late_quorum_is_not_confirmed_and_another_change_needs_only_the_correct_members()
    {
        _vote.ApproveAt([0, 1], Joining);
        Assert.All([0, 1], member => Assert.Null(_vote.Cancel(member, Joining)));

        _vote.CompleteQuorum(Joining);

        Assert.Empty(_vote.Confirmers);
        Assert.Contains("was cancelled", _vote.Approve(2, Joining), StringComparison.Ordinal);
        AssertDeadAndReplaceable();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void E2_terms_and_ended_attempts_survive_a_restart_and_a_clock_that_goes_back(bool hasCheckpoint)
    {
        ApprovalTerms terms = _vote.For(100, isUrgent: true);
        _vote.ApproveAt([0], Joining, _vote.For(1));
        _vote.ApproveAt([1], Joining, terms);
        _vote.Pass(2);
        _vote.Now -= 2_000;

        foreach (int member in (int[])[0, 1])
        {
            if (hasCheckpoint)
            {
                _vote.Checkpoint(member);
            }

            _vote.Restart(member);
        }

        Assert.Equal(1u, _vote[0].Report.Voter!.EndedAttempt);
        Assert.Equal(terms, _vote[1].Report.Voter!.Terms);
    }

    [Fact]
    public void E2_a_member_whose_clock_is_far_behind_does_not_confirm()
    {
        _vote.ApproveAt([0, 1], Joining);
        _vote.Now = 1_000;

        _vote.CompleteQuorum(Joining);

        Assert.Empty(_vote.Confirmers);
    }

    [Fact]
    public void E2_an_approval_that_was_stored_without_terms_gets_a_day_and_finishes()
    {
        _vote.ApproveAt([0, 1], Joining);
        _vote.Now += 10 * 86_400_000L;
        Array.ForEach([0, 1], _vote.MakeJournalOld);
        Array.ForEach([0, 1], _vote.Restart);
        Assert.Equal(_vote.For(86_400), _vote[0].Report.Voter!.Terms);
        _vote.Pass(1);

        _vote.ApproveAt([2], Joining);
        _vote.Pass(2);

        Assert.Equal(Joining.Change.Digest, _vote[0].Committee.Change?.Digest);
    }

    [Fact]
    public void E2_f_members_cannot_end_an_attempt_for_the_others()
    {
        _vote.Lie(new VotesMessage([]) { Voter = new VoterState { EndedAttempt = uint.MaxValue } });

        _vote.ApproveAt([0, 1, 2], Joining);
        _vote.Pass(2);

        Assert.Equal(Joining.Change.Digest, _vote[0].Committee.Change?.Digest);
    }

    [Fact]
    public void E2_a_new_proposal_lies_above_a_cancelled_one_and_a_cancellation_cannot_use_up_the_attempts()
    {
        Assert.Contains("far above", _vote.Cancel(0, Joining with { Attempt = 101 }), StringComparison.Ordinal);
        Assert.Null(_vote.Cancel(0, Joining with { Attempt = 7 }));

        Assert.Equal(8u, _vote.Survey.NextAttempt);
    }

    [Theory]
    [InlineData(1, 100)]
    [InlineData(100, 100)]
    [InlineData(100, 199)]
    public void E2_what_a_faulty_member_tells_only_the_operators_cannot_push_proposals_out_of_reach(uint lone, uint claimed)
    {
        _vote.ApproveAt([0], Joining with { Attempt = lone });
        Assert.Null(_vote.Cancel(0, Joining with { Attempt = lone }));
        _vote.Pass(1);
        _vote.LiarReports = _vote[1].Report with
        {
            Votes = [_vote.Signed(Joining with { Attempt = claimed }, VoteKind.Approval, 3)],
            Voter = new VoterState { EndedAttempt = claimed },
        };

        // The first proposal may lie below the lone approval, but it brings the others close enough for the second.
        _vote.ApproveAt([1, 2], Replacing);
        _vote.Pass(1);
        Votes second = Replacing;
        _vote.ApproveAt([0, 1, 2], second);
        _vote.Pass(2);

        Assert.Equal(second.Change.Digest, _vote[0].Committee.Change?.Digest);
    }

    [Fact]
    public void E2_a_forged_vote_spoils_no_genuine_one()
    {
        Votes genuine = _vote.Signed(Joining, VoteKind.Approval, 0, 3);
        Votes mixed = genuine with { Signatures = [genuine.Signatures[0], (new(1), genuine.Signatures[1].Signature), genuine.Signatures[1], (new(9), default)] };

        Assert.Equal(genuine.Signatures, mixed.KeepValid(_vote.First, Ed25519.Instance, out RejectReason reason)!.Votes.Signatures);
        Assert.Equal(RejectReason.BadSignature, reason);
    }

    [Fact]
    public void E2_votes_count_despite_a_malformed_extension_but_a_request_to_approve_does_not()
    {
        Assert.True(CommitteeMessage.TryParse(_vote.First.Cluster, new VotesMessage([Joining]).Encode(), [1], out CommitteeMessage? votes));
        Assert.True(votes is VotesMessage { Votes: [_], Voter: null });
        Assert.False(CommitteeMessage.TryParse(_vote.First.Cluster, new ApprovalRequest(Joining).Encode(), [1], out _));
    }

    [Fact]
    public void E3_a_member_that_did_not_approve_confirms_only_after_f_plus_1_others()
    {
        _vote.Down.Add(0);
        _vote.LiarStores = 0;
        Votes proposal = _vote.Proposal(1, 1, 2, 3, 4);
        _vote.CompleteQuorum(proposal);
        Assert.Empty(_vote.Confirmers);

        _vote.Lie(new VotesMessage([_vote.Signed(proposal, VoteKind.Confirmation, 0)]));

        Assert.Equal([1, 2], _vote.Confirmers);
    }

    [Fact]
    public void E3_a_proposal_is_dead_only_when_a_quorum_has_ended_it()
    {
        _vote.Down.Add(2);
        Assert.All([0, 1], member => Assert.Null(_vote.Cancel(member, Joining)));
        _vote.Pass(2);
        Assert.Equal(ProposalFate.Open, _vote.Survey.FateOf(Joining));

        _vote.Down.Clear();
        _vote.Pass(3);

        Assert.Equal(ProposalFate.Dead, _vote.Survey.FateOf(Joining));
        Assert.Equal(ProposalFate.Open, _vote.Survey.FateOf(Joining with { Attempt = 2 }));
    }

    [Fact]
    public void E3_a_confirmation_cannot_be_withdrawn_but_the_others_can_still_make_another_change()
    {
        ConfirmAt(0);
        Assert.All([0, 1, 2], member => Assert.Null(_vote.Cancel(member, Joining)));
        Votes other = Replacing;

        Assert.Equal(ProposalFate.Confirmed, _vote.Survey.FateOf(Joining));
        Assert.Null(_vote.Survey.Binding);
        Assert.Contains("confirmed another change", _vote.Approve(0, other), StringComparison.Ordinal);
        _vote.ApproveAt([1, 2], other);
        _vote.Lie(new VotesMessage([_vote.Signed(other, VoteKind.Approval, 3)]));
        Assert.Equal(other.Change.Digest, _vote[0].Committee.Change?.Digest);
    }

    [Fact]
    public void E3_when_those_that_have_not_confirmed_are_no_quorum_the_change_must_be_repeated()
    {
        ConfirmAt(0, 1);
        Assert.All([0, 1, 2], member => Assert.Null(_vote.Cancel(member, Joining)));
        _vote.Pass(2);

        Assert.Equal(ProposalFate.Irrevocable, _vote.Survey.FateOf(Joining));
        Assert.Equal(Joining.Change.Digest, _vote.Survey.Binding?.Digest);
        _vote.ApproveAt([0, 1, 2], Joining with { Attempt = _vote.Survey.NextAttempt });
        _vote.Pass(2);
        Assert.Equal(Joining.Change.Digest, _vote[2].Committee.Change?.Digest);
    }

    [Fact]
    public void E3_a_later_quorum_for_another_change_frees_a_member_for_any_change()
    {
        ConfirmAt(0);

        _vote.Lie(new VotesMessage([_vote.Signed(_vote.Proposal(2, 0, 1, 2, 5), VoteKind.Approval, 1, 2, 3)]), 0);

        Assert.Null(_vote.Approve(0, _vote.Proposal(3, 0, 1, 2, 4)));
    }

    [Fact]
    public void E3_a_dead_proposal_frees_no_member_so_the_correct_members_may_have_to_finish_its_change()
    {
        ConfirmAt(0);
        Assert.All([0, 1, 2], member => Assert.Null(_vote.Cancel(member, Joining)));
        _vote.LiarReports = _vote[1].Report;
        Assert.Equal(ProposalFate.Dead, _vote.Survey.FateOf(Joining));

        (_vote.LiarReports, _vote.LiarStores) = (null, null);
        Assert.Contains("confirmed another change", _vote.Approve(0, Replacing), StringComparison.Ordinal);
        _vote.ApproveAt([0, 1, 2], Joining with { Attempt = _vote.Survey.NextAttempt });
        _vote.Pass(2);

        Assert.Equal(Joining.Change.Digest, _vote[0].Committee.Change?.Digest);
    }

    [Fact]
    public void E3_a_member_that_was_freed_stays_free_after_a_restart()
    {
        ConfirmAt(0);
        _vote.Lie(new VotesMessage([_vote.Signed(_vote.Proposal(2, 0, 1, 2, 5), VoteKind.Approval, 1, 2, 3)]), 0);

        Array.ForEach([0, 1, 2], _vote.Restart);

        Assert.Null(_vote.Approve(0, _vote.Proposal(3, 0, 1, 2, 4)));
    }

    [Fact]
    public void E4_a_member_confirms_only_when_the_newcomer_answers_after_the_quorum_is_complete()
    {
        _vote.LiarStores = 0;
        _vote.ApproveAt([0, 1], Joining);
        _vote.Pass(1);
        _vote.Down.Add(4);

        _vote.CompleteQuorum(Joining, Claim(_vote.For(100, isUrgent: true)));
        Assert.Empty(_vote.Confirmers);
        Assert.Equal(WitnessSet.Empty.With(new(4)), _vote[0].Report.Voter!.Unready);

        _vote.Down.Clear();
        _vote.Pass(3);
        Assert.Equal(Joining.Change.Digest, _vote[0].Committee.Change?.Digest);
    }

    [Fact]
    public void E4_an_answer_counts_for_ten_seconds()
    {
        _vote.Down.Add(2);
        _vote.ApproveAt([0, 1], Joining);
        _vote.CompleteQuorum(Joining);
        _vote.Down.Add(4);
        _vote.Pass(11);

        _vote.LiarStores = 0;
        _vote.Down.Remove(2);
        _vote.Pass(4);

        Assert.Empty(_vote.Confirmers);
    }

    [Fact]
    public void E4_a_newcomer_must_be_listed()
    {
        _vote.IsFollowerListed = false;

        _vote.ApproveAt([0, 1, 2], Joining);
        _vote.Pass(2);

        Assert.Empty(_vote.Confirmers);
    }

    [Fact]
    public void E4_the_holder_of_a_new_key_must_prove_that_it_has_it()
    {
        _vote.LiarStores = 0;
        CommitteeMember[] members = [_vote.Member(0), _vote.Member(1), _vote.Member(6) with { Index = new(2) }, _vote.Member(3)];

        _vote.ApproveAt([0, 1, 2], Votes.Propose(CommitteeChange.Create(_vote.First, members), 1));
        _vote.Pass(2);

        Assert.Empty(_vote.Confirmers);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(long.MaxValue)]
    public void E4_a_newcomer_must_have_caught_up_whatever_a_faulty_member_claims_to_store(long claim)
    {
        _vote.LiarStores = claim;
        _vote.Store(0, 1, 2);
        _vote.ApproveAt([0, 1, 2], Joining);
        _vote.Pass(2);
        Assert.Empty(_vote.Confirmers);

        // What the members have stored since then is less than a minute old.
        _vote.Store(0, 1, 2, 4);
        _vote.Pass(2);

        Assert.Equal(Joining.Change.Digest, _vote[0].Committee.Change?.Digest);
    }

    [Fact]
    public void E4_an_urgent_change_needs_only_a_quorum_of_the_proposed_members()
    {
        _vote.Down.Add(4);
        _vote.ApproveAt([0, 1], Joining, _vote.For(100, isUrgent: true));
        _vote.Lie(new VotesMessage([_vote.Signed(Joining, VoteKind.Approval, 3)]));
        Assert.Empty(_vote.Confirmers);

        _vote.LiarStores = 0;
        _vote.Pass(3);

        Assert.Equal([0, 1, 2], _vote.Confirmers);
    }

    [Fact]
    public void E4_a_newcomer_that_was_taken_off_the_list_stops_even_an_urgent_change()
    {
        _vote.LiarStores = 0;
        _vote.ApproveAt([0, 1], Joining, _vote.For(100, isUrgent: true));
        _vote.IsFollowerListed = false;

        _vote.CompleteQuorum(Joining);

        Assert.Empty(_vote.Confirmers);
    }

    [Fact]
    public void E4_a_faulty_member_cannot_make_a_change_urgent_for_one_that_did_not_approve()
    {
        ConfirmAt(0);
        _vote.Down.Add(4);

        _vote.CompleteQuorum(Joining, Claim(_vote.For(100, isUrgent: true)));

        Assert.Equal([0], _vote.Confirmers);
    }

    private VoterState Claim(ApprovalTerms terms) => new() { ApprovedAttempt = 1, ApprovedChange = Joining.Change.Digest, Terms = terms };

    /// <summary>Only these members confirm, while member 2 is away. The faulty member keeps its own confirmation to itself.</summary>
    private void ConfirmAt(params int[] members)
    {
        _vote.LiarStores = 0;
        _vote.Down.Add(2);
        _vote.ApproveAt(members, Joining);
        _vote.Lie(new VotesMessage([_vote.Signed(Joining, VoteKind.Approval, 0, 1, 3)]), members);
        _vote.Down.Clear();
        Assert.Equal(members, _vote.Confirmers);
    }

    private void AssertDeadAndReplaceable()
    {
        Assert.Equal(ProposalFate.Dead, _vote.Survey.FateOf(Joining));
        Assert.Null(_vote.Survey.Binding);
        Assert.True(_vote.Survey.IsSettled);
        Votes other = Replacing;
        _vote.ApproveAt([0, 1, 2], other);
        _vote.Pass(2);
        Assert.Equal(other.Change.Digest, _vote[0].Committee.Change?.Digest);
    }
}
