using System.Text.Json.Serialization;
using Bft.Cli.Output;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Bft.Cli.Messaging;

internal sealed record SentEvent(string Recipient, string Stream, ulong Sequence, int Position, bool Accepted)
    : JsonEvent("sent");

internal sealed record AnsweredEvent(string? Name, string? Id, bool Failed) : JsonEvent("answered");

/// <summary>The events acked, failed and dead.</summary>
internal sealed record JobOutcomeEvent(
    string Event,
    string Stream,
    ulong Sequence,
    int Position,
    [property: JsonIgnore(Condition = WhenWritingNull)] int? Deliveries,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Reason,
    [property: JsonIgnore(Condition = WhenWritingNull)] double? RetrySeconds) : JsonEvent(Event);

internal sealed record EncryptionKeyEvent(string Key) : JsonEvent("encryptionKey");
