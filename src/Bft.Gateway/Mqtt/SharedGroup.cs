namespace Bft.Gateway;

/// <summary>A $share subscription: it gives each message to one of its connected members. The broker owns it.</summary>
internal sealed class SharedGroup
{
    public const string Kind = "group";

    private readonly Queue<Outgoing> _returned = new(); // bound: the claims of the readers
    private volatile MqttSession[] _online = []; // A feed reads it on any thread, to wake the members.
    private int _turn;

    public SharedGroup(Broker broker, Filter filter)
    {
        (Filter, Key) = (filter, filter.GroupKey);
        Readers = new ReaderSet(broker.Hub, () => Array.ForEach(_online, member => member.Wake()));
        File = broker.FileOf(Kind, Key, () => Members.Any(member => member.IsDurable) ? new Saved(Filter, Readers.Snapshot()) : null);
    }

    public StateFolder.Item File { get; }

    public Filter Filter { get; }

    public string Key { get; }

    public ReaderSet Readers { get; }

    public HashSet<MqttSession> Members { get; } = []; // bound: Limits.Sessions

    /// <summary>Call it when a member has come, gone, connected or disconnected.</summary>
    public void OnMembersChanged()
    {
        _online = [.. Members.Where(member => member.Client is not null)];
        if (_online.Length == 0)
        {
            Readers.Stop();
            _returned.Clear();
            return;
        }

        Readers.Start();
        Array.ForEach(_online, member => member.Wake());
    }

    public void Return(Outgoing unacknowledged) => _returned.Enqueue(unacknowledged);

    /// <summary>Hands out messages in turn to the members that have room.</summary>
    public void Distribute()
    {
        for (int full = 0; full < _online.Length; full++)
        {
            for (; _online[_turn %= _online.Length] is { HasRoomForShared: true } member; (_turn, full) = (_turn + 1, 0))
            {
                if (Next() is not { } next)
                {
                    return;
                }

                member.Assign(next);
            }

            _turn++;
        }
    }

    private Outgoing? Next() =>
        _returned.TryDequeue(out Outgoing? again) ? again with { IsRepeat = true, PacketId = 0 }
        : Readers.TryRead(Filter.Matches) is var (entry, reader) ? new Outgoing(entry, 0) { Claim = reader.Hold(entry), Group = this, IsRepeat = reader.WasReadBefore(entry) }
        : null;

    internal sealed record Saved(Filter Filter, byte[][] Cursors);
}
