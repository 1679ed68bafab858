using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Protocol.Witnessing;

/// <summary>One member's part in the vote on the next change of committee. Rules E2 and E3.</summary>
internal sealed class Ballot(Roster roster)
{
    private const int GossipTicks = 50;

    // Each member's vote in its highest attempt. This witness's own enter only once they are durable.
    private readonly SortedDictionary<(VoteKind Kind, WitnessIndex Witness), Votes> _latest = []; // bound: two for each member
    private Votes? _approved;
    private Votes? _confirmed;
    private Votes? _quorum; // the quorum of approvals from the highest attempt
    private bool _hasNews;
    private long _ticks;

    /// <summary>The quorum of confirmations, once there is one.</summary>
    public Votes? Decision { get; private set; }

    /// <summary>The votes that may be shown.</summary>
    public IReadOnlyList<Votes> Known => [.. Merged(), .. _quorum is { } quorum ? [quorum] : Array.Empty<Votes>()];

    private CommitteeSize Size => roster.Committee.Size;

    private uint OwnAttempt => Math.Max(_approved?.Attempt ?? 0, _confirmed?.Attempt ?? 0);

    /// <summary>The highest attempt that f + 1 members have voted in or above.</summary>
    private uint CommonAttempt => Attempts.Common(_latest.Values, Size);

    public IEnumerable<WitnessRecord> Remembered() => new[] { _quorum, _approved, _confirmed }.OfType<Votes>().Select(votes => new VotesRecord(votes));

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

        Count(votes);
    }

    /// <summary>E2, E3: signs an approval, or returns a sentence that says why not. Repeating the last one changes nothing.</summary>
    public string? Approve(Votes proposal, CommitGroup open, WitnessEffects effects)
    {
        Digest change = proposal.Change.Digest;
        if (_approved?.Change.Digest == change && _approved.Attempt == proposal.Attempt)
        {
            return null;
        }

        bool isUsed = proposal.Attempt <= OwnAttempt;
        bool isBound = _confirmed is { } confirmed && confirmed.Change.Digest != change
            && !(_quorum?.Change.Digest == change && _quorum.Attempt > confirmed.Attempt);
#if PLANTED
        isUsed &= !Planted.Is("vote-twice");
        isBound &= !Planted.Is("vote-unbound");
#endif
        string? why = isBound ? "This witness has confirmed another change, which may still take effect. Propose that change again."
            : isUsed ? $"This witness has already voted in attempt {OwnAttempt}. Propose the change again, in a higher attempt."
            : proposal.Attempt > Attempts.HighestAllowed(CommonAttempt) ? $"The proposal's attempt, {proposal.Attempt}, is far above that of the other members."
            : null;
        if (why is null)
        {
            Sign(proposal with { Kind = VoteKind.Approval }, open, effects);
        }

        return why;
    }

    /// <summary>Counts verified votes of the present committee, or this witness's own once they are durable.</summary>
    public void OnVotes(Votes votes, CommitGroup open, WitnessEffects effects)
    {
        Count(votes);
        if (_quorum is { } quorum && quorum.Attempt >= OwnAttempt && quorum.Attempt != _confirmed?.Attempt && quorum.Attempt >= CommonAttempt)
        {
            // A restart must be able to show why it confirmed, or a withheld approval could block every later attempt.
            effects.Records.Add(new VotesRecord(quorum));
            Sign(quorum with { Kind = VoteKind.Confirmation }, open, effects);
        }
    }

    public void OnTick(WitnessEffects effects)
    {
        if (_latest.Count > 0 && (_hasNews || ++_ticks % GossipTicks == 0))
        {
            _hasNews = false;
            effects.CommitteeMessages.Add((null, new VotesMessage(Known)));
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

    private void Count(Votes votes)
    {
        foreach ((WitnessIndex witness, Signature signature) in votes.Signatures)
        {
            if (!(_latest.GetValueOrDefault((votes.Kind, witness))?.Attempt >= votes.Attempt))
            {
                _latest[(votes.Kind, witness)] = votes with { Signatures = [(witness, signature)] };
                _hasNews = true;
            }
        }

        // A quorum that arrives whole counts even if one of its voters has shown this witness another vote.
        foreach (Votes quorum in Merged().Prepend(votes).Where(each => each.Signatures.Count >= Size.Quorum))
        {
            if (quorum.Kind == VoteKind.Confirmation)
            {
                Decision ??= quorum;
            }
            else if (!(_quorum?.Attempt >= quorum.Attempt))
            {
                (_quorum, _hasNews) = (quorum, true);
            }
        }
    }

    private IEnumerable<Votes> Merged() => _latest.Values
        .GroupBy(vote => (vote.Kind, vote.Attempt, vote.Change.Digest))
        .Select(same => same.First() with { Signatures = [.. same.Select(vote => vote.Signatures[0])] });
}
