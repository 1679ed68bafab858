using System.Text.Json;
using System.Text.Json.Serialization;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Gateway;

/// <summary>The problem details of RFC 9457.</summary>
internal sealed record ProblemAnswer(
    string Type, string Title, int Status, string Detail,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] PublishedAnswer? Certified = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] int? Accepted = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] int? Entry = null);

internal sealed record PublishedAnswer(
    string Topic, string Stream, ulong Sequence, int Position,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? OrderPosition,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] byte[]? Receipt);

internal sealed record PublishedManyAnswer(string Topic, int Accepted, List<PlacedMessage> Messages);

internal sealed record PlacedMessage(
    string Stream, ulong Sequence, int Position, [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? OrderPosition);

/// <param name="Accepted">How many results have taken effect.</param>
/// <param name="Gone">The indexes of the others, whose deliveries were over.</param>
internal sealed record ResultsAnswer(int Accepted, List<int> Gone);

internal sealed record SentAnswer(
    string Stream, ulong Sequence, int Position, bool Accepted,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] byte[]? Receipt);

internal sealed record VerifiedAnswer(string Summary, string Topic, string Publisher, string? Name, int Witnesses, VerifiedMessage[] Messages);

[JsonConverter(typeof(Converter))]
internal sealed record VerifiedMessage(MessagePosition Position, Message Content)
{
    internal sealed class Converter : JsonConverter<VerifiedMessage>
    {
        public override VerifiedMessage Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            throw new NotSupportedException();

        public override void Write(Utf8JsonWriter writer, VerifiedMessage value, JsonSerializerOptions options)
        {
            writer.WriteStartObject();
            MessageJson.WritePosition(writer, value.Position);
            MessageJson.Write(writer, value.Content);
            writer.WriteEndObject();
        }
    }
}

/// <summary>The fields before a mail's own.</summary>
internal sealed record MailLinks(string Ack);

/// <summary>The fields before a job's own.</summary>
internal sealed record JobLinks(string Ack, string Nak, string Job);

/// <summary>The next page begins after the id <paramref name="Next"/>.</summary>
internal sealed record ClientsAnswer(ClientRow[] Clients, string? Next);

internal sealed record PlainEvent(string Event);

internal sealed record GapEvent(
    string Event, string Stream, ulong First, ulong Floor,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Detail);

internal sealed record LargeEvent(string Event, string Publisher, string? Name, string Stream, ulong Sequence, int Position, string Detail);

/// <summary>The content follows, unless there is an error.</summary>
internal sealed record MessageEvent(
    string Event, string Publisher, string? Name, string Stream, ulong Sequence, int Position,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? OrderPosition,
    bool Redelivery, bool PossibleRepeat,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Error);

/// <summary>The JSON that clients get. Fields stand in the order of their declaration, and openapi.json describes them.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(ProblemAnswer))]
[JsonSerializable(typeof(PublishedAnswer))]
[JsonSerializable(typeof(PublishedManyAnswer))]
[JsonSerializable(typeof(ResultsAnswer))]
[JsonSerializable(typeof(SentAnswer))]
[JsonSerializable(typeof(VerifiedAnswer))]
[JsonSerializable(typeof(MailLinks))]
[JsonSerializable(typeof(JobLinks))]
[JsonSerializable(typeof(ClientsAnswer))]
[JsonSerializable(typeof(PlainEvent))]
[JsonSerializable(typeof(GapEvent))]
[JsonSerializable(typeof(LargeEvent))]
[JsonSerializable(typeof(MessageEvent))]
internal sealed partial class AnswerJson : JsonSerializerContext;
