using System.Text.Json;
using System.Text.Json.Serialization;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>The form in which retained messages are saved.</summary>
internal sealed record RetainedSnapshot(SavedMessage[] Retained, SavedMessage[]? Others = null, SavedLink[]? Links = null);

internal sealed record SavedMessage(
    string Publisher, string Subject, string ContentType, IReadOnlyList<MessageHeader> Headers, ReadOnlyMemory<byte> Payload,
    Incarnation Incarnation = default, ulong Sequence = 0, int Index = 0, long? TimeMs = null, bool IsRepeat = false);

internal sealed record SavedLink(string Publisher, Incarnation Incarnation, Incarnation Target, ulong Sequence);

[JsonSourceGenerationOptions(
    JsonSerializerDefaults.Web, RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true,
    GenerationMode = JsonSourceGenerationMode.Metadata)]
[JsonSerializable(typeof(RetainedSnapshot))]
internal sealed partial class RetainedJson : JsonSerializerContext;
