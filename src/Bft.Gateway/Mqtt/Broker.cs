using Bft.Protocol.Model;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway;

/// <summary>The MQTT sessions and their subscriptions. Call its methods under the hub's lock, except for the loop.</summary>
internal sealed class Broker(Hub hub)
{
    private readonly Dictionary<string, Session> _sessions = new(StringComparer.Ordinal); // bound: Limits.Sessions
    private readonly Dictionary<string, SharedGroup> _groups = new(StringComparer.Ordinal); // bound: Limits.SharedGroups
    private long _publishBytes;

    public Hub Hub => hub;

    public MessageMap Messages { get; } = new(hub);

    public Wills Wills { get; } = new(hub);

    public int SessionCount => _sessions.Count;

    /// <summary>Counts the bytes of all clients that wait for a certificate, and returns their sum. Any thread may call it.</summary>
    public long CountPublishBytes(long change) => Interlocked.Add(ref _publishBytes, change);

    public void Load()
    {
        hub.State.Load<SharedGroup.Saved>(SharedGroup.Kind, saved =>
        {
            SharedGroup group = new(hub, saved.Filter);
            group.Readers.Restore(saved.Cursors);
            _groups[group.Key] = group;
        });
        hub.State.Load<Session.Saved>(Session.Kind, saved =>
        {
            Session session = new(hub, saved.ClientId, saved.User)
            {
                ExpirySeconds = saved.ExpirySeconds,
                OfflineSince = saved.OfflineSince ?? DateTimeOffset.UtcNow,
                Origin = saved.Origin,
            };
            session.Readers.Restore(saved.Cursors);
            if (saved.Filters.Any(filter => filter.IsShared && !_groups.ContainsKey(filter.GroupKey)))
            {
                throw new FormatException("The position of a shared subscription is lost.");
            }

            Array.ForEach(saved.Filters, filter => Add(session, filter));
            _sessions[session.ClientId] = session;
        });
        Array.ForEach([.. _groups.Values], RemoveIfEmpty);
    }

