using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway;

/// <summary>Adds and removes the filters of MQTT sessions, and keeps the shared groups. The broker owns it.</summary>
internal sealed class Subscriptions(Broker broker, Hub hub)
{
    private readonly Dictionary<string, SharedGroup> _groups = new(StringComparer.Ordinal); // bound: Limits.SharedGroups

    /// <summary>Returns the saved sessions, each with its filters and groups.</summary>
    public Dictionary<string, MqttSession> Load()
    {
        hub.State.Load<SharedGroup.Saved>(SharedGroup.Kind, saved =>
        {
            SharedGroup group = new(broker, saved.Filter);
            group.Readers.Restore(saved.Cursors);
            _groups[group.Key] = group;
        });
        Dictionary<string, MqttSession> sessions = new(StringComparer.Ordinal);
        hub.State.Load<MqttSession.Saved>(MqttSession.Kind, saved =>
        {
            MqttSession session = new(broker, saved.ClientId, saved.User)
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
            sessions[session.ClientId] = session;
        });
        Array.ForEach([.. _groups.Values], RemoveIfEmpty);
        return sessions;
    }

    public MqttSubscribeReasonCode Subscribe(MqttSession session, User user, MqttTopicFilter wanted, uint id)
    {
        if (Filter.PatternOf(wanted.Topic) is not { } pattern)
        {
            return Refuse(Reason.InvalidFilter, "is invalid, or longer than 255 bytes");
        }

        TopicFeed[] feeds = [.. hub.Names.SpannedBy(pattern).Where(topic => MayRead(user, topic)).Select(topic => hub.FeedOf(topic)!)];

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
        (Entry[] Retained, Cursor Head)[] starts = [];
        if (!filter.IsShared && (wanted.RetainHandling == MqttRetainHandling.SendAtSubscribe
            || (isNew && wanted.RetainHandling == MqttRetainHandling.SendAtSubscribeIfNewSubscriptionOnly)))
        {
            starts = [.. feeds.Select(feed => feed.Retained(filter.Matches))];
            session.SendRetained(filter, starts.SelectMany(start => start.Retained));
        }

        session.FollowFilters([.. starts.Select(start => start.Head)]);
        return (MqttSubscribeReasonCode)qos;

        MqttSubscribeReasonCode Refuse(Reason reason, string why)
        {
            hub.Monitoring.OnRefused(session.ClientId, $"The filter '{wanted.Topic}' {why}.");
            return (MqttSubscribeReasonCode)reason;
        }
    }

    public bool Unsubscribe(MqttSession session, string filter)
    {
        bool wasSubscribed = session.Filters.Remove(filter);
        Leave(session, filter);
        session.StopRetained(filter);
        session.FollowFilters();
        return wasSubscribed;
    }

    public bool MayRead(User user, Topic topic) => user.MayRead(topic) && hub.FeedOf(topic) is not null;

    private void Add(MqttSession session, Filter filter)
    {
        session.Filters[filter.Text] = filter;
        if (!filter.IsShared || session.Groups.GetValueOrDefault(filter.Text)?.Key == filter.GroupKey)
        {
            return;
        }

        Leave(session, filter.Text);
        if (!_groups.TryGetValue(filter.GroupKey, out SharedGroup? group))
        {
            group = _groups[filter.GroupKey] = new SharedGroup(broker, filter);
            group.Readers.Follow(filter.Topics);
        }

        session.Groups[filter.Text] = group;
        group.Members.Add(session);
        group.OnMembersChanged();
    }

    public void Leave(MqttSession session, string filter)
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
            group.File.SaveSoon();
        }
    }
}
