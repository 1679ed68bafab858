using Bft.Crypto;

namespace Bft.Protocol.Ordering;

/// <summary>O9: the charters of one order, each proven by the last cut of the one before. It never changes.</summary>
internal sealed record CharterChain(OrderGenesis Genesis, ISignatureScheme Scheme)
{
    /// <summary>Every record carries the whole chain.</summary>
    public const int ReplacementsMax = 64;

    public IReadOnlyList<VotedCut> Replacements { get; private init; } = [];

    /// <summary>The number of the present charter, from 0.</summary>
    public int Number => Replacements.Count;

    public Charter Charter => CharterAt(Number);

    public Charter CharterAt(int number) => number == 0 ? Genesis.Charter : Replacements[number - 1].Cut.Replacement!.Charter;

    /// <summary>Returns the chain with a final cut, which changes it only if that cut ends the present charter.</summary>
    public CharterChain With(VotedCut final) =>
        final.Cut.Replacement is not null && final.Votes.Vote.Charter == Number ? this with { Replacements = [.. Replacements, final] } : this;

    public bool Contains(VotedCut replacement) =>
        Replacements.ElementAtOrDefault(replacement.Votes.Vote.Charter)?.Cut.Digest == replacement.Cut.Digest;

    public bool AreSigned(OrderVotes votes)
    {
        if (votes.Vote.Charter > Number)
        {
            return false;
        }

        IReadOnlyList<PublicKey> keys = CharterAt(votes.Vote.Charter).Orderers;
        byte[] statement = votes.Vote.Statement(Genesis.Id);
        return votes.Signatures.All(one => one.Orderer < keys.Count && Scheme.Verify(keys[one.Orderer], statement, one.Signature));
    }

    public bool IsQuorum(OrderVotes votes) =>
        votes.Vote.Charter <= Number && votes.Signatures.Count >= CharterAt(votes.Vote.Charter).Quorum && AreSigned(votes);

    /// <summary>O5: a quorum makes a cut final only at the heights of its own charter.</summary>
    public bool IsFinal(VotedCut voted)
    {
        int number = voted.Votes.Vote.Charter;
        long height = voted.Cut.Height;
        bool isAfterStart = number == 0 || height > Replacements.ElementAtOrDefault(number - 1)?.Cut.Height;
        bool isBeforeEnd = number >= Number || height <= Replacements[number].Cut.Height;
        return isAfterStart && isBeforeEnd && IsQuorum(voted.Votes);
    }

    /// <summary>Returns the vote with which the present orderers approve a charter, or null if it cannot follow theirs.</summary>
    public OrderVote? ApprovalOf(Charter? next) =>
        next?.Serial > Charter.Serial && !next.Orderers.SequenceEqual(Charter.Orderers) && Number < ReplacementsMax
            ? new OrderVote(OrderVoteKind.Approve, Number, 0, 0, next.Digest)
            : null;

    /// <summary>The signer must be a present orderer.</summary>
    public OrderVotes Sign(OrderVote vote, ISigner signer) =>
        new(vote, [new OrdererSignature(Charter.IndexOf(signer.PublicKey), signer.Sign(vote.Statement(Genesis.Id)))]);
}
