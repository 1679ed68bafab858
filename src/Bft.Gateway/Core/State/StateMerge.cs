using System.Globalization;
using System.Text.Json;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>Works out what a state file adds to the state in the gateway's own topic.</summary>
/// <remarks>
/// The topic is usually empty. It has values if another standby has served before the file's gateway got the option. Those values
/// stay, because clients rely on them by now, and the file adds what the topic lacks. A session from the file reads on from the
/// file's positions, so it misses nothing that was published in between.
/// </remarks>
internal sealed class StateMerge
{
    private readonly Dictionary<string, ReadOnlyMemory<byte>> _topic;
    private readonly HashSet<string> _queuesInTopic;
    private readonly long _lastNumber;
    private readonly Dictionary<string, byte[]?> _changes = new(StringComparer.Ordinal); // bound: the file, and its backlogs

    private StateMerge(Dictionary<string, ReadOnlyMemory<byte>> topic)
    {
        _topic = topic;
        _queuesInTopic = new(KeysOf(topic, MqttSession.Kind).Select(SessionQueue), StringComparer.Ordinal);
        _queuesInTopic.UnionWith(FiltersOf(topic).Select(one => one.Queue));
        _lastNumber = new[] { Outgoing.Kind, Outgoing.MessageKind, Will.Kind }
            .SelectMany(kind => KeysOf(topic, kind)).Select(NumberOf).DefaultIfEmpty().Max();
    }

    /// <summary>Returns the JSON to save under each name. Null deletes the name.</summary>
    public static Dictionary<string, byte[]?> ChangesOf(
        Dictionary<string, ReadOnlyMemory<byte>> topic, Dictionary<string, ReadOnlyMemory<byte>> file, NameMap names)
    {
        StateMerge merge = new(topic);

        // A purge that only the topic's state has seen must be applied again, to what comes from the file.
        foreach (string key in KeysOf(topic, TopicFeed.PurgeKind))
        {
            merge._changes[$"{TopicFeed.PurgeKind}/{key}"] = null;
        }

        foreach ((string name, ReadOnlyMemory<byte> json) in file)
        {
            merge.Add(name, json.ToArray());
        }

        if (merge._queuesInTopic.Count > 0)
        {
            merge.AddBacklogs(file, names);
        }

        return merge._changes;
    }

    private static IEnumerable<string> KeysOf(Dictionary<string, ReadOnlyMemory<byte>> values, string kind) =>
        values.Keys.Where(name => name.StartsWith($"{kind}/", StringComparison.Ordinal)).Select(name => name[(kind.Length + 1)..]);

    private static IEnumerable<(string Session, string Queue, Filter Filter)> FiltersOf(Dictionary<string, ReadOnlyMemory<byte>> values)
    {
        foreach (string key in KeysOf(values, Subscriptions.Kind))
        {
            Filter filter = Parse<Filter>(values[$"{Subscriptions.Kind}/{key}"]);
            string session = SessionQueue(key);
            yield return (session, filter.IsShared ? $"{SharedGroup.Kind}/{filter.GroupKey}" : session, filter);
        }
    }

    /// <summary>The key of a session or of a filter begins with the client's identifier.</summary>
    private static string SessionQueue(string key) => $"{MqttSession.Kind}/{key.Split('\0')[0]}";

    private static long NumberOf(string key) => long.Parse(key, CultureInfo.InvariantCulture);

    private static T Parse<T>(ReadOnlyMemory<byte> json) => JsonSerializer.Deserialize(json.Span, StateJson.Of<T>())!;

    private static byte[] JsonOf<T>(T value) => JsonSerializer.SerializeToUtf8Bytes(value, StateJson.Of<T>());

    private void Add(string name, byte[] json)
    {
        string kind = name.Split('/', 2)[0];
        string key = name[(kind.Length + 1)..];
        string? queue = kind switch
        {
            MqttSession.Kind or Subscriptions.Kind => SessionQueue(key),
            DeliveryQueue.GapKind => key,
            Outgoing.Kind => Parse<Outgoing.Saved>(json).Queue,
            Backlog.Kind => Parse<Backlog.Saved>(json).Queue,
            RetainedRun.Kind => Parse<RetainedRun.Saved>(json).Queue,
            _ => null,
        };
        if (queue is not null && _queuesInTopic.Contains(queue))
        {
            return; // Its client was told that it has a new session.
        }

        if (kind is Outgoing.Kind)
        {
            Outgoing.Saved delivery = Parse<Outgoing.Saved>(json);
            json = JsonOf(delivery with { Message = delivery.Message + _lastNumber });
        }

        if (kind is Outgoing.Kind or Outgoing.MessageKind or Will.Kind)
        {
            name = FormattableString.Invariant($"{kind}/{NumberOf(key) + _lastNumber}");
        }

        // Without a session in the topic, reading again from the file's position repeats nothing for any client.
        if (!_topic.ContainsKey(name) || kind is TopicFeed.PurgeKind || (kind is TopicFeed.Kind && _queuesInTopic.Count == 0))
        {
            _changes[name] = json;
        }
    }

    private void AddBacklogs(Dictionary<string, ReadOnlyMemory<byte>> file, NameMap names)
    {
        Dictionary<string, byte[]> positions = PositionsOf(file);
        foreach ((_, string queue, Filter filter) in
            FiltersOf(file).Where(one => !_queuesInTopic.Contains(one.Session) && !_queuesInTopic.Contains(one.Queue)))
        {
            string[] spanned = [.. names.SpannedBy(filter.Pattern)];
            foreach ((string topic, byte[] position) in positions.Where(one => User.Covers(spanned, one.Key)))
            {
                _changes.TryAdd($"{Backlog.Kind}/{queue}\0{topic}", JsonOf(new Backlog.Saved(queue, position, [])));
            }
        }
    }

    /// <summary>Returns how far the file's gateway had read each topic that the other one has read too.</summary>
    private Dictionary<string, byte[]> PositionsOf(Dictionary<string, ReadOnlyMemory<byte>> file)
    {
        string[] patterns = file.TryGetValue($"{TopicSet.ServedKind}/", out ReadOnlyMemory<byte> served) ? Parse<string[]>(served) : [];
        Dictionary<string, byte[]> positions = new(StringComparer.Ordinal);
        foreach (string topic in KeysOf(_topic, TopicFeed.Kind))
        {
            if (file.TryGetValue($"{TopicFeed.Kind}/{topic}", out ReadOnlyMemory<byte> head))
            {
                positions[topic] = Parse<byte[]>(head);
            }
            else if (User.Covers(patterns, topic))
            {
                positions[topic] = new Cursor(new Topic(topic)).Encode(); // The topic was empty then.
            }
        }

        return positions;
    }
}
