using System.Text.Json.Serialization;
using Bft.Cli.Output;

namespace Bft.Cli.Directories;

/// <summary>The events entry and groupEntry.</summary>
internal sealed record EntryEvent(string Event, [property: JsonIgnore] EntryJson Entry) : JsonEvent(Event)
{
    internal override JsonPart?[] Parts => [Entry];
}

internal sealed record RecordEvent(
    string? Time, string? Signer, string SignerKey, string? Ignored, [property: JsonIgnore] EntryJson? Entry)
    : JsonEvent("record")
{
    internal override JsonPart?[] Parts => [this, Entry];
}

/// <summary>Each of the changes is an <see cref="EntryJson"/>. As an object, it is written with the fields of its kind.</summary>
internal sealed record DirectoryChangeEvent(
    bool DryRun,
    IEnumerable<object> Changes,
    IEnumerable<PurgedTopicJson> Purged,
    IEnumerable<string> Shortened,
    IEnumerable<int> PendingWitnesses,
    IEnumerable<RevokedRight> Revoked) : JsonEvent("directoryChange");

internal sealed record PurgedTopicJson(string Topic, long Messages, long Bytes);

/// <summary>Only `bft client show` gives the rights.</summary>
internal sealed record ClientEvent(
    string Name,
    string? Organisation,
    string Source,
    bool Admin,
    string Key,
    int Weight,
    long? MessagesPerSecond,
    long? BytesPerSecond,
    [property: JsonIgnore] ClientRightsJson? Rights) : JsonEvent("client")
{
    internal override JsonPart?[] Parts => [this, Rights];
}

internal sealed record ClientRightsJson(
    IEnumerable<string> Publish,
    IEnumerable<string> Read,
    IEnumerable<string> PublishExcept,
    IEnumerable<string> ReadExcept,
    IEnumerable<string> Groups,
    IEnumerable<string> RetiredKeys) : JsonPart;

internal sealed record TopicEntryEvent(
    [property: JsonIgnore] EntryJson Entry,
    string Source,
    bool AppendOnly,
    long? AppendOnlySeconds,
    IEnumerable<string> UntilDone,
    IEnumerable<string> Subjects,
    string? Order) : JsonEvent("topicEntry")
{
    internal override JsonPart?[] Parts => [Entry, this];
}

internal sealed record StoredTopicEvent(
    string Topic, long Publishers, long Streams, long Messages, long Bytes, DateTime LastActivity, bool Estimated)
    : JsonEvent("topic");

internal sealed record MoreTopicsEvent(string After) : JsonEvent("more");

internal sealed record HoldEvent(string Topic, string Consumer, long Messages, long Bytes, long CopiedBytes, string? Oldest)
    : JsonEvent("hold");

internal sealed record ActiveGroupEvent(string Name, DateTime LastActivity) : JsonEvent("activeGroup");
