using System.Security.Cryptography;

namespace Bft.Gateway;

/// <summary>
/// What the gateway knows of one MQTT client, and which messages it has in flight. Callers must hold the state's lock.
/// </summary>
internal sealed class MqttSession : ISaved
{
    public static readonly ValueKind<Saved> Kind = new("session", MqttStateJson.Default.SavedSession);

    private readonly Dictionary<ushort, Outgoing?> _inFlight = []; // bound: Limits.InFlight; null awaits only a PUBCOMP
    private readonly Queue<Outgoing> _assigned = new(); // bound: Limits.SharedInFlight
    private readonly List<Outgoing> _oversized = []; // for this connection; bound: they count as bytes in flight
    private readonly TimeProvider _time;
    private int _window;
    private int _shared;
    private bool _wasShared;
    private long _bytesInFlight;

    // A late acknowledgement from before a crash must not fit a new message.
    private int _lastId = RandomNumberGenerator.GetInt32(ushort.MaxValue);

    public MqttSession(string clientId, User user, RunId run, TimeProvider time, Func<Action, DeliveryQueue> createQueue)
    {
        _time = time;
        ClientId = clientId;
        User = user;
        Unreleased = new UnreleasedIds(run);
        Queue = createQueue(Wake);
    }

    public string ClientId { get; }

    /// <summary>Its user, with the rights that the last connection had.</summary>
    public User User { get; private set; }

    public DeliveryQueue Queue { get; }

    /// <summary>How long the session outlives its connection. The largest value means for ever.</summary>
    public uint ExpirySeconds { get; set; }

    public DateTimeOffset? OfflineSince { get; set; }

    /// <summary>Whether its client has connected only once. A client that takes a new identifier at each start leaves such sessions.</summary>
    public bool IsNew { get; set; }

    /// <summary>Whether it was never resumed, and holds no message or packet identifier.</summary>
    public bool IsUnused => IsNew && Client is null && Queue is { IsEmpty: true, HasUndelivered: false } && _inFlight.Count == 0
        && Unreleased.Count == 0 && Groups.Count == 0;

    public Dictionary<string, Filter> Filters { get; } = new(StringComparer.Ordinal); // bound: the limit on its subscriptions

    public int NoLocalFilters { get; set; }

    public Dictionary<string, SharedGroup> Groups { get; } = new(StringComparer.Ordinal); // bound: the filters

    public UnreleasedIds Unreleased { get; }

    public Attachment? Client { get; private set; }

    public bool IsRemoved { get; private set; }

    private DateTimeOffset Now => _time.GetUtcNow();

    /// <summary>Whether messages are lost, and the client has all that came before them.</summary>
    public bool IsLost => Queue is { HasGap: true, IsEmpty: true } && _inFlight.Count == 0 && _assigned.Count == 0;

    public bool HasRoomForShared =>
        Client is not null && !Queue.HasGap && HasRoom && _shared < Math.Min(_window, Limits.SharedInFlight);

    public IEnumerable<Outgoing> Unacknowledged => _inFlight.Values.OfType<Outgoing>().Concat(_assigned).Concat(_oversized);

    private bool HasRoom => _inFlight.Count < _window && _bytesInFlight < Math.Min(Limits.InFlightBytes, Queue.Allowance);

    private StateStore State => Queue.State;

    /// <summary>Tells whether it has been offline for so many seconds. The largest value means for ever.</summary>
    public bool IsOfflineFor(uint seconds) => seconds != uint.MaxValue && OfflineSince?.AddSeconds(seconds) <= Now;

    public void Wake() => Client?.Writer.Wake();

    public void SetUser(User user)
    {
        (User, Queue.Read) = (user, user.Read);
        OnChanged();
    }

    public void OnChanged()
    {
        if (Queue.IsSaved && !IsRemoved)
        {
            State.SaveLater(this);
        }
    }

    public void Attach(Attachment connection, int window)
    {
        (Client, _window, OfflineSince) = (connection, window, null);
        Queue.SetOnline(true);
        Groups.Values.ToList().ForEach(group => group.CountOnline(1));
        OnChanged();
    }

