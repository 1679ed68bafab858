using System.Security.Cryptography;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>What the gateway knows of one MQTT client, and which message it gets next. The broker owns it.</summary>
internal sealed class MqttSession
{
    public const string Kind = "session";

    private readonly Hub _hub;
    private readonly Dictionary<ushort, Outgoing> _inFlight = []; // bound: Limits.InFlight
    private readonly Queue<Outgoing> _assigned = new(); // bound: Limits.SharedInFlight
    private readonly OrderedDictionary<string, (Filter Filter, Queue<Entry> Entries)> _retained = new(StringComparer.Ordinal); // bound: the filters
    private volatile Attachment? _connection; // A feed reads it on any thread, to wake the client.
    private int _window;
    private int _shared;
    private long _bytesInFlight;

    // A late acknowledgement from before a restart must not fit a new message.
    private int _lastId = RandomNumberGenerator.GetInt32(ushort.MaxValue);

    public MqttSession(Broker broker, string clientId, string user)
    {
        (_hub, ClientId, UserName, Readers) = (broker.Hub, clientId, user, new ReaderSet(broker.Hub, Wake));
        File = broker.FileOf(Kind, clientId, () =>
            IsDurable ? new Saved(ClientId, UserName, ExpirySeconds, OfflineSince, Origin, [.. Filters.Values], Readers.Snapshot()) : null);
    }

    public StateFolder.Item File { get; }

    public string ClientId { get; }

    public string UserName { get; }

    /// <summary>How long the session outlives its connection. The largest value means for ever.</summary>
    public uint ExpirySeconds { get; set; }

    public DateTimeOffset? OfflineSince { get; set; }

    /// <summary>Marks this client's messages while it has a subscription with No Local.</summary>
    public byte[] Origin { get; init; } = System.Text.Encoding.ASCII.GetBytes(RandomNumberGenerator.GetHexString(16));

    public Dictionary<string, Filter> Filters { get; } = new(StringComparer.Ordinal); // bound: Limits.SubscriptionsPerSession

    public Dictionary<string, SharedGroup> Groups { get; } = new(StringComparer.Ordinal); // bound: the filters

    /// <summary>The client's QoS 2 messages that it has not released, each with the wait for its certificate.</summary>
    public Dictionary<ushort, Task> Unreleased { get; } = []; // bound: the packet identifiers

    public ReaderSet Readers { get; }

    public Attachment? Client => _connection;

    public bool IsDurable => ExpirySeconds > 0;

    public bool IsExpired => ExpirySeconds != uint.MaxValue && OfflineSince?.AddSeconds(ExpirySeconds) <= DateTimeOffset.UtcNow;

    public bool HasGap => Readers.HasGap || Groups.Values.Any(group => group.Readers.HasGap);

    public bool HasRoomForShared => HasRoom && _shared < Math.Min(_window, Limits.SharedInFlight);

    private bool HasRoom => _inFlight.Count < _window && _bytesInFlight < Limits.DeliveryBytesPerConnection;

    public void Wake() => _connection?.Writer.Wake();

    public void FollowFilters(params Cursor[] starts)
    {
        Readers.Follow(Filters.Values.Where(filter => !filter.IsShared).SelectMany(filter => filter.Topics), starts);
        Readers.Start();
    }

    public void Attach(Attachment connection, int window)
    {
        (_connection, _window, OfflineSince) = (connection, window, null);
        Readers.Start();
        Groups.Values.ToList().ForEach(group => group.OnMembersChanged());
    }

    public void Detach()
    {
        (_connection, OfflineSince) = (null, DateTimeOffset.UtcNow);
        foreach (Outgoing unacknowledged in _inFlight.Values.Concat(_assigned))
        {
            unacknowledged.Group?.Return(unacknowledged);
        }

        _inFlight.Clear();
        _inFlight.TrimExcess();
        _assigned.Clear();
        _retained.Clear();
        (_shared, _bytesInFlight) = (0, 0);
        Readers.Stop();
        Groups.Values.ToList().ForEach(group => group.OnMembersChanged());
    }

