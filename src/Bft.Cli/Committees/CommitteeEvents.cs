using System.Text.Json.Serialization;
using Bft.Cli.Output;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Bft.Cli.Committees;

internal sealed record ProposalEvent(
    string Change,
    long Epoch,
    long Attempt,
    int Quorum,
    DateTimeOffset Expires,
    string? File,
    IEnumerable<ProposedWitnessJson> Witnesses) : JsonEvent("proposal");

internal sealed record ProposedWitnessJson(int Witness, string Change, string Key, string Address, string Pin);

internal sealed record FollowersEvent(string Yaml) : JsonEvent("followers");

internal sealed record ChangeApprovedEvent(
    string Change,
    int Witness,
    int Approvals,
    int Quorum,
    [property: JsonIgnore(Condition = WhenWritingNull)] DateTimeOffset? Expires) : JsonEvent("approved");

internal sealed record InEffectEvent(string Change, long Epoch) : JsonEvent("inEffect");

internal sealed record CancelledEvent(
    string Change, long Attempt, int Witness, string Fate, int Refusals, int Quorum, bool KeepNewWitnesses)
    : JsonEvent("cancelled");

internal sealed record ChainEvent(long Epoch, string? File) : JsonEvent("chain");

internal sealed record RestoreEvent(long Epoch, IEnumerable<int> Witnesses, int Quorum, bool Declared, string? Chain)
    : JsonEvent("restore");

internal sealed record CommitteeEvent(long Epoch, int Witnesses, int Quorum, int TakenOver, bool Settled)
    : JsonEvent("committee");

internal sealed record VotesEvent(string Change, long Attempt, string Kind, IEnumerable<int> Witnesses, string Fate)
    : JsonEvent("votes");

/// <summary>A witness in `bft committee status`. It has either a report or a problem.</summary>
internal sealed record CommitteeWitnessEvent(
    int Witness,
    string Role,
    string Address,
    string Key,
    bool Reachable,
    string Progress,
    [property: JsonIgnore] JsonPart Answer,
    [property: JsonIgnore] OpenApprovalJson? Approval,
    [property: JsonIgnore] LeaverJson? Leaver) : JsonEvent("witness")
{
    internal override JsonPart?[] Parts => [this, Answer, Approval, Leaver];
}

internal sealed record TakeOverJson(long Epoch, long TakenOverEpoch, long PendingStreams, long StoredBatches) : JsonPart;

internal sealed record NoReportJson(string? Problem) : JsonPart;

internal sealed record OpenApprovalJson(DateTimeOffset ApprovalExpires, bool Urgent, IEnumerable<int> WaitsFor) : JsonPart;

internal sealed record LeaverJson(bool MaySwitchOff) : JsonPart;
