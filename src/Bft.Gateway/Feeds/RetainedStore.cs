using System.Text.Json.Nodes;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>The retained messages of all topics, each saved on its own. Callers must hold the state's lock.</summary>
internal sealed class RetainedStore(
    TopicSet feeds, EntryDecoder decoder, NameMap names, BftClient client, StateStore state, Limits limits, Monitoring monitoring,
    TimeProvider time) : ISaved
{
    public const string NoRoom = "The gateway has no room to retain the message. Delete others, or raise --limit retained-bytes.";

    public static readonly ValueKind<JsonObject> Kind = new("retained", StateJson.Default.JsonObject);
    public static readonly ValueKind<JsonObject> LinksKind = new("links", StateJson.Default.JsonObject);

    private const int SweepIntervalMs = 1000;

    private readonly Dictionary<Topic, RetainedMessages<Entry>> _topics = []; // bound: the limit on topics
    private readonly NameTree<string> _names = new(); // bound: the budget
    private readonly RetainedBudget _budget = new(client, limits.RetainedBytes);
    private readonly Dictionary<Topic, long> _markerBytes = []; // which give way to messages; bound: the limit on topics
    private HashSet<(Topic Topic, string Name)> _changed = []; // bound: the messages between two commits
    private long _sweepAt;

    /// <summary>Restores the messages of the topics that are served. The others stay saved.</summary>
    public void Load()
    {
        feeds.OnRead += OnRead;
        feeds.OnPurged += OnPurged;
        List<(Topic Topic, string Name)> hidden = [];
        state.Load(LinksKind, (key, saved) => Restore(new Topic(key), saved));
        state.Load(Kind, (key, saved) =>
        {
            Topic topic = new(key.Split('\n')[0]);
            string name = key[(topic.Name.Length + 1)..];

            // The name is made anew from the subject, and differs if the gateway maps this topic in another way now.
            int changes = _changed.Count;
            if (!Restore(topic, saved) || (_topics[topic].Contains(name) && _changed.Remove((topic, name))))
            {
                return;
            }

            if (_changed.Count == changes && names.Resolve(name)?.Topic != topic)
            {
                hidden.Add((topic, name));
            }
            else
            {
                state.Delete(Kind, key);
            }
        });
        foreach (IGrouping<Topic, string> some in hidden.GroupBy(one => one.Topic, one => one.Name))
        {
            monitoring.Log.RetainedHidden(some.Count(), some.Key.Name, some.First());
        }
    }

    /// <summary>Tells whether a client's message can be retained. Ask before it is published, because it is acknowledged then.</summary>
    public bool HasRoomFor(Topic topic, in Message message)
    {
        if (message.Payload.IsEmpty || _budget.Bytes + Entry.BytesOf(message) <= limits.RetainedBytes)
        {
            return true;
        }

        SweepIfDue();
        Entry entry = Entry.Restore(topic, client.Identity, message, names);
        long replaced = entry.Name is null ? 0 : Find(entry.Name)?.Bytes ?? 0;
        return entry.Bytes <= replaced + _markerBytes.GetValueOrDefault(topic) + _budget.RoomFor(entry);
    }

    /// <summary>Returns the names that match a filter. Some of them may have no message.</summary>
    public List<string> NamesOf(string filter)
    {
        List<string> found = [];
        _names.Find(filter, found);
        return found;
    }

    public Entry? Find(string name) =>
        names.Resolve(name) is var (topic, _) && feeds.Find(topic) is not { IsBarred: true }
            && _topics.GetValueOrDefault(topic)?.Find(name) is { IsUndecryptable: false } entry
            ? entry
            : null;

    public DateTimeOffset TimeFor(Topic topic, string name) =>
        _topics.GetValueOrDefault(topic)?.TimeFor(name) ?? time.GetUtcNow();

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
                state.Put(kind, key, snapshot.Value);
            }
            else
            {
                state.Delete(kind, key);
            }
        }
    }

    private void OnRead(TopicFeed feed, DeliveredBatch batch, Entry entry)
    {
        if (entry.Position.Index == batch.FirstPosition)
        {
            _topics.GetValueOrDefault(feed.Topic)?.OnBatch(batch);
        }

        if (entry.IsRetained)
        {
            Add(batch[entry.Position.Index], entry);
        }
    }

    private void Add(in Delivery delivery, Entry entry)
    {
        if (_budget.Bytes + (2L * entry.Bytes) > limits.RetainedBytes)
        {
            SweepIfDue();
        }

        // The clients' messages in flight have all found the same room, and each is acknowledged.
        long inFlight = client.IsOwn(entry.Publisher) ? limits.RetainedBytes + limits.PublishBytes - _budget.Bytes : 0;
        RetainedMessages<Entry> messages = MessagesOf(entry.Topic);
        messages.BytesMax = messages.NewestBytes + Math.Max(_budget.RoomFor(entry), inFlight);
        if (!messages.Add(delivery, entry))
        {
            monitoring.OnDropped(entry.Topic, $"'{entry.Name}' is delivered but not retained. Raise --limit retained-bytes.");
        }
    }

    private void OnPurged(Cursor kept, ulong? newCounter)
    {
        if (newCounter is { } counter && _topics.TryGetValue(kept.Topic, out RetainedMessages<Entry>? messages))
        {
            messages.Purge(counter);
            if (messages.Bytes == 0)
            {
                _topics.Remove(kept.Topic);
                _markerBytes.Remove(kept.Topic);
            }
        }
    }

    private void SweepIfDue()
    {
        if (time.MonotonicMs >= _sweepAt)
        {
            _sweepAt = time.MonotonicMs + SweepIntervalMs;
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
        if (!feeds.Keeps(topic))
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
            messages = _topics[topic] = new(0, (publisher, message) => decoder.Restore(topic, publisher, message));
            messages.Changed = name => OnChanged(topic, name);
            messages.Counted = Count;
        }

        return messages;
    }

    private void OnChanged(Topic topic, string name)
    {
        _changed.Add((topic, name));
        state.SaveLater(this);
        if (name is not "")
        {
            _names[name] = _topics[topic].Contains(name) ? name : null;
        }
    }
}
