using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>G11: the messages that the gateway could not pass on, and so is not done with. Callers must hold the lock.</summary>
/// <remarks>
/// Any publisher can send such a message, so the later ones do not wait for it. Its position is saved with its recipient,
/// which is a virtual host or an MQTT queue, and counts as needed (U2). Each start offers it to that recipient again,
/// because the gateway may then have the key or a higher limit. The list has a bound. Beyond it, the gateway needs all
/// the rest of the topic.
/// </remarks>
internal sealed class UndeliveredMessages(Hub hub)
{
    /// <summary>A topic has one virtual host. The name of an MQTT queue has a slash.</summary>
    public const string VirtualHost = "amqp";

    private const string Kind = "undelivered";
    private const string OverflowKind = "undelivered-overflow";
    private const int PerRecipientMax = 10_000;
    private const int TotalMax = 100_000;
    private const int MessagesPerFetch = 32;

    // The incarnation counter of each message, by its topic and recipient. bound: TotalMax
    private readonly Dictionary<Topic, Dictionary<string, Dictionary<MessagePosition, ulong>>> _topics = [];
    private readonly HashSet<Topic> _overflown = []; // bound: the limit on topics
    private int _count;

    public IReadOnlyCollection<Topic> Topics => _topics.Keys;

    public void Load()
    {
        hub.State.Load<ulong>(Kind, (key, counter) =>
        {
            if (key.Split('\0', 3) is not [var topic, var place, var recipient] || !MessagePosition.TryParse(place, out MessagePosition position))
            {
                throw new FormatException("It names no message.");
            }

            Add(new Topic(topic), recipient, position, counter);
        });
        hub.State.Load<bool>(OverflowKind, (topic, _) => _overflown.Add(new Topic(topic)));
        foreach (Topic topic in hub.Options.DiscardsUndelivered ? _topics.Keys.Union(_overflown).ToArray() : [])
        {
            KeepOnly(new Cursor(topic));
        }

        hub.OnPurged += (kept, _) => KeepOnly(kept);
        hub.Monitoring.Gauge("bft_gateway_undelivered_messages", () => _count, "Messages that are kept because they could not be passed on.");
    }

    /// <summary>Notes that a recipient has not got a message. One that has expired is not kept.</summary>
    public void Keep(string recipient, Entry entry, string reason)
    {
        if (entry.Envelope.Expires <= hub.Time.GetUtcNow())
        {
            return;
        }

        bool isKept = Keep(recipient, entry.Topic, entry.Position, entry.Counter);
        if (entry.IsPart)
        {
            return; // The log names the message that ends the parts.
        }

        if (isKept)
        {
            hub.Monitoring.OnUndelivered(entry.Topic, entry.Position, recipient, reason);
        }
        else
        {
            hub.Monitoring.OnDropped(entry.Topic, $"{recipient} will not get {entry.Position} ({reason}).");
        }
    }

    /// <summary>Returns false if the message will not be offered again.</summary>
    public bool Keep(string recipient, Topic topic, MessagePosition position, ulong counter)
    {
        if (hub.Options.DiscardsUndelivered)
        {
            return false;
        }

        if (_count < TotalMax && !(_topics.GetValueOrDefault(topic)?.GetValueOrDefault(recipient)?.Count >= PerRecipientMax))
        {
            Add(topic, recipient, position, counter);
            hub.State.Put(Kind, KeyOf(topic, recipient, position), counter);
            return true;
        }

        if (_overflown.Add(topic))
        {
            hub.State.Put(OverflowKind, topic.Name, true);
            hub.Monitoring.Log.TooManyUndelivered(topic.Name);
        }

        return false;
    }

    /// <summary>Gives up the messages of a recipient that has ended, or passes them on to its successor.</summary>
    public void OnEnded(string recipient, string? successor = null)
    {
        foreach (Topic topic in _topics.Keys.Where(topic => _topics[topic].ContainsKey(recipient)).ToArray())
        {
            foreach ((MessagePosition position, ulong counter) in _topics[topic][recipient].ToArray())
            {
                Remove(topic, recipient, position);
                if (successor is not null)
                {
                    Keep(successor, topic, position, counter);
                }
            }
        }
    }

    /// <summary>Tells whether the topic has such messages that are not listed, so that none of it may be reported as done.</summary>
    public bool HasOverflown(Topic topic) => _overflown.Contains(topic);

    public void AddNeeds(TopicNeeds needs) =>
        needs.Messages.AddRange(ListOf(needs.From.Topic).Select(one => one.Position).Distinct());

