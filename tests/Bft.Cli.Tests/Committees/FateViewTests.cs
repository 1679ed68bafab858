using Bft.Cli.Committees;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Tests.Support;

namespace Bft.Cli.Tests.Committees;

public sealed class FateViewTests : IDisposable
{
    private readonly TestCluster _cluster = new();

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData("refuses", false)]
    [InlineData("is bound", true)]
    [InlineData("is silent", true)]
    public void The_new_witnesses_of_a_dead_proposal_must_be_kept_while_a_member_may_be_bound_to_it(string first, bool mustKeep)
    {
        Committee committee = _cluster.Committee;
        Votes proposal = Votes.Propose(CommitteeChange.Create(committee, Enumerable.Range(0, 5).Select(MemberOf)), 1);
        Dictionary<WitnessIndex, CommitteeReport> reports = committee.Members.Skip(first is "is silent" ? 1 : 0).ToDictionary(
            member => member,
            member => new CommitteeReport(default, default, default, default, 0, [])
            {
                Voter = new VoterState { EndedAttempt = 1, BoundTo = member.Value == 0 && first is "is bound" ? proposal.Change.Digest : default(Digest?) },
            });

        FateView view = new(new CommitteeSurvey(committee, reports, Ed25519.Instance), proposal);

        Assert.Equal(ProposalFate.Dead, view.Fate);
        Assert.Equal(mustKeep, view.Verdict.Contains("witness 0 may have confirmed it", StringComparison.Ordinal));
        Assert.Equal(mustKeep, view.Verdict.Contains("Keep its new witnesses", StringComparison.Ordinal));
    }

    private static CommitteeMember MemberOf(int index)
    {
        using Ed25519Signer signer = TestCluster.SignerOf('w', index);
        return new CommitteeMember(new WitnessIndex(index), signer.PublicKey, $"https://w{index}:7400", default);
    }
}
