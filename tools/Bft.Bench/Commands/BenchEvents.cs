using System.Text.Json;
using System.Text.Json.Serialization;
using Bft.Cli.Output;

namespace Bft.Bench.Commands;

/// <summary>A line of --json whose numbers are written as they are given.</summary>
internal abstract record BenchEvent(string Event) : JsonEvent(Event)
{
    internal override JsonSerializerContext Serializers => BenchJson.Default;
}

internal sealed record MachineEvent(
    string Processor, int Cores, long MemoryMebibytes, string Runtime, string Commit, string Date, string Hashing, bool Native)
    : BenchEvent("machine");

internal sealed record NoteEvent(string Message) : BenchEvent("note");

internal sealed record CaseEvent(string Workload, string Case) : BenchEvent("bench")
{
    /// <summary>Each workload names its own figures.</summary>
    [JsonExtensionData]
    public Dictionary<string, object> Figures { get; set; } = [];
}

internal sealed record ComparisonEvent(
    string Workload, string Case, string Figure, double Published, double Measured, double Ratio, bool IsLoss)
    : BenchEvent("comparison");

internal sealed record CostsEvent() : BenchEvent("costs")
{
    /// <summary>The fields of a file of costs.</summary>
    [JsonExtensionData]
    public Dictionary<string, JsonElement> Costs { get; set; } = [];
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(CaseEvent))]
[JsonSerializable(typeof(ComparisonEvent))]
[JsonSerializable(typeof(CostsEvent))]
[JsonSerializable(typeof(MachineEvent))]
[JsonSerializable(typeof(NoteEvent))]
internal sealed partial class BenchJson : JsonSerializerContext;
