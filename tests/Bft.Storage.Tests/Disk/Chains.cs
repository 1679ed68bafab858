using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Tests.Support;

namespace Bft.Storage.Tests;

/// <summary>Certified chains of committees, which are the same in every process.</summary>
internal static class Chains
{
    /// <summary>Returns the committee after some changes, each of which moves the witnesses to other ports.</summary>
    public static Committee At(int epoch)
    {
        using TestCluster cluster = new();
        Committee committee = cluster.Committee;
        for (int change = 1; change <= epoch; change++)
        {
            IEnumerable<CommitteeMember> members = Enumerable.Range(0, 4).Select(index => new CommitteeMember(
                new(index), cluster.Committee.Keys[index], $"https://127.0.0.1:{(1000 * change) + index}", Sha256.Hash([(byte)index])));
            Votes votes = Votes.Propose(CommitteeChange.Create(committee, members), attempt: 1) with { Kind = VoteKind.Confirmation };
            votes = votes with
            {
                Signatures = [.. cluster.Quorum.SelectMany(index => votes.SignedBy(new(index), cluster.SignerOf(new(index))).Signatures)],
            };
            Assert.True(committee.TryFollow([.. committee.Chain.Span, .. votes.Encode()], Ed25519.Instance, out Committee? next, out _));
            committee = next;
        }

        return committee;
    }
}
