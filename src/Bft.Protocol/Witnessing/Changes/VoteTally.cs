using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Protocol.Witnessing;

/// <summary>E2: the verified votes that a member holds. Its own enter only once they are durable.</summary>
internal sealed class VoteTally(Roster roster)
{
    // Each member's vote in its highest attempt.
    private readonly SortedDictionary<(VoteKind Kind, WitnessIndex Witness), Votes> _latest = []; // bound: two for each member

    /// <summary>The quorum of approvals from the highest attempt.</summary>
    public Votes? Quorum { get; private set; }

    /// <summary>The quorum of confirmations, once there is one.</summary>
    public Votes? Decision { get; private set; }

    /// <summary>Whether there is something that the peers have not been sent yet.</summary>
    public bool HasNews { get; set; }

    public bool IsEmpty => _latest.Count == 0;

    public IReadOnlyList<Votes> Known => [.. Merged(), .. Quorum is { } quorum ? [quorum] : Array.Empty<Votes>()];

    /// <summary>The highest attempt that f + 1 members have voted in or above.</summary>
    public uint CommonAttempt => Attempts.Common(_latest.Values, roster.Committee.Size);

    public int ConfirmationsOf(Votes proposal) => _latest.Values.Count(vote =>
        vote.Kind == VoteKind.Confirmation && vote.Attempt == proposal.Attempt && vote.Change.Digest == proposal.Change.Digest);

    public void Count(Votes votes)
    {
        foreach ((WitnessIndex witness, Signature signature) in votes.Signatures)
        {
            if (!(_latest.GetValueOrDefault((votes.Kind, witness))?.Attempt >= votes.Attempt))
            {
#if PLANTED
                if (Planted.Is("votes-pile-up") && _latest.TryGetValue((votes.Kind, witness), out Votes? replaced))
                {
                    _latest[((VoteKind)(3 + (replaced.Attempt % 200)), witness)] = replaced with { Kind = VoteKind.Approval };
                }
#endif
                _latest[(votes.Kind, witness)] = votes with { Signatures = [(witness, signature)] };
                HasNews = true;
            }
        }

        // A quorum that arrives whole counts even if one of its voters has shown this witness another vote.
        foreach (Votes quorum in Merged().Prepend(votes).Where(each => each.Signatures.Count >= roster.Committee.Size.Quorum))
        {
            if (quorum.Kind == VoteKind.Confirmation)
            {
                Decision ??= quorum;
            }
            else if (!(Quorum?.Attempt >= quorum.Attempt))
            {
                (Quorum, HasNews) = (quorum, true);
            }
        }
    }

    private IEnumerable<Votes> Merged() => _latest.Values
        .GroupBy(vote => (vote.Kind, vote.Attempt, vote.Change.Digest))
        .Select(same => same.First() with { Signatures = [.. same.Select(vote => vote.Signatures[0])] });
}
