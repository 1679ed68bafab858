namespace Bft.Gateway;

/// <summary>A $share subscription: it gives each message to one of its connected members. Callers must hold the state's lock.</summary>
internal sealed class SharedGroup
{
    public const string Kind = "group";

    /// <summary>The members that had room, in the order of their turns.</summary>
    private readonly LinkedList<MqttSession> _ready = []; // bound: the members
    private readonly Dictionary<MqttSession, LinkedListNode<MqttSession>> _members = []; // bound: the limit on sessions
    private int _online;

    public SharedGroup(Filter filter, Func<SharedGroup, DeliveryQueue> createQueue)
    {
        Filter = filter;
        Key = filter.GroupKey;
        Queue = createQueue(this);
    }

    public Filter Filter { get; }

    public string Key { get; }

    public DeliveryQueue Queue { get; }

    public IReadOnlyCollection<MqttSession> Members => _members.Keys;

    public void Join(MqttSession member)
    {
        _members.Add(member, new(member));
        CountOnline(member.Client is null ? 0 : 1);
    }

    public void Leave(MqttSession member)
    {
        _members.Remove(member, out LinkedListNode<MqttSession>? place);
        place!.List?.Remove(place);
        CountOnline(member.Client is null ? 0 : -1);
    }

    public void CountOnline(int change)
    {
        Queue.SetOnline((_online += change) > 0);
        if (change > 0)
        {
            // The ranges stop when the last member goes. One that returns may still have its turn, and then offers nothing.
            Queue.Wake();
        }
    }

    /// <summary>Gives a member that may have room again its turn, and hands out what there is.</summary>
    public void Offer(MqttSession member)
    {
        if (_members[member] is { List: null } place && member.HasRoomForShared)
        {
            _ready.AddLast(place);
            Distribute();
        }
    }

    public void Distribute()
    {
        while (_ready.First is { Value: var member } place)
        {
            bool hasRoom = member.HasRoomForShared;
            if ((hasRoom ? Queue.TryTake() : null) is { } next)
            {
                member.Assign(next, member.Filters[Filter.Text]);
            }
            else if (hasRoom)
            {
                return;
            }

            _ready.RemoveFirst();
            if (member.HasRoomForShared)
            {
                _ready.AddLast(place);
            }
        }
    }
}
