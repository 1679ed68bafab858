using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Messaging.Tests;

public sealed class CommitteeAdminTests : ClusterTest
{
    private static ApprovalTerms InAnHour => new(DateTimeOffset.UtcNow.AddHours(1).ToUnixTimeMilliseconds());

    [Fact]
    public async Task A_key_that_its_witness_lacks_is_approved_only_as_urgent_and_two_operators_can_cancel_it()
    {
        await using CommitteeAdmin first = OperatorOf(0);
        await using CommitteeAdmin second = OperatorOf(1);
        CommitteeStatus status = await first.GetStatusAsync(Limit);
        Votes proposal = Rotation(status);

        CommitteeException refused = await Assert.ThrowsAsync<CommitteeException>(() => first.CheckAsync(status, proposal, InAnHour, Limit));
        CheckedProposal urgent = await first.CheckAsync(status, proposal, InAnHour with { IsUrgent = true }, Limit);
        (int approvals, ApprovalTerms? terms) = await urgent.ApproveAsync(Limit);

        Assert.Equal((CommitteeFailure.NotUrgent, 1, true), (refused.Failure, approvals, terms!.IsUrgent));
        Assert.StartsWith("Witness 3 does not have the proposed key.", Assert.Single(urgent.Warnings), StringComparison.Ordinal);
        Assert.Equal(ProposalFate.Open, (await first.CancelAsync(status, proposal, Limit)).Survey.FateOf(proposal));
        await second.CancelAsync(status, proposal, Limit);
        while ((await second.GetStatusAsync(Limit)).Survey.FateOf(proposal) != ProposalFate.Dead)
        {
            await Task.Delay(50, Limit);
        }
    }

    [Fact]
    public async Task A_client_can_propose_but_not_vote_and_a_status_without_a_quorum_is_refused()
    {
        await using CommitteeAdmin admin = new(BftClientOptions.FromFiles(Cluster.ClusterFilePath, Cluster.KeyFileOf("alice")));
        CommitteeStatus status = await admin.GetStatusAsync(Limit);
        Votes proposal = Rotation(status);
        await Task.WhenAll(Cluster.StopWitnessAsync(0), Cluster.StopWitnessAsync(1));

        CommitteeException noVote = await Assert.ThrowsAsync<CommitteeException>(() => admin.CheckAsync(status, proposal, InAnHour, Limit));
        CommitteeStatus thin = await admin.GetStatusAsync(Limit);

        Assert.Equal((null, CommitteeFailure.Refused), (admin.Voter, noVote.Failure));
        Assert.Equal(CommitteeFailure.NoQuorum, Assert.Throws<CommitteeException>(() => thin.Propose(proposal.Change)).Failure);
        Assert.Equal(CommitteeFailure.InvalidChange, Assert.Throws<CommitteeException>(() => new CommitteeChangeBuilder(status.Cluster).Remove(9)).Failure);
        await admin.DisposeAsync();
        await Assert.ThrowsAsync<ObjectDisposedException>(() => admin.GetStatusAsync(Limit));
    }

    private static Votes Rotation(CommitteeStatus status)
    {
        using Ed25519Signer next = new(new byte[32]);
        CommitteeChangeBuilder change = new(status.Cluster);
        change.Rotate(3, next.PublicKey);
        return status.Propose(change.Build());
    }

    private CommitteeAdmin OperatorOf(int witness) => new(
        BftClientOptions.FromFiles(Cluster.ClusterFilePath, Cluster.KeyFileOf("alice")),
        Path.Combine(Path.GetDirectoryName(Cluster.DataDirectoryOf(witness))!, "witness.key"));
}
