using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>G11: the messages that the gateway could not pass on, and so is not done with. Callers must hold the lock.</summary>
/// <remarks>
/// Any publisher can send such a message, so the later ones do not wait for it. Its position is saved with its recipient,
/// whose name must be unique among all protocols, and counts as needed (U2). Each start offers it to that recipient again,
/// because the gateway may then have the key or a higher limit.
/// </remarks>
internal sealed class UndeliveredMessages(
    TopicSet feeds, TopicSource source, TopicHolds holds, EntryDecoder decoder, StateStore state, StateLock stateLock,
    GatewayOptions options, Monitoring monitoring, TimeProvider time)
{
    private const int MessagesPerFetch = 32;

    private readonly UndeliveredList _list = new(state);

    public IReadOnlyCollection<Topic> Topics => _list.Topics;

    public bool HasFor(string recipient) => _list.HasFor(recipient);

    public void Load()
    {
        _list.Load();
        if (options.DiscardsUndelivered)
        {
            _list.Clear();
        }

        feeds.OnPurged += _list.OnPurged;
        holds.OnAsked += needs => needs.NeedsAll |= !_list.TryAddNeeds(needs);
        monitoring.Gauge(
            "bft_gateway_undelivered_messages", () => _list.Count, "Messages that are kept because they could not be passed on.");
    }

    /// <summary>Notes that a recipient has not got a message. One that has expired is not kept.</summary>
    public void Keep(string recipient, Entry entry, string reason)
    {
        if (entry.Envelope.Expires <= time.GetUtcNow())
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
            monitoring.OnUndelivered(entry.Topic, entry.Position, recipient, reason);
        }
        else
        {
            monitoring.OnDropped(entry.Topic, $"{recipient} will not get {entry.Position} ({reason}).");
        }
    }

    /// <summary>Returns false if the message will not be offered again.</summary>
    public bool Keep(string recipient, Topic topic, MessagePosition position, ulong counter)
    {
        if (options.DiscardsUndelivered)
        {
            return false;
        }

        bool hadOverflown = _list.HasOverflown(topic);
        bool isListed = _list.TryAdd(recipient, topic, position, counter);
        if (!isListed && !hadOverflown)
        {
            monitoring.Log.TooManyUndelivered(topic.Name);
        }

        return isListed;
    }

    /// <summary>Gives up the messages of a recipient that has ended, or passes them on to its successor.</summary>
    public void OnEnded(string recipient, string? successor = null)
    {
        foreach ((Topic topic, MessagePosition position, ulong counter) in _list.TakeAll(recipient))
        {
            if (successor is not null)
            {
                Keep(successor, topic, position, counter);
            }
        }
    }

    /// <summary>Reads a topic's messages again, in each publisher's order. The caller must not hold the lock.</summary>
    /// <param name="topic">The topic.</param>
    /// <param name="isOwn">Chooses the recipients.</param>
    /// <param name="offer">Is called under the lock with a recipient and its message, which it must take or keep again.</param>
    /// <param name="cancellationToken">Leaves the rest to the next run.</param>
    public async Task RetryAsync(Topic topic, Predicate<string> isOwn, Action<string, Entry> offer, CancellationToken cancellationToken)
    {
        await feeds.WaitUntilAsync(() => feeds.AreReady([topic.Name]), cancellationToken);
        ILookup<MessagePosition, string> recipients = stateLock.Locked(
            () => _list.InOrder(topic).Where(one => isOwn(one.Recipient)).ToLookup(one => one.Position, one => one.Recipient));
        foreach (MessagePosition[] some in recipients.Select(same => same.Key).Chunk(MessagesPerFetch))
        {
            if (await FetchAsync(topic, some, cancellationToken) is not { } found)
            {
                return;
            }

            foreach (MessagePosition position in some)
            {
                using (stateLock.Enter())
                {
                    // One that is not found is deleted, because its topic does not wait for the gateway.
                    foreach (string recipient in recipients[position])
                    {
                        if (_list.Remove(recipient, topic, position) && found.TryGetValue(position, out Entry? entry))
                        {
                            offer(recipient, entry);
                        }
                    }
                }
            }
        }
    }

    /// <summary>Returns null if the gateway does not read the topic now.</summary>
    private async Task<Dictionary<MessagePosition, Entry>?> FetchAsync(
        Topic topic, MessagePosition[] positions, CancellationToken cancellationToken)
    {
        if (stateLock.Locked(() => feeds.Find(topic) is { IsBarred: false } feed ? feed.Head.Copy() : null) is not { } read)
        {
            return null;
        }

        Dictionary<MessagePosition, Entry> found = [];
        await source.RetryFor(topic).RunAsync(
            token => source.CatchUpSlots.RunAsync(slot => holds.Of(topic).FetchAsync(read, positions, OnFound, slot), () => false, token),
            cancellationToken);
        return found;

        void OnFound(Delivery delivery) => found[delivery.MessagePosition] = decoder.Decode(delivery);
    }
}
