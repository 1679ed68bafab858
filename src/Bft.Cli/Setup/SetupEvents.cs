using Bft.Cli.Output;

namespace Bft.Cli.Setup;

internal sealed record NewClusterEvent(
    string Cluster, string File, int Witnesses, int Quorum, IEnumerable<string> Clients, IEnumerable<string> Organisations)
    : JsonEvent("cluster");

internal sealed record CheckEvent(
    bool Ok,
    string Cluster,
    string Name,
    string File,
    int Witnesses,
    int Quorum,
    long Epoch,
    IEnumerable<string> Clients,
    IEnumerable<string> Topics,
    IEnumerable<string> Organisations,
    IEnumerable<string> Warnings,
    IEnumerable<string> Notes,
    IEnumerable<WitnessEntryJson> Entries) : JsonEvent("check");

internal sealed record WitnessEntryJson(
    int Witness, string Key, string Address, string Pin, string? NextPin, string? Unix, string? Operator);

internal sealed record IdentityEvent(string Name, string Key, string File, string? Proof) : JsonEvent("identity");

internal sealed record ContextEvent(string Name, bool Current, string Cluster, string? Identity, string? Data)
    : JsonEvent("context");
