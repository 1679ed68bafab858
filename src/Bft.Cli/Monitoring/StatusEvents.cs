using System.Text.Json.Serialization;
using Bft.Cli.Output;
using Bft.Wire.Frames;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Bft.Cli.Monitoring;

/// <summary>A witness in `bft status`. It has either a problem or a report.</summary>
internal sealed record WitnessStatusEvent(
    int Witness,
    string Address,
    bool Reachable,
    double RoundTripMs,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Problem,
    [property: JsonIgnore] WitnessReportJson? Report) : JsonEvent("witness")
{
    internal override JsonPart?[] Parts => [this, Report];
}

internal sealed record WitnessReportJson(
    string State,
    string? Release,
    long Epoch,
    string Text,
    bool ReloadFailed,
    string Run,
    ulong Mark,
    long StartedUnixMs,
    long JournalBytes,
    long Evidence,
    long StreamCount,
    long Damaged,
    long Repaired,
    long Signatures,
    long Verifications,
    long Flushes,
    long PauseMicroseconds,
    long AllocatedBytes,
    long BehindBatches,
    long QueueLength,
    bool DiskFull,
    long RoomBytes,
    IEnumerable<PeerJson> Peers,
    IEnumerable<StreamTipJson> Streams) : JsonPart;

internal sealed record PeerJson(int Witness, bool Connected, ulong LastHeardMs);

internal sealed record StreamTipJson(
    string Stream,
    string Topic,
    string Publisher,
    [property: JsonIgnore(Condition = WhenWritingNull)] ulong? Tip,
    ulong Floor);

internal sealed record ClusterStatusEvent(
    string Cluster,
    string Name,
    int Witnesses,
    int Answering,
    int Serving,
    int Quorum,
    long Epoch,
    IEnumerable<TopicSizeJson> LargestTopics,
    IEnumerable<ShareJson> Shares,
    IEnumerable<StalledOrderJson> StalledOrders) : JsonEvent("cluster");

internal sealed record ShareJson(string Kind, string? Owner, string? Sender, string? Topic, long UsedBytes, long LimitBytes)
{
    public static ShareJson Of(ShareUse use) =>
        new(use.Kind, use.Owner is "" ? null : use.Owner, use.Sender is "" ? null : use.Sender, use.Topic?.Name, use.UsedBytes, use.LimitBytes);
}

internal sealed record StalledOrderJson(string Topic, long Seconds);

internal sealed record TopicSizeJson(string Topic, long Bytes);
