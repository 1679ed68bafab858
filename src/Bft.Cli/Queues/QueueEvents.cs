using System.Text.Json.Serialization;
using Bft.Cli.Output;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Bft.Cli.Queues;

internal sealed record GatewayEvent(string Gateway, string State, DateTime Time, int Queues, long Omitted) : JsonEvent("gateway");

internal sealed record QueueEvent(
    string Gateway, string State, string Vhost, string Name, bool Durable, long Ready, long Unacked, long Consumers)
    : JsonEvent("queue");

/// <summary>The events purged and removed.</summary>
internal sealed record QueueEmptiedEvent(string Event, string Vhost, string Name, long Messages) : JsonEvent(Event);

/// <summary>The events refused, left-out, policy and no-effect, each about one entry of an import.</summary>
internal sealed record DefinitionEvent(
    string Event,
    string Kind,
    string? Vhost,
    string Name,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Reason = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Argument = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Value = null) : JsonEvent(Event)
{
    public static DefinitionEvent Of(string kind, Definition entry) => new(kind, entry.Kind, entry.Vhost, entry.Name);
}

internal sealed record ImportedEvent(int Exchanges, int Queues, int Bindings, int LeftOut, bool DryRun) : JsonEvent("imported");
