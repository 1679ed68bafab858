using System.Text.Json.Serialization;
using Bft.Cli.Output;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Bft.Cli.Subscribing;

/// <summary>It names either a stream or an order.</summary>
internal sealed record SkippedEvent(
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Stream,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Order,
    ulong First,
    ulong Floor,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool Withheld) : JsonEvent("skipped");

internal sealed record EndEvent(long Messages, long Unreadable, long Bytes, string Sha256) : JsonEvent("end");
