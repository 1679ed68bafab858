namespace Bft.Protocol.Ordering;

/// <summary>Each orderer's latest vote of one kind, in one charter.</summary>
internal sealed class LatestVotes
{
    private readonly OrderVotes?[] _votes = new OrderVotes?[Charter.OrderersMax];

    public int CountFor(OrderVote vote) => _votes.Count(one => one?.Vote == vote);

    /// <summary>Returns false if the vote is not that of its sender alone, or its signature is invalid.</summary>
    /// <param name="votes">A vote of the chain's present charter.</param>
    /// <param name="sender">The index of the orderer that has published it.</param>
    /// <param name="chain">Verifies it.</param>
    /// <param name="quorum">The signatures for the same vote, if this one completes or extends a quorum.</param>
    public bool TryAdd(OrderVotes votes, int sender, CharterChain chain, out OrderVotes? quorum)
    {
        quorum = null;
        if (votes.Signatures is not [var only] || only.Orderer != sender)
        {
            return false;
        }

        OrderVote vote = votes.Vote;
        if (_votes[sender]?.Vote is { } known && (known.Height, known.Term).CompareTo((vote.Height, vote.Term)) >= 0)
        {
            return true;
        }

        if (!chain.AreSigned(votes))
        {
            return false;
        }

        _votes[sender] = votes;
        if (CountFor(vote) >= chain.Charter.Quorum)
        {
            quorum = votes.With(_votes.Where(one => one?.Vote == vote).Select(one => one!.Signatures[0]));
        }

        return true;
    }
}
