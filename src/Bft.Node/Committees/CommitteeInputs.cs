using Bft.Protocol.Membership;
using Bft.Protocol.Roles;
using Bft.Protocol.Witnessing;

namespace Bft.Node;

/// <summary>E1: a later committee, whose chain was verified.</summary>
internal sealed class ChainInput(Committee committee) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.Changes.OnCommittee(committee, effects);
}

/// <summary>E3: verified votes from a member, and what it says about its own.</summary>
internal sealed class VotesInput(WitnessIndex peer, IReadOnlyList<VerifiedVotes> votes, VoterState? voter) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects)
    {
        if (voter is not null)
        {
            role.Changes.OnVoter(peer, voter, effects);
        }

        role.Changes.OnVotes(votes, effects);
    }
}

/// <summary>E4: a member asks whether this witness is ready for a change.</summary>
internal sealed class ReadinessQuestionInput(WitnessIndex peer, ReadinessQuestion question) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.Changes.OnReadinessQuestion(peer, question, effects);
}

/// <summary>E4: a peer's answer about its readiness, whose proof of possession was checked.</summary>
internal sealed class ReadinessAnswerInput(WitnessIndex peer, ReadinessAnswer answer, bool hasKey) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.Changes.OnReadinessAnswer(peer, answer, hasKey);
}

/// <summary>E5: a member asks for a page of the inventory. The page leaves once the closing of the epoch is durable.</summary>
internal sealed class InventoryRequestInput(InventoryRequest request, Action<CommitteeMessage> reply) : CoreInput
{
    private InventoryPage? _page;

    public override void Apply(WitnessRole role, WitnessEffects effects) => _page = role.Changes.PageFor(request);

    public override Action? Answer(BatchStore store) => _page is { } page ? () => reply(page) : null;
}

/// <summary>E6: a page of a peer's inventory.</summary>
internal sealed class InventoryPageInput(WitnessIndex peer, InventoryPage page) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.Changes.OnPage(peer, page, effects);
}

/// <summary>E8: a peer shows the statements that follow a batch.</summary>
internal sealed class StatementsInput(WitnessIndex peer, StatementsAnswer answer) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.Changes.OnStatements(peer, answer, effects);
}

/// <summary>E8: a peer says which batches it stores.</summary>
internal sealed class BatchAnswerInput(WitnessIndex peer, BatchAnswer answer) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.Changes.OnAnswer(peer, answer, effects);
}

/// <summary>Asks for a report, after the operator's command if there is one (E2). The report leaves once it is durable.</summary>
internal sealed class ReportInput(CommitteeMessage? command, Action<CommitteeReport> reply) : CoreInput
{
    private CommitteeReport? _report;

    public override void Apply(WitnessRole role, WitnessEffects effects)
    {
        string? refusal = command switch
        {
            ApprovalRequest approval => role.Changes.Approve(approval.Proposal, approval.Terms, effects),
            CancelRequest cancel => role.Changes.Cancel(cancel.Proposal, effects),
            _ => null,
        };
        _report = role.Report with { Refusal = refusal ?? "" };
    }

    public override Action Answer(BatchStore store) => () => reply(_report!);
}
