using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Bft.Protocol.Model;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway.Migrations;

/// <summary>Converts the state of release 0.2.0, which has one JSON file for each session, group, cursor and topic.</summary>
/// <param name="folder">Holds the files.</param>
/// <param name="values">Gets the JSON of each value under its present name.</param>
/// <param name="log">Is told of damaged files.</param>
internal sealed class Version1Files(string folder, Dictionary<string, byte[]> values, ILogger log)
{
    private const string Extension = ".1.json";

    public static string[] In(string folder) => Directory.GetFiles(folder, $"*{Extension}");

    /// <summary>Adds the topics that have no position yet. Later releases left the file of a topic that they did not serve.</summary>
    public void AddTopics(NameMap names) => ForEach(TopicFeed.Kind.Name, Version1Json.Default.Version1Topic, saved =>
    {
        Topic topic = Cursors.Parse(saved.Cursor).Topic;
        if (values.ContainsKey($"{TopicFeed.Kind}/{topic}"))
        {
            return;
        }

        ILookup<string, JsonObject> newest = (saved.Retained ?? []).ToLookup(SubjectOf, StringComparer.Ordinal);
        ILookup<string, JsonObject> others = (saved.Others ?? []).ToLookup(SubjectOf, StringComparer.Ordinal);
        foreach (string subject in newest.Concat(others).Select(messages => messages.Key))
        {
            string name = names.NameOf(topic, subject) ?? $"{topic}/{subject}";
            JsonObject row = new() { ["retained"] = ArrayOf(newest[subject]), ["others"] = ArrayOf(others[subject]) };
            Put(RetainedStore.Kind, $"{topic}\n{name}", row);
        }

        Put(RetainedStore.LinksKind, topic.Name, new JsonObject { ["retained"] = ArrayOf([]), ["links"] = ArrayOf(saved.Links ?? []) });
        Put(TopicFeed.Kind, topic.Name, saved.Cursor);
    });

    /// <summary>Adds the sessions, groups and cursors. They had a position in each topic, and no messages.</summary>
    public void AddClients()
    {
        HashSet<string> groups = new(StringComparer.Ordinal);
        ForEach(SharedGroup.Kind, Version1Json.Default.Version1Group, saved =>
        {
            AddUnreadRanges($"{SharedGroup.Kind}/{saved.Filter.GroupKey}", saved.Cursors);
            groups.Add(saved.Filter.GroupKey);
        });
        ForEach(MqttSession.Kind.Name, Version1Json.Default.Version1Session, saved =>
        {
            if (saved.Filters.Any(filter => filter.IsShared && !groups.Contains(filter.GroupKey)))
            {
                throw new FormatException("The position of a shared subscription is lost.");
            }

            string[] read = [.. saved.Filters.SelectMany(filter => filter.Topics).Distinct(StringComparer.Ordinal)];
            AddUnreadRanges($"{MqttSession.Kind}/{saved.ClientId}", saved.Cursors);
            Put(MqttSession.Kind, saved.ClientId, new(saved.User, read, saved.ExpirySeconds, saved.OfflineSince, saved.Origin, []));
            foreach (Filter filter in saved.Filters)
            {
                Put(Subscriptions.Kind, $"{saved.ClientId}\0{filter.Text}", filter.IsShared ? filter : filter with { Topics = [] });
            }
        });
        ForEach(
            NamedCursors.Kind.Name, NamedCursors.Kind.Format, saved => Put(NamedCursors.Kind, $"{saved.User}:{saved.Name}", saved));
    }

    private static string SubjectOf(JsonObject message) =>
        message["subject"]?.GetValue<string>() ?? throw new FormatException("A retained message has no subject.");

    private static JsonArray ArrayOf(IEnumerable<JsonObject> items) => new([.. items.Select(item => item.DeepClone())]);

    private void AddUnreadRanges(string queue, byte[][] cursors)
    {
        foreach (byte[] cursor in cursors)
        {
            Put(UnreadRange.Kind, $"{queue}\0{Cursors.Parse(cursor).Topic}", new UnreadRange.Saved(queue, cursor, []));
        }
    }

    private void Put<T>(ValueKind<T> kind, string key, T value) =>
        values[$"{kind}/{key}"] = JsonSerializer.SerializeToUtf8Bytes(value, kind.Format);

    private void ForEach<T>(string kind, JsonTypeInfo<T> format, Action<T> convert)
    {
        foreach (string path in Directory.GetFiles(folder, $"{kind}-*{Extension}"))
        {
            try
            {
                convert(JsonSerializer.Deserialize(File.ReadAllBytes(path), format) ?? throw new FormatException("It is null."));
            }
            catch (Exception error)
                when (error is JsonException or FormatException or ArgumentException or InvalidOperationException)
            {
                log.Damaged(path);
            }
        }
    }
}