    public void SendRetained(Filter filter, IEnumerable<Entry> entries) => _retained[filter.Text] = (filter, new Queue<Entry>(entries));

    public void StopRetained(string filter) => _retained.Remove(filter);

    public void Assign(Outgoing shared)
    {
        Filter own = Filters[shared.Group!.Filter.Text];
        _assigned.Enqueue(shared with
        {
            Qos = Math.Min(own.Qos, MessageMap.QosOf(shared.Entry)),
            IsRetained = own.RetainAsPublished && shared.Entry.IsRetained,
            SubscriptionIds = own.Id == 0 ? null : [own.Id],
        });
        _shared++;
        Wake();
    }

    /// <summary>Returns the next message to send, or null if there is none or the client's window is full.</summary>
    public Outgoing? TryTake()
    {
        foreach (SharedGroup group in Groups.Values)
        {
            group.Distribute();
        }

        if (!HasRoom || (NextRetained() ?? (_assigned.TryDequeue(out Outgoing? shared) ? shared : NextOwn())) is not { } next)
        {
            return null;
        }

        if (next.Qos == 0)
        {
            Release(next);
            return next;
        }

        do
        {
            _lastId = (_lastId % ushort.MaxValue) + 1;
        }
        while (!_inFlight.TryAdd((ushort)_lastId, next));

        next.PacketId = (ushort)_lastId;
        _bytesInFlight += next.Entry.Bytes;
        return next;
    }

    public bool IsInFlight(ushort packetId) => _inFlight.ContainsKey(packetId);

    /// <summary>The client has the message. With QoS 2, its identifier stays in use until the exchange is complete.</summary>
    public void OnAcknowledged(ushort packetId, bool isComplete)
    {
        if (_inFlight.Remove(packetId, out Outgoing? sent))
        {
            Release(sent);
            _bytesInFlight -= isComplete ? sent.Entry.Bytes : 0;
            if (!isComplete)
            {
                _inFlight[packetId] = new Outgoing(sent.Entry, sent.Qos);
            }

            Wake();
        }
    }

    private void Release(Outgoing sent)
    {
        sent.Claim?.Release();
        _shared -= sent.Group is null ? 0 : 1;
        if (IsDurable)
        {
            File.SaveSoon();
        }

        sent.Group?.File.SaveSoon();
    }

    private Outgoing? NextRetained()
    {
        for (; _retained.Count > 0; _retained.RemoveAt(0))
        {
            (Filter filter, Queue<Entry> entries) = _retained.GetAt(0).Value;
            if (entries.TryDequeue(out Entry? entry))
            {
                return new Outgoing(entry, Math.Min(filter.Qos, MessageMap.QosOf(entry))) { IsRetained = true, SubscriptionIds = filter.Id == 0 ? null : [filter.Id] };
            }
        }

        return null;
    }

    private Outgoing? NextOwn()
    {
        (int qos, bool keepsFlag, List<uint>? ids) = (-1, false, null);
        return Readers.TryRead(Match) is var (entry, reader)
            ? new Outgoing(entry, Math.Min(qos, MessageMap.QosOf(entry)))
            {
                Claim = reader.Hold(entry),
                IsRetained = keepsFlag && entry.IsRetained,
                IsRepeat = reader.WasReadBefore(entry),
                SubscriptionIds = ids,
            }
            : null;

        bool Match(Entry candidate)
        {
            foreach (Filter filter in Filters.Values)
            {
                if (!filter.IsShared && filter.Matches(candidate) && !(filter.NoLocal && IsOwn(candidate)))
                {
                    (qos, keepsFlag) = (Math.Max(qos, filter.Qos), keepsFlag || filter.RetainAsPublished);
                    ids = filter.Id == 0 ? ids : [.. ids ?? [], filter.Id];
                }
            }

            return qos >= 0;
        }
    }

    private bool IsOwn(Entry entry) => entry.Publisher == _hub.Client.Identity && entry.Header(MessageMap.OriginHeader).Span.SequenceEqual(Origin);

    internal sealed record Saved(string ClientId, string User, uint ExpirySeconds, DateTimeOffset? OfflineSince, byte[] Origin, Filter[] Filters, byte[][] Cursors);
}
