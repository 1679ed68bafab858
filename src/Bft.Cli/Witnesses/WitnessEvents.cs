using Bft.Cli.Output;

namespace Bft.Cli.Witnesses;

internal sealed record NewWitnessEvent(string Address, string Key, string Pin, string File) : JsonEvent("witness");

internal sealed record NextKeyEvent(string Key, string File) : JsonEvent("nextKey");

internal sealed record CheckedEvent(
    bool Ok,
    int Witness,
    long Epoch,
    long Topics,
    long Batches,
    IEnumerable<DamagedFileJson> Files,
    IEnumerable<UnreadableTopicJson> Unreadable) : JsonEvent("checked");

internal sealed record DamagedFileJson(string File, string Problem);

internal sealed record UnreadableTopicJson(string Topic, long Records);
