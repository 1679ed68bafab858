using System.Text.Json;
using System.Text.Json.Serialization;
using Bft.Cli.Output;

namespace Bft.Bench.Commands;

/// <summary>A line of `bft plan --json`. Its numbers have four decimals, and one that is not finite is null.</summary>
internal abstract record PlanEvent(string Event) : JsonEvent(Event)
{
    internal override JsonSerializerContext Serializers => PlanJson.Default;
}

internal sealed record ValidationEvent(
    string Name, double Predicted, double Simulated, double Measured, double Error, double SimulationError, bool IsMet)
    : PlanEvent("validation");

internal sealed record StageEvent(
    string Name, double CapacityPerSecond, double Busy, double? QueuedBatches, bool IsSlowest)
    : PlanEvent("stage");

internal sealed record PathStepEvent(
    string To, string Name, double TransferMilliseconds, double DelayMilliseconds, double WorkMilliseconds)
    : PlanEvent("step");

internal sealed record PlannedQueueEvent(
    string By, double Seconds, double Messages, double Bytes)
    : PlanEvent("queue");

internal sealed record OtherPlanEvent(
    int Witnesses, string Link, double CapacityPerSecond, bool Fits, double? DeliveredMilliseconds)
    : PlanEvent("other");

internal sealed record PlanSummaryEvent(
    int Witnesses,
    int Publishers,
    int Receivers,
    int PayloadBytes,
    double RatePerSecond,
    string Link,
    double BandwidthBytesPerSecond,
    double DelayMilliseconds,
    double Cores,
    bool Shared,
    double CapacityPerSecond,
    double SimulatedCapacityPerSecond,
    string Slowest,
    bool Fits,
    double GrowthPerSecond,
    double? SecondsUntilPublishersWait,
    double BatchMessages,
    double SimulatedBatchMessages,
    double? CertifiedMilliseconds,
    double SimulatedCertifiedMillisecondsP50,
    double SimulatedCertifiedMillisecondsP99,
    double? DeliveredMilliseconds,
    double SimulatedDeliveredMillisecondsP50,
    double SimulatedDeliveredMillisecondsP99,
    double PublisherEgressBytesPerDay,
    double WitnessEgressBytesPerDay,
    double EgressBytesPerDay,
    double EgressBytesPerMonth,
    double DiskBytesPerDayPerWitness,
    double DiskBytesPerMonthPerWitness,
    double? KeptBytesPerWitness) : PlanEvent("plan");

internal sealed record ObjectStorageEvent(
    string For,
    double StoredBytes,
    double ReadBytesPerMonth,
    double PutsPerMonth,
    double ListsPerMonth,
    double GetsPerMonth,
    double HeadsPerMonth,
    double DeletesPerMonth,
    double? StorageCostPerMonth,
    double? EgressCostPerMonth,
    double? PutCostPerMonth,
    double? GetCostPerMonth,
    double? DeleteCostPerMonth,
    double? CostPerMonth) : PlanEvent("objectStorage");

internal sealed record TieringEvent(
    double LocalBytes,
    double SegmentBytes,
    double Objects,
    double BatchesPerSecond,
    double IndexMemoryBytes,
    double IndexBytesPerMonth,
    double DiskBytes,
    double OutageSeconds,
    double OutageDiskBytes,
    double ScrubBytesPerSecond) : PlanEvent("tiering");

internal sealed record ClustersEvent(
    double Needed, double NeededAtHalfLoad, string Limit, double CapacityPerSecond, string? ClientLimit)
    : PlanEvent("clusters");

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, Converters = [typeof(RoundingConverter)])]
[JsonSerializable(typeof(ClustersEvent))]
[JsonSerializable(typeof(ObjectStorageEvent))]
[JsonSerializable(typeof(OtherPlanEvent))]
[JsonSerializable(typeof(PathStepEvent))]
[JsonSerializable(typeof(PlanSummaryEvent))]
[JsonSerializable(typeof(PlannedQueueEvent))]
[JsonSerializable(typeof(StageEvent))]
[JsonSerializable(typeof(TieringEvent))]
[JsonSerializable(typeof(ValidationEvent))]
internal sealed partial class PlanJson : JsonSerializerContext;

internal sealed class RoundingConverter : JsonConverter<double>
{
    public override double Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        throw new NotSupportedException();

    public override void Write(Utf8JsonWriter writer, double value, JsonSerializerOptions options)
    {
        if (double.IsFinite(value))
        {
            writer.WriteNumberValue(Math.Round(value, 4));
        }
        else
        {
            writer.WriteNullValue();
        }
    }
}
