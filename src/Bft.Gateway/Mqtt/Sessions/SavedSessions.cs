using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>Restores the MQTT sessions with their filters, groups and queues, from either version of the saved state.</summary>
internal sealed class SavedSessions(Router router, Subscriptions subscriptions)
{
    private readonly Hub _hub = router.Hub;
    private readonly Dictionary<string, MqttSession> _sessions = new(StringComparer.Ordinal);
    private Dictionary<string, DeliveryQueue> _queues = new(StringComparer.Ordinal);

    public Dictionary<string, MqttSession> Load()
    {
        _hub.State.Load<MqttSession.Saved>(MqttSession.Kind, (clientId, saved) =>
        {
            MqttSession session = Add(
                clientId, new User(saved.User, [], saved.Read), saved.ExpirySeconds, saved.OfflineSince, saved.Origin);
            Array.ForEach(saved.Unreleased, id => session.Unreleased[id] = Task.CompletedTask);
            Array.ForEach(saved.InJournal ?? [], id => session.Unreleased[id] = _hub.Unfinished.Certified);
        });
        _hub.State.Load<Filter>(Subscriptions.Kind, (key, filter) => subscriptions.Add(
            _sessions.GetValueOrDefault(key.Split('\0')[0]) ?? throw new FormatException("Its session is lost."), filter));
        _queues = _sessions.Values.Select(session => session.Queue).Concat(subscriptions.Groups.Select(group => group.Queue))
            .ToDictionary(queue => queue.Key, StringComparer.Ordinal);
        LoadDeliveries();
        LoadPositions();
        Migrate();
        return _sessions;
    }

    private MqttSession Add(string clientId, User user, uint expiry, DateTimeOffset? offlineSince, byte[] origin)
    {
        MqttSession session = _sessions[clientId] = new(router, clientId, user, isDurable: true, origin)
        {
            ExpirySeconds = expiry,
            OfflineSince = offlineSince ?? _hub.Time.GetUtcNow(),
        };
        if (offlineSince is null)
        {
            session.OnChanged();
        }

        return session;
    }

    /// <summary>A group whose members were all transient has no queue any more, and that is no damage.</summary>
    private DeliveryQueue? QueueOf(string queue, string kind, string key)
    {
        if (!_queues.TryGetValue(queue, out DeliveryQueue? found))
        {
            _hub.State.Put(kind, key, null);
        }

        return found;
    }

    private void LoadDeliveries()
    {
        Dictionary<long, (string Key, Entry Entry)> messages = [];
        _hub.State.Load<Outgoing.SavedMessage>(Outgoing.MessageKind, (key, saved) =>
        {
            Message message = new(saved.Payload) { Subject = saved.Subject, ContentType = saved.ContentType, Headers = saved.Headers };
            Entry entry = Entry.Restore(new Topic(saved.Topic), new PublicKey(Convert.FromHexString(saved.Publisher)), message, _hub.Names);
            entry.Counter = saved.Counter;
            messages[entry.SavedAs = _hub.RestoreNumber(key)] = (key, entry);
        });
        _hub.State.Load<Outgoing.Saved>(Outgoing.Kind, (key, saved) =>
        {
            long number = _hub.RestoreNumber(key);
            if (QueueOf(saved.Queue, Outgoing.Kind, key) is not { } queue)
            {
                return;
            }

            if (messages.GetValueOrDefault(saved.Message).Entry is not { Name: not null } entry)
            {
                queue.OnGap();
                throw new FormatException("Its message is lost, or has no name at this gateway now.");
            }

            queue.Return(Outgoing.Restore(queue, entry, number, saved));
        });
        foreach ((string key, _) in messages.Values.Where(message => message.Entry.SavedHolders == 0))
        {
            _hub.State.Put(Outgoing.MessageKind, key, null);
        }
    }

    private void LoadPositions()
    {
        _hub.State.Load<bool>(DeliveryQueue.GapKind, (key, _) => QueueOf(key, DeliveryQueue.GapKind, key)?.OnGap());
        _hub.State.Load<Backlog.Saved>(Backlog.Kind, (key, saved) =>
        {
            _hub.State.Put(Backlog.Kind, key, null); // A backlog that goes on saves itself again.
            Backlog? backlog = _queues.GetValueOrDefault(saved.Queue) is { } queue ? FallBehind(queue, Cursors.Parse(saved.Cursor)) : null;
            foreach ((string filter, byte[] start) in saved.Starts)
            {
                backlog?.Begin(filter, Cursors.Parse(start));
            }

            Array.ForEach(saved.Replaced ?? [], one => backlog?.Replace(one.Old, Cursors.Parse(one.Until)));
        });
        _hub.State.Load<RetainedRun.Saved>(RetainedRun.Kind, (key, saved) =>
        {
            _hub.State.Put(RetainedRun.Kind, key, null);
            if (_sessions.GetValueOrDefault(saved.Queue.Split('/', 2)[^1]) is { } session
                && session.Filters.GetValueOrDefault(saved.Filter) is { } filter)
            {
                session.Queue.SendRetained(RetainedRun.Restore(session.Queue, filter, saved));
            }
        });
    }

    private Backlog? FallBehind(DeliveryQueue queue, Cursor position)
    {
        if (_hub.Topics.Find(position.Topic) is { } feed)
        {
            return queue.FallBehind(feed, position);
        }

        queue.OnGap(); // The gateway no longer serves the topic.
        return null;
    }

    /// <summary>The first version kept a position in each topic, and no messages.</summary>
    private void Migrate()
    {
        Dictionary<string, Cursor[]> groups = new(StringComparer.Ordinal);
        _hub.OldFiles.Load<Version1Group>(
            SharedGroup.Kind, saved => groups[saved.Filter.GroupKey] = [.. saved.Cursors.Select(Cursors.Parse)]);
        _hub.OldFiles.Load<Version1Session>(MqttSession.Kind, saved =>
        {
            Cursor[] positions = [.. saved.Cursors.Select(Cursors.Parse)];
            if (saved.Filters.Any(filter => filter.IsShared && !groups.ContainsKey(filter.GroupKey)))
            {
                throw new FormatException("The position of a shared subscription is lost.");
            }

            User user = new(saved.User, [], [.. saved.Filters.SelectMany(filter => filter.Topics).Distinct(StringComparer.Ordinal)]);
            MqttSession session = Add(saved.ClientId, user, saved.ExpirySeconds, saved.OfflineSince, saved.Origin);
            foreach (Filter filter in saved.Filters)
            {
                subscriptions.Add(session, filter.IsShared ? filter : filter with { Topics = [] });
                subscriptions.Save(session, filter.Text);
            }

            Array.ForEach(positions, position => FallBehind(session.Queue, position));
            session.OnChanged();
        });
        foreach (SharedGroup group in subscriptions.Groups)
        {
            Array.ForEach(groups.GetValueOrDefault(group.Key, []), position => FallBehind(group.Queue, position));
        }
    }

    internal sealed record Version1Group(Filter Filter, byte[][] Cursors);

    internal sealed record Version1Session(
        string ClientId, string User, uint ExpirySeconds, DateTimeOffset? OfflineSince, byte[] Origin, Filter[] Filters, byte[][] Cursors);
}
