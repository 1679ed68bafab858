using System.Text.Json.Nodes;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>The retained messages of all topics, each saved on its own. Callers must hold the state's lock.</summary>
internal sealed class RetainedStore(Hub hub) : ISaved
{
    public const string NoRoom = "The gateway has no room to retain the message. Delete others, or raise --limit retained-bytes.";

    public static readonly ValueKind<JsonObject> Kind = new("retained", StateJson.Default.JsonObject);
    public static readonly ValueKind<JsonObject> LinksKind = new("links", StateJson.Default.JsonObject);

    private const int SweepIntervalMs = 1000;

    private readonly Dictionary<Topic, RetainedMessages<Entry>> _topics = []; // bound: the limit on topics
    private readonly NameTree<string> _names = new(); // bound: the budget
    private readonly RetainedBudget _budget = new(hub);
    private readonly Dictionary<Topic, long> _markerBytes = []; // which give way to messages; bound: the limit on topics
    private HashSet<(Topic Topic, string Name)> _changed = []; // bound: the messages between two commits
    private long _sweepAt;

    /// <summary>Restores the messages of the topics that are served. The others stay saved.</summary>
    public void Load()
    {
        List<(Topic Topic, string Name)> hidden = [];
        hub.State.Load(LinksKind, (key, saved) => Restore(new Topic(key), saved));
        hub.State.Load(Kind, (key, saved) =>
        {
            Topic topic = new(key.Split('\n')[0]);
            string name = key[(topic.Name.Length + 1)..];

            // The name is made anew from the subject, and differs if the gateway maps this topic in another way now.
            int changes = _changed.Count;
            if (!Restore(topic, saved) || (_topics[topic].Contains(name) && _changed.Remove((topic, name))))
            {
                return;
            }

            if (_changed.Count == changes && hub.Names.Resolve(name)?.Topic != topic)
            {
                hidden.Add((topic, name));
            }
            else
            {
                hub.State.Delete(Kind, key);
            }
        });
        foreach (IGrouping<Topic, string> names in hidden.GroupBy(one => one.Topic, one => one.Name))
        {
            hub.Monitoring.Log.RetainedHidden(names.Count(), names.Key.Name, names.First());
        }
    }

    public void OnBatch(Topic topic, DeliveredBatch batch) => _topics.GetValueOrDefault(topic)?.OnBatch(batch);

    /// <summary>Tells whether a client's message can be retained. Ask before it is published, because it is acknowledged then.</summary>
    public bool HasRoomFor(Topic topic, in Message message)
    {
        if (message.Payload.IsEmpty || _budget.Bytes + Entry.BytesOf(message) <= hub.Limits.RetainedBytes)
        {
            return true;
        }

        SweepIfDue();
        Entry entry = Entry.Restore(topic, hub.Client.Identity, message, hub.Names);
        long replaced = entry.Name is null ? 0 : Find(entry.Name)?.Bytes ?? 0;
        return entry.Bytes <= replaced + _markerBytes.GetValueOrDefault(topic) + _budget.RoomFor(entry);
    }

    public void Add(in Delivery delivery, Entry entry)
    {
        if (_budget.Bytes + (2L * entry.Bytes) > hub.Limits.RetainedBytes)
        {
            SweepIfDue();
        }

        // The clients' messages in flight have all found the same room, and each is acknowledged.
        long inFlight = hub.IsOwn(entry.Publisher) ? hub.Limits.RetainedBytes + Limits.PublishBytes - _budget.Bytes : 0;
        RetainedMessages<Entry> messages = MessagesOf(entry.Topic);
        messages.BytesMax = messages.NewestBytes + Math.Max(_budget.RoomFor(entry), inFlight);
        if (!messages.Add(delivery, entry))
        {
            hub.Monitoring.OnDropped(entry.Topic, $"'{entry.Name}' is delivered but not retained. Raise --limit retained-bytes.");
        }
    }

    /// <summary>Returns the names that match a filter. Some of them may have no message.</summary>
    public List<string> NamesOf(string filter)
    {
        List<string> names = [];
        _names.Find(filter, names);
        return names;
    }

    public Entry? Find(string name) =>
        hub.Names.Resolve(name) is var (topic, _) && hub.Topics.Find(topic) is not { IsBarred: true }
            && _topics.GetValueOrDefault(topic)?.Find(name) is { IsUndecryptable: false } entry
            ? entry
            : null;

    public DateTimeOffset TimeFor(Topic topic, string name) =>
        _topics.GetValueOrDefault(topic)?.TimeFor(name) ?? hub.Time.GetUtcNow();

    public void Purge(Topic topic, ulong counter)
    {
        if (_topics.TryGetValue(topic, out RetainedMessages<Entry>? messages))
        {
            messages.Purge(counter);
            if (messages.Bytes == 0)
            {
                _topics.Remove(topic);
                _markerBytes.Remove(topic);
            }
        }
    }

    public void FreeExpired()
    {
        foreach (RetainedMessages<Entry> messages in _topics.Values)
        {
            messages.FreeExpired();
        }
    }

    public void Save()
    {
        foreach ((Topic topic, string name) in Interlocked.Exchange(ref _changed, []))
        {
            ValueKind<JsonObject> kind = name is "" ? LinksKind : Kind;
            string key = name is "" ? topic.Name : $"{topic}\n{name}";
            if (_topics.GetValueOrDefault(topic)?.Snapshot(name) is { } snapshot)
            {
                hub.State.Put(kind, key, snapshot.Value);
            }
            else
            {
                hub.State.Delete(kind, key);
            }
        }
    }

    private void SweepIfDue()
    {
        if (hub.Time.MonotonicMs >= _sweepAt)
        {
            _sweepAt = hub.Time.MonotonicMs + SweepIntervalMs;
            FreeExpired();
        }
    }

    private void Count(Entry entry, long bytes)
    {
        _budget.Count(entry, bytes);
        if (entry.Message.Payload.IsEmpty)
        {
            _markerBytes[entry.Topic] = _markerBytes.GetValueOrDefault(entry.Topic) + bytes;
        }
    }

    private bool Restore(Topic topic, JsonObject saved)
    {
        if (!hub.Topics.Keeps(topic))
        {
            return false;
        }

        // What was retained stays, even if the limit is lower now.
        RetainedMessages<Entry> messages = MessagesOf(topic);
        messages.BytesMax = long.MaxValue / 2;
        messages.Restore(saved);
        return true;
    }

    private RetainedMessages<Entry> MessagesOf(Topic topic)
    {
        if (!_topics.TryGetValue(topic, out RetainedMessages<Entry>? messages))
        {
            messages = _topics[topic] = new(0, (publisher, message) => hub.RestoreEntry(topic, publisher, message));
            messages.Changed = name => OnChanged(topic, name);
            messages.Counted = Count;
        }

        return messages;
    }

    private void OnChanged(Topic topic, string name)
    {
        _changed.Add((topic, name));
        hub.State.SaveLater(this);
        if (name is not "")
        {
            _names[name] = _topics[topic].Contains(name) ? name : null;
        }
    }
}
