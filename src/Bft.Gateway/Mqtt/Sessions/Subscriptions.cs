using Bft.Protocol.Model;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway;

/// <summary>Adds and removes the filters of MQTT sessions, and keeps the shared groups. Callers must hold the state's lock.</summary>
internal sealed class Subscriptions(
    Router router, SessionFactory factory, TopicSet feeds, NameMap names, Access access, StateStore state, Limits limits,
    Monitoring monitoring)
{
    public static readonly ValueKind<Filter> Kind = new("filter", MqttStateJson.Default.Filter);

    private readonly Dictionary<string, SharedGroup> _groups = new(StringComparer.Ordinal); // bound: the limit on subscriptions
    private HashSet<SharedGroup> _due = []; // bound: the groups
    private int _durableCount;

    /// <summary>Is set when <see cref="Distribute"/> is due.</summary>
    public Signal Due { get; } = new();

    public int Count { get; private set; }

    public IEnumerable<SharedGroup> Groups => _groups.Values;

    /// <summary>Returns the topics and patterns that a filter spans, as far as a user and the gateway's key may read them.</summary>
    public string[] ScopeOf(string pattern, IReadOnlyList<string> read) =>
    [
        .. names.SpannedBy(pattern).SelectMany(topic => User.Intersect(read, topic))
            .Where(topic => topic.EndsWith('*') || (Topic.WhyIllegal(topic) is null && feeds.MayRead(new Topic(topic))))
            .Distinct(StringComparer.Ordinal),
    ];

    /// <summary>Tells whether a user may still read all that a session gets and holds.</summary>
    public bool Allows(MqttSession session, User user) => ReferenceEquals(session.User, user) || (
        session.Queue.Topics.All(user.MayRead)
        && session.Filters.Values.All(filter =>
            (filter.IsShared ? filter.Topics : ScopeOf(filter.Pattern, session.User.Read))
            .All(topic => filter.IsShared ? user.MayReadWhole(topic) : User.Covers(user.Read, topic))));

    /// <summary>Moves a session to the shared groups that fit its user's present rights and the gateway's present topics.</summary>
    public void Regroup(MqttSession session)
    {
        if (session.Groups.Count == 0 || access.Find(session.User.Name) is not { } user || !Allows(session, user))
        {
            return;
        }

        foreach (Filter old in session.Groups.Keys.Select(text => session.Filters[text]).ToArray())
        {
            Filter filter = old with { Topics = ScopeOf(old.Pattern, user.Read) };
            if (filter.Topics.Length > 0 && filter.Topics.All(user.MayReadWhole) && filter.GroupKey != old.GroupKey)
            {
                Add(session, filter);
                Save(session, filter.Text);
                session.Wake();
            }
        }
    }

    public MqttSubscribeReasonCode Subscribe(MqttSession session, MqttTopicFilter wanted, uint id)
    {
        if (Filter.PatternOf(wanted.Topic) is not { } pattern || !NameMap.IsText(pattern))
        {
            return Refuse(Reason.InvalidFilter, $"is invalid, or longer than {Limits.FilterBytes} bytes");
        }

        // After a crash, a reused packet identifier would make a QoS 2 client discard a new message.
        int qos = Math.Min((int)wanted.QualityOfServiceLevel, session.Queue.IsSaved ? 1 : 2);
        string[] scope = ScopeOf(pattern, session.User.Read);
        Filter filter = new(wanted.Topic, qos, wanted.NoLocal, wanted.RetainAsPublished, id, pattern == wanted.Topic ? [] : scope);
        bool isNew = !session.Filters.ContainsKey(filter.Text);
        if (filter is { IsShared: true, NoLocal: true })
        {
            throw new MqttRefusal(Reason.ProtocolError, "A shared subscription cannot have No Local.");
        }

        MqttSubscribeReasonCode? refusal =
            scope.Length == 0 ? Refuse(Reason.NotAuthorized, "matches no topic of this gateway that the user may read")
            : filter.IsShared && !scope.All(session.User.MayReadWhole)
                ? Refuse(Reason.NotAuthorized, "would share dead letters, which needs the right to read all topics")
            : !isNew ? null
            : !feeds.AreReady(scope) ? Refuse(Reason.UnspecifiedError, "cannot start, because its topic cannot be read yet")
            : session.Filters.Count >= limits.SessionSubscriptions ? Refuse(Reason.QuotaExceeded, "exceeds --limit session-subscriptions")
            : (session.Queue.IsSaved ? _durableCount : Count - _durableCount) >= limits.Subscriptions
                ? Refuse(Reason.QuotaExceeded, "exceeds --limit subscriptions")
            : session.Queue.IsSaved && !state.HasRoom ? Refuse(Reason.QuotaExceeded, "does not fit the gateway's own topic")
            : null;
        if (refusal is { } code)
        {
            return code;
        }

        Add(session, filter);
        Save(session, filter.Text);
        if (isNew && !filter.IsShared)
        {
            session.Queue.OnFilterAdded(filter);
        }

        if (!filter.IsShared && (wanted.RetainHandling == MqttRetainHandling.SendAtSubscribe
            || (isNew && wanted.RetainHandling == MqttRetainHandling.SendAtSubscribeIfNewSubscriptionOnly)))
        {
            session.Queue.SendRetained(filter);
        }

        return (MqttSubscribeReasonCode)qos;

        MqttSubscribeReasonCode Refuse(Reason reason, string why)
        {
            monitoring.OnRefused($"'{session.ClientId}'", $"The filter '{wanted.Topic}' {why}.");
            return (MqttSubscribeReasonCode)reason;
        }
    }

    public bool Unsubscribe(MqttSession session, string text)
    {
        if (!session.Filters.Remove(text, out Filter? filter))
        {
            return false;
        }

        CountFilters(session, -1);
        session.NoLocalFilters -= filter.NoLocal ? 1 : 0;
        Save(session, text);
        if (filter.IsShared)
        {
            Leave(session, text);
        }
        else
        {
            router.Remove(session.Queue, filter);
            session.Queue.OnFilterRemoved(text);
        }

        return true;
    }

    /// <summary>Adds or replaces a filter in memory.</summary>
    public void Add(MqttSession session, Filter filter)
    {
        Filter? old = session.Filters.GetValueOrDefault(filter.Text);
        session.Filters[filter.Text] = filter;
        session.NoLocalFilters += (filter.NoLocal ? 1 : 0) - (old?.NoLocal == true ? 1 : 0);
        CountFilters(session, old is null ? 1 : 0);
        if (!filter.IsShared)
        {
            router.Add(session.Queue, filter);
            if (old is not null && old with { Topics = filter.Topics } != filter)
            {
                session.Queue.OnFilterReplaced(old);
            }
        }
        else if (old?.GroupKey != filter.GroupKey)
        {
            if (!_groups.TryGetValue(filter.GroupKey, out SharedGroup? group))
            {
                group = _groups[filter.GroupKey] = factory.CreateGroup(filter, OnDue);
                router.Add(group.Queue, filter);
            }

            Leave(session, filter.Text, heir: group.Queue);
            (session.Groups[filter.Text] = group).Join(session);
        }
    }

    public void Save(MqttSession session, string text)
    {
        if (!session.Queue.IsSaved)
        {
            return;
        }

        string key = $"{session.ClientId}\0{text}";
        if (session.Filters.TryGetValue(text, out Filter? filter))
        {
            state.Put(Kind, key, filter);
        }
        else
        {
            state.Delete(Kind, key);
        }
    }

    /// <summary>Hands out what has come for the groups. One that has lost messages ends with the sessions of its members.</summary>
    public void Distribute()
    {
        foreach (SharedGroup group in _due.Count == 0 ? [] : Interlocked.Exchange(ref _due, []))
        {
            group.Distribute();
            if (group.Members.Count == 0)
            {
                group.Queue.Clear(); // One who had left has returned messages.
            }

            foreach (MqttSession member in group.Queue is { HasGap: true, IsEmpty: true } ? group.Members.ToArray() : [])
            {
                member.Queue.OnGap();
                Unsubscribe(member, group.Filter.Text);
            }
        }
    }

    private void OnDue(SharedGroup group)
    {
        if (_due.Add(group))
        {
            Due.Set();
        }
    }

    /// <summary>A member that changes groups takes its messages in flight along, and the last one all that waits.</summary>
    private void Leave(MqttSession session, string text, DeliveryQueue? heir = null)
    {
        if (session.Groups.Remove(text, out SharedGroup? group))
        {
            group.Leave(session);
            foreach (Outgoing sent in session.Unacknowledged.Where(sent => sent.Queue == group.Queue))
            {
                sent.MoveTo(heir?.MayRead(sent.Entry.Topic) == true ? heir : group.Queue);
            }

            if (group.Members.Count == 0)
            {
                _groups.Remove(group.Key);
                router.Remove(group.Queue, group.Filter);
                heir?.TakeOver(group.Queue);
                group.Queue.Clear();
            }
        }
    }

    /// <summary>The filters of durable sessions count apart, so that offline ones lock out no other client.</summary>
    private void CountFilters(MqttSession session, int change)
    {
        Count += change;
        _durableCount += session.Queue.IsSaved ? change : 0;
    }
}
