using System.Text.Json.Serialization;
using Bft.Cli.Output;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Bft.Cli.Publishing;

internal sealed record CertifiedEvent(
    string Stream,
    ulong Sequence,
    int Messages,
    int Witnesses,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? OrderPosition) : JsonEvent("certified");

internal sealed record PublishedEvent(
    long Messages,
    long Bytes,
    long Batches,
    double Seconds,
    string Topic,
    string? Stream,
    string Publisher,
    [property: JsonIgnore(Condition = WhenWritingNull)] ulong? LastSequence,
    [property: JsonIgnore(Condition = WhenWritingNull)] int? WitnessesMin,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Receipt) : JsonEvent("published");

internal sealed record PublishedLargeEvent(long Messages, long Bytes, double Seconds, string Topic, string Stream, ulong LastSequence)
    : JsonEvent("published");

internal sealed record UnfinishedEvent(string Topic, string? Subject, int Bytes, string Preview, bool Discarded)
    : JsonEvent("unfinished");
