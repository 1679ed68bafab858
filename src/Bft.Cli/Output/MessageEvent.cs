using System.Text.Json;
using System.Text.Json.Serialization;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Bft.Cli.Output;

/// <summary>The events message, job and reply.</summary>
internal sealed record MessageEvent(
    string Event,
    string Publisher,
    string? Name,
    string Stream,
    ulong Sequence,
    int Position,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? OrderPosition,
    bool Redelivery,
    [property: JsonIgnore(Condition = WhenWritingNull)] bool? PossibleRepeat,
    [property: JsonIgnore(Condition = WhenWritingNull)] int? Deliveries,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Error,
    [property: JsonIgnore] ContentJson? Content) : JsonEvent(Event)
{
    internal override JsonPart?[] Parts => [this, Content];
}

/// <summary>A message's subject, key, headers and payload.</summary>
/// <remarks>The gateway gives its clients the same fields, so <see cref="MessageJson"/> writes them for both.</remarks>
[JsonConverter(typeof(Converter))]
internal sealed record ContentJson : JsonPart
{
    private readonly Message _certified;
    private readonly ReceivedMessage? _decoded;

    public ContentJson(in Message certified) => _certified = certified;

    public ContentJson(ReceivedMessage decoded) => _decoded = decoded;

    public void WriteTo(Utf8JsonWriter writer)
    {
        writer.WriteStartObject();
        if (_decoded is null)
        {
            MessageJson.Write(writer, _certified);
        }
        else
        {
            MessageJson.Write(writer, _decoded);
        }

        writer.WriteEndObject();
    }

    internal sealed class Converter : JsonConverter<ContentJson>
    {
        public override ContentJson Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            throw new NotSupportedException();

        public override void Write(Utf8JsonWriter writer, ContentJson value, JsonSerializerOptions options) => value.WriteTo(writer);
    }
}
