using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Roles;

// The inputs that end a vote or delay it: expiry, cancellation and readiness. Rules E2 to E4.
public sealed partial class WitnessRole
{
    /// <summary>
    /// E4: returns the key of the follower that is listed under an index, if any. A host that sets it must pass on the questions
    /// and answers about readiness. Without it, the witness confirms without checking readiness.
    /// </summary>
    public Func<WitnessIndex, PublicKey?>? FollowerKeys
    {
        get => _roster.FollowerKeys;
        init => _roster.FollowerKeys = value;
    }

    /// <summary>E2: the operator approves a proposal on these terms. Returns a sentence that says why that is refused, or null.</summary>
    public string? Approve(Votes proposal, ApprovalTerms? terms, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(proposal);
        ArgumentNullException.ThrowIfNull(effects);
        return _succession.Approve(proposal, terms, _open, effects);
    }

    /// <summary>E2: the operator ends a proposal's attempt, and all lower ones. Returns a sentence that says why that is refused, or null.</summary>
    public string? Cancel(Votes proposal, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(proposal);
        ArgumentNullException.ThrowIfNull(effects);
        return _succession.WhyNoVote(proposal) ?? _succession.Ballot.Cancel(proposal, effects);
    }

    /// <summary>E2: what a member says about its own vote. Pass it on before the votes that came with it.</summary>
    public void OnVoter(WitnessIndex peer, VoterState voter, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(voter);
        ArgumentNullException.ThrowIfNull(effects);
        _succession.Ballot.OnVoter(peer, voter, effects);
    }

    /// <summary>E4: a member asks whether this witness is ready for a change.</summary>
    public void OnReadinessQuestion(WitnessIndex peer, ReadinessQuestion question, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(question);
        ArgumentNullException.ThrowIfNull(effects);
        if (question.Proposal.Change.WhyNotAfter(Committee) is null)
        {
            effects.CommitteeMessages.Add((peer, new ReadinessAnswer(PossessionFor(question.Proposal), question.AskedAtMs, _streams.StoredBatches)));
        }
    }

    /// <summary>E4: a peer's answer about its readiness.</summary>
    /// <param name="peer">The sender.</param>
    /// <param name="answer">The answer.</param>
    /// <param name="hasKey">What <see cref="Votes.ProvesPossession"/> says of the proof in it.</param>
    public void OnReadinessAnswer(WitnessIndex peer, ReadinessAnswer answer, bool hasKey)
    {
        ArgumentNullException.ThrowIfNull(answer);
        _succession.Ballot.OnReadiness(peer, answer, hasKey);
    }

    internal Votes PossessionFor(Votes proposal) => proposal.WithPossession(_roster.Self, _roster.SignerOf);
}
