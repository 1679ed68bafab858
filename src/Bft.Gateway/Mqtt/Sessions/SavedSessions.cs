using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>Restores the MQTT sessions with their filters, groups and queues.</summary>
/// <remarks>Nothing is committed before all is restored, so a start that is refused leaves the state as it was.</remarks>
internal sealed class SavedSessions(
    SessionFactory factory, Subscriptions subscriptions, TopicSet feeds, RetainedStore retained, EntryDecoder decoder,
    SerialNumbers numbers, NameMap names, StateStore state, GatewayOptions options, Monitoring monitoring, TimeProvider time)
{
    private readonly Dictionary<string, MqttSession> _sessions = new(StringComparer.Ordinal);
    private Dictionary<string, DeliveryQueue> _queues = new(StringComparer.Ordinal);

    public Dictionary<string, MqttSession> Load()
    {
        state.Load(MqttSession.Kind, (clientId, saved) =>
        {
            MqttSession session = Add(
                clientId, new User(saved.User, [], saved.Read), saved.ExpirySeconds, saved.OfflineSince, saved.Origin);
            session.Unreleased.Restore(saved.Unreleased, saved.Released);
            session.IsNew = saved.IsNew;
        });
        state.Load(Subscriptions.Kind, (key, filter) => subscriptions.Add(
            _sessions.GetValueOrDefault(key.Split('\0')[0]) ?? throw new FormatException("Its session is lost."), filter));
        _queues = _sessions.Values.Select(session => session.Queue).Concat(subscriptions.Groups.Select(group => group.Queue))
            .ToDictionary(queue => queue.Key, StringComparer.Ordinal);
        LoadDeliveries();
        LoadPositions();
        _queues.Clear(); // It would keep the queues of sessions that end later.
        return _sessions;
    }

    private MqttSession Add(string clientId, User user, uint expiry, DateTimeOffset? offlineSince, byte[] origin)
    {
        MqttSession session = _sessions[clientId] = factory.CreateSession(clientId, user, isDurable: true, origin);
        session.ExpirySeconds = expiry;
        session.OfflineSince = offlineSince ?? time.GetUtcNow();
        if (offlineSince is null)
        {
            session.OnChanged();
        }

        return session;
    }

    /// <summary>A group whose members were all transient has no queue any more, and that is no damage.</summary>
    private DeliveryQueue? QueueOf<T>(string queue, ValueKind<T> kind, string key)
    {
        if (!_queues.TryGetValue(queue, out DeliveryQueue? found))
        {
            state.Delete(kind, key);
        }

        return found;
    }

    private void LoadDeliveries()
    {
        Dictionary<long, (string Key, Entry Entry)> messages = [];
        state.Load(Outgoing.MessageKind, (key, saved) =>
        {
            Message message = new(saved.Payload) { Subject = saved.Subject, ContentType = saved.ContentType, Headers = saved.Headers };
            PublicKey publisher = new(Convert.FromHexString(saved.Publisher));
            Entry entry = decoder.Restore(new Topic(saved.Topic), publisher, message);
            entry.Counter = saved.Counter;
            entry.Place = OrderPosition.TryParse(saved.OrderPosition, out OrderPosition position) ? new OrderPlace(position) : null;
            messages[entry.SavedAs = numbers.Restore(key)] = (key, entry);
        });
        state.Load(Outgoing.Kind, (key, saved) =>
        {
            long number = numbers.Restore(key);
            if (QueueOf(saved.Queue, Outgoing.Kind, key) is not { } queue)
            {
                return;
            }

            if (messages.GetValueOrDefault(saved.Message).Entry is not { } entry)
            {
                queue.OnGap();
                throw new FormatException("Its message is lost.");
            }

            if (entry.Name is null)
            {
                GiveUpUnserved(entry.Topic);
                state.Delete(Outgoing.Kind, key);
                return;
            }

            queue.Return(Outgoing.Restore(queue, entry, number, saved));
        });
        foreach ((string key, _) in messages.Values.Where(message => message.Entry.SavedDeliveries == 0))
        {
            state.Delete(Outgoing.MessageKind, key);
        }
    }

    private void LoadPositions()
    {
        state.Load(DeliveryQueue.GapKind, (key, _) => QueueOf(key, DeliveryQueue.GapKind, key)?.OnGap());
        state.Load(UnreadRange.Kind, (key, saved) =>
        {
            state.Delete(UnreadRange.Kind, key); // An unread range that goes on saves itself again.
            UnreadRange? range = _queues.GetValueOrDefault(saved.Queue) is { } queue ? FallBehind(queue, Cursors.Parse(saved.Cursor)) : null;
            foreach ((string filter, byte[] start) in saved.Starts)
            {
                range?.Begin(filter, Cursors.Parse(start));
            }

            Array.ForEach(saved.Replaced ?? [], one => range?.Replace(one.Old, Cursors.Parse(one.Until)));
        });
        state.Load(RetainedRun.Kind, (key, saved) =>
        {
            state.Delete(RetainedRun.Kind, key);
            if (_sessions.GetValueOrDefault(saved.Queue.Split('/', 2)[^1]) is { } session
                && session.Filters.GetValueOrDefault(saved.Filter) is { } filter)
            {
                session.Queue.SendRetained(RetainedRun.Restore(session.Queue, retained, filter, saved));
            }
        });
    }

    private UnreadRange? FallBehind(DeliveryQueue queue, Cursor position)
    {
        if (feeds.Find(position.Topic) is { } feed)
        {
            return queue.FallBehind(feed, position);
        }

        if (names.Serves(position.Topic))
        {
            queue.OnGap(); // The key may no longer read the topic.
        }
        else
        {
            GiveUpUnserved(position.Topic);
        }

        return null;
    }

    /// <exception cref="GatewayException">Nobody has asked for the loss.</exception>
    private void GiveUpUnserved(Topic topic)
    {
        if (!options.DiscardsUnserved && !feeds.IsRemoved(topic))
        {
            throw new GatewayException(
                $"MQTT sessions wait for messages of the topic '{topic}', which this gateway would not serve under their names. "
                + "Start with the --topic and --root of the last run, or give those messages up with --discard-unserved.");
        }

        monitoring.OnDropped(topic, "it waited for a session, and the gateway no longer serves its name.");
    }
}