    public async Task RunAsync()
    {
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(250));
        while (await timer.WaitForNextTickAsync(CancellationToken.None) && !hub.Stopping.IsCancellationRequested)
        {
            lock (hub.Gate)
            {
                Wills.SendDue();
                Array.ForEach([.. _sessions.Values.Where(session => session.IsExpired)], End);
            }
        }
    }

    /// <summary>Gives a connection its session. The task completes when the disk agrees with the answer.</summary>
    /// <exception cref="MqttRefusal">The session belongs to another user, or there are too many.</exception>
    public (Session Session, bool IsPresent, Task Saved) Connect(MqttConnection connection, string clientId, User user, bool isClean, uint expiry, int window)
    {
        Session? old = _sessions.GetValueOrDefault(clientId);
        if (old is null ? _sessions.Count >= Limits.Sessions : old.UserName != user.Name && hub.Options.Users is not null && old.UserName.Length > 0)
        {
            throw old is null
                ? new MqttRefusal(Reason.QuotaExceeded, $"The gateway has reached its limit of {Limits.Sessions} sessions.")
                : new MqttRefusal(Reason.NotAuthorized, "The client identifier belongs to another user.");
        }

        bool wasDurable = old is { IsDurable: true };
        old?.Connection?.End(new MqttRefusal(Reason.TakenOver, "Another connection has used the same client identifier."));
        bool isPresent = !isClean && old is { IsDurable: true, IsExpired: false } && old.UserName == user.Name
            && old.Filters.Values.All(filter => filter.Topics.All(name => MayRead(user, new Topic(name))));
        if (!isPresent && old is not null)
        {
            End(old);
        }

        Session session = _sessions[clientId] = isPresent ? old! : new Session(hub, clientId, user.Name);
        bool isUnchanged = isPresent ? session.ExpirySeconds == expiry : !wasDurable && expiry == 0;
        Wills.Cancel(session);
        session.ExpirySeconds = expiry;
        session.Attach(connection, window);
        if (isPresent)
        {
            session.SaveSoon();
        }

        return (session, isPresent, isUnchanged ? Task.CompletedTask : session.SaveAsync());
    }

    public void Disconnect(Session session)
    {
        bool hasGap = session.HasGap;
        session.Detach();
        if (hasGap)
        {
            hub.Monitoring.Log.SessionLost(session.ClientId);
        }

        if (hasGap || !session.IsDurable)
        {
            End(session);
        }
        else
        {
            session.SaveSoon();
        }
    }

    public MqttSubscribeReasonCode Subscribe(Session session, User user, MqttTopicFilter wanted, uint id)
    {
        if (Filter.PatternOf(wanted.Topic) is not { } pattern)
        {
            return Refuse(Reason.InvalidFilter, "is invalid, or longer than 255 bytes");
        }

        TopicFeed[] feeds = [.. hub.Names.SpannedBy(pattern).Where(topic => MayRead(user, topic)).Select(topic => hub.Feeds[topic])];

        // After a crash, a reused packet identifier would make a QoS 2 client discard a new message.
        int qos = Math.Min((int)wanted.QualityOfServiceLevel, session.IsDurable ? 1 : 2);
        Filter filter = new(wanted.Topic, qos, wanted.NoLocal, wanted.RetainAsPublished, id, [.. feeds.Select(feed => feed.Topic.Name)]);
        bool isNew = !session.Filters.ContainsKey(filter.Text);
        if (filter is { IsShared: true, NoLocal: true })
        {
            throw new MqttRefusal(Reason.ProtocolError, "A shared subscription cannot have No Local.");
        }

        MqttSubscribeReasonCode? refusal = feeds.Length == 0 ? Refuse(Reason.NotAuthorized, "matches no topic of this gateway that the user may read")
            : isNew && feeds.Any(feed => !feed.Ready.IsCompleted) ? Refuse(Reason.UnspecifiedError, "cannot start, because too few witnesses answer")
            : (isNew && session.Filters.Count >= Limits.SubscriptionsPerSession)
                || (filter.IsShared && _groups.Count >= Limits.SharedGroups && !_groups.ContainsKey(filter.GroupKey))
                ? Refuse(Reason.QuotaExceeded, "exceeds the limit on subscriptions")
            : null;
        if (refusal is { } code)
        {
            return code;
        }

        Add(session, filter);
        session.FollowFilters();
        if (!filter.IsShared && (wanted.RetainHandling == MqttRetainHandling.SendAtSubscribe
            || (isNew && wanted.RetainHandling == MqttRetainHandling.SendAtSubscribeIfNewSubscriptionOnly)))
        {
            session.SendRetained(filter, feeds.SelectMany(feed => feed.Retained.All).Where(filter.Matches));
        }

        return (MqttSubscribeReasonCode)qos;

        MqttSubscribeReasonCode Refuse(Reason reason, string why)
        {
            hub.Monitoring.OnRefused(session.ClientId, $"The filter '{wanted.Topic}' {why}.");
            return (MqttSubscribeReasonCode)reason;
        }
    }

    public bool Unsubscribe(Session session, string filter)
    {
        bool wasSubscribed = session.Filters.Remove(filter);
        Leave(session, filter);
        session.StopRetained(filter);
        session.FollowFilters();
        return wasSubscribed;
    }

    private bool MayRead(User user, Topic topic) => user.MayRead(topic) && hub.Feeds.ContainsKey(topic);

    private void Add(Session session, Filter filter)
    {
        session.Filters[filter.Text] = filter;
        if (!filter.IsShared || session.Groups.GetValueOrDefault(filter.Text)?.Key == filter.GroupKey)
        {
            return;
        }

        Leave(session, filter.Text);
        if (!_groups.TryGetValue(filter.GroupKey, out SharedGroup? group))
        {
            group = _groups[filter.GroupKey] = new SharedGroup(hub, filter);
            group.Readers.Follow(filter.Topics);
        }

        session.Groups[filter.Text] = group;
        group.Members.Add(session);
        group.OnMembersChanged();
    }

    private void Leave(Session session, string filter)
    {
        if (session.Groups.Remove(filter, out SharedGroup? group))
        {
            group.Members.Remove(session);
            group.OnMembersChanged();
            RemoveIfEmpty(group);
        }
    }

    private void RemoveIfEmpty(SharedGroup group)
    {
        if ((group.Members.Count == 0 || group.Readers.HasGap) && _groups.GetValueOrDefault(group.Key) == group)
        {
            _groups.Remove(group.Key);
            group.SaveSoon();
        }
    }

    private void End(Session session)
    {
        if (_sessions.GetValueOrDefault(session.ClientId) == session)
        {
            _sessions.Remove(session.ClientId);
            session.ExpirySeconds = 0;
            session.SaveSoon();
            Array.ForEach([.. session.Groups.Keys], filter => Leave(session, filter));
            Wills.Send(session);
        }
    }
}
