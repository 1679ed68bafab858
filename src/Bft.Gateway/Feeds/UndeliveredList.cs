using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>G11: the saved positions of the messages that a recipient has not got. Callers must hold the lock.</summary>
/// <remarks>
/// A listed message counts as needed (U2). The list has a bound, and a topic with a message beyond it is not reported on
/// any more. It has no clock or connection, so the simulator runs it.
/// </remarks>
internal sealed class UndeliveredList(StateStore state, int perRecipientMax = 10_000)
{
    private const int TotalMax = 100_000;

    private static readonly ValueKind<ulong> Kind = new("undelivered", StateJson.Default.UInt64);
    private static readonly ValueKind<ulong> OverflowKind = new("undelivered-overflow-up-to", StateJson.Default.UInt64);

    // The incarnation counter of each message, by its topic and recipient. bound: TotalMax
    private readonly Dictionary<Topic, Dictionary<string, Dictionary<MessagePosition, ulong>>> _topics = [];

    // The highest counter of a message that did not fit. bound: the limit on topics
    private readonly Dictionary<Topic, ulong> _overflown = [];

    public int Count { get; private set; }

    public IReadOnlyCollection<Topic> Topics => _topics.Keys;

    public void Load()
    {
        state.Load(Kind, (key, counter) =>
        {
            if (key.Split('\0', 3) is not [var topic, var place, var recipient]
                || !MessagePosition.TryParse(place, out MessagePosition position))
            {
                throw new FormatException("It names no message.");
            }

            Insert(recipient, new Topic(topic), position, counter);
        });
        state.Load(OverflowKind, (topic, counter) => _overflown[new Topic(topic)] = counter);
    }

    /// <summary>Returns false if the list is full. The message then stays in its topic, but is not offered again.</summary>
    public bool TryAdd(string recipient, Topic topic, MessagePosition position, ulong counter)
    {
        if (Count < TotalMax && !(_topics.GetValueOrDefault(topic)?.GetValueOrDefault(recipient)?.Count >= perRecipientMax))
        {
            Insert(recipient, topic, position, counter);
            state.Put(Kind, KeyOf(recipient, topic, position), counter);
            return true;
        }

        if (!_overflown.TryGetValue(topic, out ulong highest) || highest < counter)
        {
            _overflown[topic] = counter;
#if PLANTED
            if (Crypto.Planted.Is("gateway-forgets-overflow"))
            {
                return false;
            }
#endif
            state.Put(OverflowKind, topic.Name, counter);
        }

        return false;
    }

    public bool Remove(string recipient, Topic topic, MessagePosition position)
    {
        if (_topics.GetValueOrDefault(topic)?.GetValueOrDefault(recipient) is not { } positions || !positions.Remove(position))
        {
            return false;
        }

        Count--;
        state.Delete(Kind, KeyOf(recipient, topic, position));
        if (positions.Count == 0 && _topics[topic].Remove(recipient) && _topics[topic].Count == 0)
        {
            _topics.Remove(topic);
        }

        return true;
    }

    /// <summary>Returns a topic's messages in each publisher's order.</summary>
    public (string Recipient, MessagePosition Position, ulong Counter)[] InOrder(Topic topic) =>
        [.. ListOf(topic).OrderBy(one => (one.Counter, one.Position.Sequence.Value, one.Position.Index))];

    /// <summary>Removes a recipient's messages, and returns them.</summary>
    public List<(Topic Topic, MessagePosition Position, ulong Counter)> TakeAll(string recipient)
    {
        List<(Topic, MessagePosition, ulong)> taken = [];
        foreach (Topic topic in _topics.Keys.Where(topic => _topics[topic].ContainsKey(recipient)).ToArray())
        {
            foreach ((MessagePosition position, ulong counter) in _topics[topic][recipient].ToArray())
            {
                Remove(recipient, topic, position);
                taken.Add((topic, position, counter));
            }
        }

        return taken;
    }

    public bool HasFor(string recipient) => _topics.Values.Any(recipients => recipients.ContainsKey(recipient));

    public bool HasOverflown(Topic topic) => _overflown.ContainsKey(topic);

    /// <summary>Returns false if the topic has messages that are not listed, so that none of it may be reported as done.</summary>
    public bool TryAddNeeds(TopicNeeds needs)
    {
#if PLANTED
        if (Crypto.Planted.Is("gateway-done-with-undelivered"))
        {
            return !HasOverflown(needs.From.Topic);
        }
#endif
        needs.Messages.AddRange(ListOf(needs.From.Topic).Select(one => one.Position).Distinct());
        return !HasOverflown(needs.From.Topic);
    }

    /// <summary>Gives up the messages of the streams that a purge has not left.</summary>
    /// <remarks>An old purge is told again at each start, so an overflow ends only with one that covers its messages.</remarks>
    public void OnPurged(Cursor kept, ulong? counter)
    {
        foreach ((string recipient, MessagePosition position, _) in ListOf(kept.Topic).ToArray())
        {
            if (!kept.Positions.ContainsKey(position.Stream))
            {
                Remove(recipient, kept.Topic, position);
            }
        }

        if (_overflown.TryGetValue(kept.Topic, out ulong highest) && highest <= counter)
        {
            _overflown.Remove(kept.Topic);
            state.Delete(OverflowKind, kept.Topic.Name);
        }
    }

    public void Clear()
    {
        foreach (Topic topic in _topics.Keys.Union(_overflown.Keys).ToArray())
        {
            OnPurged(new Cursor(topic), ulong.MaxValue);
        }
    }

    private static string KeyOf(string recipient, Topic topic, MessagePosition position) => $"{topic}\0{position}\0{recipient}";

    private IEnumerable<(string Recipient, MessagePosition Position, ulong Counter)> ListOf(Topic topic) =>
        _topics.GetValueOrDefault(topic)?.SelectMany(recipient => recipient.Value, (recipient, one) => (recipient.Key, one.Key, one.Value))
        ?? [];

    private void Insert(string recipient, Topic topic, MessagePosition position, ulong counter)
    {
        _topics.TryAdd(topic, new(StringComparer.Ordinal));
        _topics[topic].TryAdd(recipient, []);
        if (_topics[topic][recipient].TryAdd(position, counter))
        {
            Count++;
        }
    }
}
