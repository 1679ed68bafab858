using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Tests.Support;

namespace Bft.Fuzz.Samples;

/// <summary>Two changes of the committee of <see cref="World"/>. Any vote that verifies and is not from here was forged.</summary>
internal static class Changes
{
    private static readonly HashSet<(Digest Change, VoteKind Kind, uint Attempt, WitnessIndex Witness)> Signed = [];

    /// <summary>Proposes that witness 4 replaces witness 3.</summary>
    public static Votes Proposal { get; }

    public static Votes Approvals { get; }

    /// <summary>Two confirmations, which are one too few.</summary>
    public static Votes TooFewConfirmations { get; }

    public static Votes Possession { get; }

    /// <summary>The committee after that change, and after a second one that adds witness 5.</summary>
    public static Committee Last { get; }

    static Changes()
    {
        Proposal = Propose(World.Committee, 0, 1, 2, 4);
        Approvals = Sign(Proposal, VoteKind.Approval, 0, 1, 2);
        TooFewConfirmations = Sign(Proposal, VoteKind.Confirmation, 0, 1);
        Possession = Sign(Proposal, VoteKind.Possession, 4);
        Committee second = World.Committee.After(Sign(Proposal, VoteKind.Confirmation, 0, 1, 2));
        Last = second.After(Sign(Propose(second, 0, 1, 2, 4, 5), VoteKind.Confirmation, 0, 1, 4));
    }

    public static void RequireSigned(Votes votes) => OracleException.Require(
        votes.Signatures.All(vote => Signed.Contains((votes.Change.Digest, votes.Kind, votes.Attempt, vote.Witness))),
        "A vote verifies that nobody gave.");

    public static void RequireCertified(Committee committee) => OracleException.Require(
        Last.Chain.Span.StartsWith(committee.Chain.Span), "A chain leads to a committee that no quorum confirmed.");

    private static Votes Propose(Committee present, params int[] members) => Votes.Propose(
        CommitteeChange.Create(present, members.Select(index =>
        {
            using Ed25519Signer signer = TestCluster.SignerOf('w', index);
            return new CommitteeMember(new WitnessIndex(index), signer.PublicKey, $"https://127.0.0.1:{7000 + index}", Sha256.Hash([(byte)index]));
        })),
        attempt: 1);

    private static Votes Sign(Votes proposal, VoteKind kind, params int[] voters)
    {
        Votes votes = proposal with { Kind = kind };
        foreach (int voter in voters)
        {
            using Ed25519Signer signer = TestCluster.SignerOf('w', voter);
            votes = votes with { Signatures = [.. votes.Signatures, .. votes.SignedBy(new WitnessIndex(voter), signer).Signatures] };
            Signed.Add((votes.Change.Digest, kind, votes.Attempt, new WitnessIndex(voter)));
        }

        return votes;
    }
}