    public void Detach()
    {
        (Client, OfflineSince) = (null, Now);
        if (IsLost)
        {
            // They would keep a session alive that must end, because it has a gap.
            foreach (Outgoing own in _oversized.Where(one => one.Queue == Queue))
            {
                own.OnDone();
            }

            _oversized.RemoveAll(one => one.Queue == Queue);
        }

        foreach (Outgoing unacknowledged in Unacknowledged)
        {
            unacknowledged.IsRepeat |= unacknowledged.PacketId != 0;
            unacknowledged.Queue.Return(unacknowledged);
        }

        _inFlight.Clear();
        _inFlight.TrimExcess();
        _assigned.Clear();
        _oversized.Clear();
        (_shared, _bytesInFlight) = (0, 0);
        Queue.SetOnline(false);
        Groups.Values.ToList().ForEach(group => group.CountOnline(-1));
        OnChanged();
    }

    /// <summary>Deletes the session. Its filters must be gone.</summary>
    public void Remove()
    {
        IsRemoved = true;
        Queue.Clear();
        if (Queue.IsSaved)
        {
            State.CancelSave(this);
            State.Delete(Kind, ClientId);
        }
    }

    public void Assign(Outgoing shared, Filter own)
    {
        (shared.Qos, shared.IsRetained, shared.SubscriptionIds, shared.PacketId) = (0, false, null, 0);
        shared.Apply(own);
        _assigned.Enqueue(shared);
        (_shared, _bytesInFlight) = (_shared + 1, _bytesInFlight + shared.Entry.Bytes);
        Wake();
    }

    /// <summary>Returns the next message to send, or null if there is none or the client's window is full.</summary>
    public Outgoing? TryTake()
    {
        // Repeats go first, so that no new message takes one of their identifiers. Own and shared messages take turns.
        bool prefersOwn = Queue.HasReturned || _wasShared;
        Outgoing? next = _inFlight.Count >= _window ? null
            : (prefersOwn || _assigned.Count == 0) && HasRoom && Queue.TryTake() is { } own ? own
            : _assigned.TryDequeue(out Outgoing? shared) ? shared
            : null;
        if (next is null)
        {
            return null;
        }

        _wasShared = next.Queue.IsShared;
        _bytesInFlight += _wasShared ? 0 : next.Entry.Bytes;
        if (next.Qos == 0)
        {
            Finish(next);
            return next;
        }

        while (next.PacketId == 0 || !_inFlight.TryAdd(next.PacketId, next))
        {
            next.PacketId = (ushort)(_lastId = (_lastId % ushort.MaxValue) + 1);
        }

        next.OnChanged();
        return next;
    }

    /// <summary>The client has the message. With QoS 2, its identifier stays in use until the exchange is complete.</summary>
    /// <returns>Whether the identifier is known.</returns>
    public bool OnAcknowledged(ushort packetId, bool isComplete)
    {
        if (!_inFlight.Remove(packetId, out Outgoing? sent))
        {
            return false;
        }

        if (sent is not null)
        {
            Finish(sent);
        }

        _ = isComplete || _inFlight.TryAdd(packetId, null);
        Wake();
        return true;
    }

    /// <summary>G11: keeps a message that exceeds the client's packet size for the next connection, if its queue is saved.</summary>
    public bool TrySetAside(ushort packetId)
    {
        if (_inFlight.GetValueOrDefault(packetId) is not { Queue.IsSaved: true } unsent)
        {
            return false;
        }

        _inFlight.Remove(packetId);
        _oversized.Add(unsent);
        if (unsent.Queue.IsShared)
        {
            _shared--;
        }

        unsent.PacketId = 0;
        unsent.OnChanged();
        Wake();
        return true;
    }

    public void Save() => State.Put(
        Kind, ClientId,
        new Saved(User.Name, User.Read, ExpirySeconds, OfflineSince, Queue.Origin, Unreleased.Certified)
        {
            Released = Unreleased.Released,
            IsNew = IsNew,
        });

    private void Finish(Outgoing sent)
    {
        sent.OnDone();
        (_shared, _bytesInFlight) = (_shared - (sent.Queue.IsShared ? 1 : 0), _bytesInFlight - sent.Entry.Bytes);
    }

    internal sealed record Saved(
        string User, IReadOnlyList<string> Read, uint ExpirySeconds, DateTimeOffset? OfflineSince, byte[] Origin, ushort[] Unreleased)
    {
        /// <inheritdoc cref="UnreleasedIds.Released"/>
        public PacketNumber Released { get; init; }

        public bool IsNew { get; init; }
    }
}
