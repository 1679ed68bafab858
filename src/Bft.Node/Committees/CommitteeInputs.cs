using Bft.Protocol.Membership;
using Bft.Protocol.Roles;
using Bft.Protocol.Witnessing;
using Bft.Storage;

namespace Bft.Node;

/// <summary>E1: a later committee, whose chain was verified.</summary>
internal sealed class ChainInput(Committee committee) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.OnCommittee(committee, effects);
}

/// <summary>E3: verified votes from a member.</summary>
internal sealed class VotesInput(IReadOnlyList<VerifiedVotes> votes) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.OnVotes(votes, effects);
}

/// <summary>E5: a member asks for a page of the inventory. The page leaves once the closing of the epoch is durable.</summary>
internal sealed class InventoryRequestInput(InventoryRequest request, Action<CommitteeMessage> reply) : CoreInput
{
    private InventoryPage? _page;

    public override void Apply(WitnessRole role, WitnessEffects effects) => _page = role.PageFor(request);

    public override Action? Answer(BatchStore store) => _page is { } page ? () => reply(page) : null;
}

/// <summary>E6: a page of a peer's inventory.</summary>
internal sealed class InventoryPageInput(WitnessIndex peer, InventoryPage page) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.OnPage(peer, page, effects);
}

/// <summary>E8: a peer says which batches it stores.</summary>
internal sealed class BatchAnswerInput(WitnessIndex peer, BatchAnswer answer) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.OnAnswer(peer, answer, effects);
}

/// <summary>Asks for a report, after approving a proposal if there is one (E2). The report leaves once it is durable.</summary>
internal sealed class ReportInput(Votes? approved, Action<CommitteeReport> reply) : CoreInput
{
    private CommitteeReport? _report;

    public override void Apply(WitnessRole role, WitnessEffects effects)
    {
        string? refusal = approved is null ? null : role.Approve(approved, effects);
        _report = role.Report with { Refusal = refusal ?? "" };
    }

    public override Action Answer(BatchStore store) => () => reply(_report!);
}
