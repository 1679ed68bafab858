using System.Text.Json.Serialization;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Cli.Cursors;

/// <summary>The events cursor, reset, gapsAccepted and deleted.</summary>
internal sealed record CursorEvent(string Event, string Topic, string Cursor, IEnumerable<string> Subjects, DateTime LastUsed)
    : JsonEvent(Event)
{
    public static CursorEvent Of(string kind, SavedCursor cursor) =>
        new(kind, cursor.Topic.Name, cursor.Name, cursor.Subjects ?? [], cursor.LastUsed.UtcDateTime);
}

internal sealed record WorkerGapsAcceptedEvent([property: JsonIgnore] ReaderJson Worker) : JsonEvent("gapsAccepted")
{
    internal override JsonPart?[] Parts => [Worker];
}

internal sealed record LagEvent(
    [property: JsonIgnore] ReaderJson Reader, long Messages, bool Estimated, IEnumerable<StreamLagJson> Streams)
    : JsonEvent("lag")
{
    internal override JsonPart?[] Parts => [Reader, this];
}

internal sealed record StreamLagJson(string Stream, string Publisher, ulong Next, ulong End, long Messages, string? Oldest);

/// <summary>Names a topic and its reader, in a field that is called after the reader's kind.</summary>
internal abstract record ReaderJson : JsonPart
{
    public static ReaderJson Of(Topic topic, string kind, string? name) => kind switch
    {
        "group" => new GroupReaderJson(topic.Name, name),
        "consumer" => new ConsumerReaderJson(topic.Name, name),
        _ => new CursorReaderJson(topic.Name, name),
    };
}

internal sealed record CursorReaderJson(string Topic, string? Cursor) : ReaderJson;

internal sealed record GroupReaderJson(string Topic, string? Group) : ReaderJson;

internal sealed record ConsumerReaderJson(string Topic, string? Consumer) : ReaderJson;
