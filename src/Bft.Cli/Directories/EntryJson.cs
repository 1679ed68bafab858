using System.Text.Json;
using System.Text.Json.Serialization;
using Bft.Cli.Output;
using Bft.Configuration;

namespace Bft.Cli.Directories;

/// <summary>An entry of the directory. Each kind of entry that says more than its name has a record that adds those fields.</summary>
internal record EntryJson : JsonPart
{
    // The serializer would put the fields of a base record last.
    [JsonPropertyOrder(-3)]
    public string Kind { get; init; } = "";

    [JsonPropertyOrder(-2)]
    public string Name { get; init; } = "";

    [JsonPropertyOrder(-1)]
    public bool Removed { get; init; }

    public static EntryJson Of(DirectoryEntry entry) => DetailsOf(entry) with
    {
        Kind = JsonNamingPolicy.CamelCase.ConvertName(entry.Id.Kind.ToString()),
        Name = entry.Name,
        Removed = entry is Removal,
    };

    private static EntryJson DetailsOf(DirectoryEntry entry) => entry switch
    {
        DirectoryClient client =>
            new ClientEntryJson(client.Key.ToString(), client.Weight, client.MessagesPerSecond, client.BytesPerSecond),
        RetiredKey retired => new RetiredKeyJson(retired.Key.ToString()),
        DirectoryTopic topic => new TopicEntryJson(
            Publish: topic.Publishers,
            Read: topic.Readers,
            RetainBytes: topic.RetainBytes,
            RetainAgeSeconds: (long?)topic.RetainAge?.TotalSeconds,
            RetainHistoryAgeSeconds: (long?)topic.RetainHistoryAge?.TotalSeconds),
        DirectoryGroup group => new GroupEntryJson(group.Members, group.Readers),
        TopicConsumers consumers => new ConsumersEntryJson(consumers.Consumers),
        TopicSubjects subjects => new SubjectsEntryJson(subjects.Subjects.Select(one => one.ToString())),
        TopicOrder order => new OrderEntryJson(order.OrderId.ToString(), order.Orderers.Select(key => key.ToString())),
        OwnerAcceptance acceptance => new AcceptanceEntryJson(acceptance.Owner, acceptance.IsAccepted),
        TopicPromise promise => new PromiseEntryJson((long?)promise.Promise.Age?.TotalSeconds),
        _ => new EntryJson(),
    };
}

internal sealed record ClientEntryJson(string Key, int Weight, long? MessagesPerSecond, long? BytesPerSecond) : EntryJson;

internal sealed record RetiredKeyJson(string Key) : EntryJson;

internal sealed record TopicEntryJson(
    IEnumerable<string> Publish,
    IEnumerable<string> Read,
    long? RetainBytes,
    long? RetainAgeSeconds,
    long? RetainHistoryAgeSeconds) : EntryJson;

internal sealed record GroupEntryJson(IEnumerable<string> Members, IEnumerable<string> Read) : EntryJson;

internal sealed record ConsumersEntryJson(IEnumerable<string> UntilDone) : EntryJson;

internal sealed record SubjectsEntryJson(IEnumerable<string> Subjects) : EntryJson;

internal sealed record OrderEntryJson(string Order, IEnumerable<string> Orderers) : EntryJson;

internal sealed record AcceptanceEntryJson(string Owner, bool Accepted) : EntryJson;

internal sealed record PromiseEntryJson(long? AppendOnlySeconds) : EntryJson;
