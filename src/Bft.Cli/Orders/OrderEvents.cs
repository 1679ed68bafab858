using Bft.Cli.Monitoring;
using Bft.Cli.Output;

namespace Bft.Cli.Orders;

internal sealed record OrderEvent(
    string Topic,
    string Order,
    string Leader,
    long Term,
    int Quorum,
    long Cuts,
    long OrderedBatches,
    long? WaitingBatches,
    bool Stalled,
    string? Reason,
    IEnumerable<OrdererJson> Orderers,
    IEnumerable<AbsentOrdererJson> AbsentOrderers,
    IEnumerable<string> NextOrderers,
    IEnumerable<string> Successors,
    IEnumerable<string> FormerOrderers,
    IEnumerable<ShareJson> Shares) : JsonEvent("order");

internal sealed record OrdererJson(string? Name, string Key, long Cuts, string? LastRecord, bool Approved);

internal sealed record AbsentOrdererJson(string Name, string Reason);

internal sealed record OrderersApprovedEvent(string Topic, IEnumerable<string> NextOrderers) : JsonEvent("approved");