    /// <summary>Reads a topic's messages again, in each publisher's order. The caller must not hold the lock.</summary>
    /// <param name="topic">The topic.</param>
    /// <param name="isOwn">Chooses the recipients.</param>
    /// <param name="offer">Is called under the lock with a recipient and its message, which it must take or keep again.</param>
    /// <param name="cancellationToken">Leaves the rest to the next run.</param>
    public async Task RetryAsync(Topic topic, Predicate<string> isOwn, Action<string, Entry> offer, CancellationToken cancellationToken)
    {
        await hub.Topics.WaitUntilAsync(() => hub.Topics.AreReady([topic.Name]), cancellationToken);
        ILookup<MessagePosition, string> recipients = hub.StateLock.Locked(() => ListOf(topic).Where(one => isOwn(one.Recipient))
            .OrderBy(one => (one.Counter, one.Position.Sequence.Value, one.Position.Index))
            .ToLookup(one => one.Position, one => one.Recipient));
        foreach (MessagePosition[] some in recipients.Select(same => same.Key).Chunk(MessagesPerFetch))
        {
            if (await FetchAsync(topic, some, cancellationToken) is not { } found)
            {
                return;
            }

            foreach (MessagePosition position in some)
            {
                using (hub.StateLock.Enter())
                {
                    // One that is not found is deleted, because its topic does not wait for the gateway.
                    foreach (string recipient in recipients[position])
                    {
                        if (Remove(topic, recipient, position) && found.TryGetValue(position, out Entry? entry))
                        {
                            offer(recipient, entry);
                        }
                    }
                }
            }
        }
    }

    private static string KeyOf(Topic topic, string recipient, MessagePosition position) => $"{topic}\0{position}\0{recipient}";

    /// <summary>Returns null if the gateway does not read the topic now.</summary>
    private async Task<Dictionary<MessagePosition, Entry>?> FetchAsync(
        Topic topic, MessagePosition[] positions, CancellationToken cancellationToken)
    {
        if (hub.StateLock.Locked(() => hub.Topics.Find(topic) is { IsBarred: false } feed ? feed.Head.Copy() : null) is not { } read)
        {
            return null;
        }

        Dictionary<MessagePosition, Entry> found = [];
        await Retries.RunAsync(
            token => hub.CatchUps.RunAsync(slot => hub.Holds.Of(topic).FetchAsync(read, positions, OnFound, slot), () => false, token),
            error => hub.Monitoring.OnReadFailed(topic, error.Message),
            hub.Time,
            cancellationToken);
        return found;

        void OnFound(Delivery delivery) => found[delivery.MessagePosition] = Entry.Of(delivery, hub.Bus, hub.Names);
    }

    private IEnumerable<(string Recipient, MessagePosition Position, ulong Counter)> ListOf(Topic topic) =>
        _topics.GetValueOrDefault(topic)?.SelectMany(recipient => recipient.Value, (recipient, one) => (recipient.Key, one.Key, one.Value)) ?? [];

    /// <summary>Gives up the messages of the streams that a cursor lacks.</summary>
    private void KeepOnly(Cursor kept)
    {
        foreach ((string recipient, MessagePosition position, _) in ListOf(kept.Topic).ToArray())
        {
            if (!kept.Positions.ContainsKey(position.Stream))
            {
                Remove(kept.Topic, recipient, position);
            }
        }

        if (!_topics.ContainsKey(kept.Topic) && _overflown.Remove(kept.Topic))
        {
            hub.State.Put(OverflowKind, kept.Topic.Name, null);
        }
    }

    private void Add(Topic topic, string recipient, MessagePosition position, ulong counter)
    {
        _topics.TryAdd(topic, new(StringComparer.Ordinal));
        _topics[topic].TryAdd(recipient, []);
        if (_topics[topic][recipient].TryAdd(position, counter))
        {
            _count++;
        }
    }

    private bool Remove(Topic topic, string recipient, MessagePosition position)
    {
        if (_topics.GetValueOrDefault(topic)?.GetValueOrDefault(recipient) is not { } positions || !positions.Remove(position))
        {
            return false;
        }

        _count--;
        hub.State.Put(Kind, KeyOf(topic, recipient, position), null);
        if (positions.Count == 0 && _topics[topic].Remove(recipient) && _topics[topic].Count == 0)
        {
            _topics.Remove(topic);
        }

        return true;
    }
}
