using System.Text;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway;

/// <summary>What a session knows when a PUBLISH arrives.</summary>
/// <param name="Session">The session.</param>
/// <param name="Unreleased">How many of its messages at QoS 2 are not released.</param>
/// <param name="Original">The wait for the message that this one repeats.</param>
/// <param name="Wills">The wait for the wills that must come first.</param>
internal readonly record struct Arrival(MqttSession Session, int Unreleased, Task? Original, Task Wills)
{
    /// <summary>The mark for No Local.</summary>
    public byte[]? Origin { get; init; }

    /// <summary>Is set for a new message at QoS 2.</summary>
    public PacketMark? Mark { get; init; }
}

/// <summary>
/// Owns all MQTT sessions with their subscriptions, groups and wills. Connections reach them through it. Thread-safe.
/// </summary>
internal sealed class Broker
{
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(250);

    private readonly Dictionary<string, MqttSession> _sessions; // bound: the limit on sessions
    private readonly HashSet<MqttSession> _expiring; // bound: the sessions
    private readonly Dictionary<string, MqttSession> _durable = new(StringComparer.Ordinal); // by origin; bound: the sessions
    private readonly EarlierMessages _earlier;
    private readonly Router _router;
    private readonly Subscriptions _subscriptions;
    private readonly Wills _wills;
    private readonly Signal _due = new();

    /// <summary>The caller must hold the state's lock, because this restores the sessions.</summary>
    public Broker(Hub hub)
    {
        (Hub, Messages, _router) = (hub, new MessageMap(hub), new Router(hub));
        _earlier = new EarlierMessages(hub);
        (_wills, _subscriptions) = (new Wills(hub, Messages, _earlier), new Subscriptions(_router, _due.Set));
        _sessions = new SavedSessions(_router, _subscriptions).Load();
        _expiring = [.. _sessions.Values.Where(session => session.ExpirySeconds != uint.MaxValue)];
        foreach (MqttSession session in _sessions.Values)
        {
            _durable[KeyOf(session.Queue.Origin)] = session;
        }

        Regroup();
        _wills.Load(_sessions.ContainsKey);
        hub.Monitoring.Gauge("bft_gateway_sessions", () => _sessions.Count, "MQTT sessions, connected or not.");
        hub.Monitoring.Gauge("bft_gateway_subscriptions", () => _subscriptions.Count, "The filters of all MQTT sessions.");
        hub.Monitoring.Gauge(
            "bft_gateway_queued_bytes", () => _router.QueuedBytes, "The memory of the messages that wait for MQTT sessions.");
        hub.OnRead += (feed, entry) => Messages.ReportLosses(feed, entry, hasSubscribers: _subscriptions.Count > 0);
        hub.OnRead += _router.Route;
        hub.OnRead += (_, entry) => ReadMark(entry);
        hub.OnRead += (_, entry) => _wills.OnRead(entry);
        hub.OnGap += _router.OnGap;
        hub.OnPurged += OnPurged;
        hub.Access.Changed += OnUsersChanged;
        hub.OnTopicsChanged += Regroup;
    }

    public Hub Hub { get; }

    public MessageMap Messages { get; }

    public int WillsSending => Hub.StateLock.Locked(() => _wills.Sending);

    private bool HasDeadlines => _expiring.Count > 0 || _wills.HasDelayed;

    public async Task RunAsync()
    {
        await using ITimer timer = Hub.Time.SetEvery(Tick, _due);
        bool isTicking = true;
        for (long tickAt = 0; !Hub.Stopping.IsCancellationRequested;)
        {
            await _due.WaitAsync(Hub.Stopping).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            using (Hub.StateLock.Enter())
            {
                _subscriptions.Distribute();
                if (Hub.Time.MonotonicMs >= tickAt)
                {
                    tickAt = Hub.Time.MonotonicMs + ((long)Tick.TotalMilliseconds / 2);
                    _wills.SendDue();
                    Array.ForEach([.. _expiring.Where(session => session.IsExpired)], Remove);
                }

                if (isTicking != HasDeadlines)
                {
                    isTicking = HasDeadlines;
                    TimeSpan period = isTicking ? Tick : Timeout.InfiniteTimeSpan;
                    timer.Change(period, period);
                }
            }
        }
    }

    /// <summary>G11: offers the queues the messages that earlier runs could not pass on.</summary>
    public async Task RetryUndeliveredAsync()
    {
        try
        {
            foreach (Topic topic in Hub.StateLock.Locked(Hub.Undelivered.Topics.ToArray))
            {
                await Hub.Undelivered.RetryAsync(
                    topic, recipient => recipient is not UndeliveredMessages.VirtualHost, Offer, Hub.Stopping);
            }
        }
        catch (OperationCanceledException) when (Hub.Stopping.IsCancellationRequested)
        {
            // The next run tries the rest.
        }

        void Offer(string key, Entry entry) => (key.Split('/', 2) is [var kind, var clientId] && kind == MqttSession.Kind.Name
            ? _sessions.GetValueOrDefault(clientId)?.Queue
            : _subscriptions.Groups.FirstOrDefault(group => group.Queue.Key == key)?.Queue)?.OfferAgain(entry);
    }

    /// <summary>The caller must hold the state's lock.</summary>
    public void FreeExpired()
    {
        foreach (DeliveryQueue queue in _sessions.Values.Select(session => session.Queue)
            .Concat(_subscriptions.Groups.Select(group => group.Queue)))
        {
            queue.FreeExpired();
        }
    }

    /// <summary>Completes when the wills that are due have been published.</summary>
    public Task WhenWillsSentAsync() => Hub.StateLock.Locked(() => _wills.Sent);

    /// <summary>Lets a client's earlier connection read what it has received, and end. Call it before <see cref="Connect"/>.</summary>
    public Task TakeOverAsync(string clientId, User user) => Hub.StateLock.Locked(() =>
    {
        Attachment? old = _sessions.GetValueOrDefault(clientId) is { } session && MayTake(session, user) ? session.Client : null;
        old?.Leave(MqttRefusal.TakenOver);
        return old?.Ended.Task ?? Task.CompletedTask;
    });

    /// <summary>Gives a connection its session. The task completes when the saved state agrees with the answer.</summary>
    /// <exception cref="MqttRefusal">The session belongs to another user, or there are too many.</exception>
    public (bool IsPresent, Task Saved) Connect(
        Attachment client, string clientId, bool isClean, uint expiry, int window, Will? will)
    {
        using (Hub.StateLock.Enter())
        {
            User user = client.User = Hub.Access.Renew(client.User)
                ?? throw new MqttRefusal(Reason.BadPassword, "The user has just been changed.");
            MqttSession? old = client.IsEnded ? throw new OperationCanceledException() : _sessions.GetValueOrDefault(clientId);
            if (old is null ? _sessions.Count >= Hub.Limits.Sessions : !MayTake(old, user))
            {
                throw old is null
                    ? new MqttRefusal(Reason.QuotaExceeded, $"The gateway has {_sessions.Count} sessions. Raise --limit sessions.")
                    : new MqttRefusal(Reason.NotAuthorized, "The client identifier belongs to another user.");
            }

            if (!Hub.State.HasRoom && (will is not null || (expiry > 0 && old is null)))
            {
                throw new MqttRefusal(Reason.QuotaExceeded, Hub.NoRoomForState);
            }

            Messages.IsInUse = true;
            End(old?.Client, MqttRefusal.TakenOver);
            bool isPresent = !isClean && old is { IsRemoved: false, IsExpired: false, IsLost: false } && old.User.Name == user.Name;
            if (isPresent && !_subscriptions.Allows(old!, user))
            {
                isPresent = false;
                Hub.Monitoring.OnSessionRevoked(clientId);
            }

            if (!isPresent && old is not null)
            {
                Remove(old);
            }

            MqttSession session = client.Session = _sessions[clientId] = isPresent ? old! : new(_router, clientId, user, isDurable: expiry > 0);
            if (session.Queue.IsSaved)
            {
                _durable[KeyOf(session.Queue.Origin)] = session;
            }

            bool isUnchanged = isPresent ? session.ExpirySeconds == expiry : old?.Queue.IsSaved != true && expiry == 0;
            isUnchanged &= !_wills.Cancel(clientId) && will is null;
            _expiring.Remove(session);
            (session.ExpirySeconds, client.Predecessor) = (expiry, _wills.Predecessor(clientId));
            session.SetUser(user);
            session.Attach(client, window);
            if (will is not null)
            {
                _wills.Register(client.Will = will with { Origin = session.Queue.IsSaved ? session.Queue.Origin : null });
            }

            return (isPresent, isUnchanged ? Task.CompletedTask : Hub.State.SaveAsync());
        }
    }

    /// <summary>Sends an answer that has waited for a commit, and lets messages follow it.</summary>
    public void Resume(Attachment client, MqttPacket answer)
    {
        using (Hub.StateLock.Enter())
        {
            if (!client.IsEnded)
            {
                (client.IsAccepted, client.IsDelivering) = (true, true);
                client.Writer.Send(answer);
            }
        }
    }

    /// <summary>Adds a filter. No message is sent from now until <see cref="Resume"/>, or it would overtake the answer.</summary>
    public MqttSubscribeReasonCode Subscribe(Attachment client, MqttTopicFilter filter, uint id)
    {
        using (Hub.StateLock.Enter())
        {
            client.IsDelivering = false;
            return _subscriptions.Subscribe(client.Session ?? throw new OperationCanceledException(), filter, id);
        }
    }

    public bool Unsubscribe(Attachment client, string filter) =>
        Hub.StateLock.Locked(() => _subscriptions.Unsubscribe(client.Session ?? throw new OperationCanceledException(), filter));

    /// <summary>Completes when the changes of a durable session would survive a crash.</summary>
    public Task SaveAsync(Attachment client) =>
        Hub.StateLock.Locked(() => client.Session is { Queue.IsSaved: true } ? Hub.State.SaveAsync() : Task.CompletedTask);

    /// <summary>Applies an acknowledgement, and answers it.</summary>
    public void Acknowledge(Attachment client, MqttPacketWithIdentifier packet)
    {
        using (Hub.StateLock.Enter())
        {
            if (client.Session is { } session && AnswerTo(packet, session) is { } answer)
            {
                client.Writer.Send(answer);
            }
        }
    }

    /// <summary>Frees the place of a message that exceeds the client's maximum packet size, so that later ones do not wait.</summary>
    public void OnOversized(Attachment client, Sending message)
    {
        using (Hub.StateLock.Enter())
        {
            if (client.Session is not { } session)
            {
                return; // The message is back in its queue.
            }

            if (!Hub.Options.DiscardsUndelivered && session.TrySetAside(message.PacketId))
            {
                Hub.Monitoring.OnOversized(message.Entry.Name!, session.ClientId);
                return;
            }

            Hub.Monitoring.OnDropped(
                message.Entry.Topic, $"'{message.Entry.Name}' exceeds the maximum packet size of a client, which does not get it.");
            session.OnAcknowledged(message.PacketId, isComplete: true);
        }
    }

    /// <summary>Frees a packet identifier. G10: the client may learn of that only when the task has completed.</summary>
    public Task ReleaseAsync(Attachment client, ushort packetId)
    {
        Task saved;
        using (Hub.StateLock.Enter())
        {
            MqttSession session = client.Session ?? throw new OperationCanceledException();
            if (!session.Unreleased.TryRelease(packetId))
            {
                throw new MqttRefusal(Reason.ProtocolError, "The client sent PUBREL before it got PUBREC.");
            }

            session.OnChanged();
            saved = SaveAsync(client);
        }

        return saved;
    }

    /// <summary>Completes when it is known whether an earlier run has published a packet that the client repeats.</summary>
    public Task LearnOfRepeatAsync(Attachment client, ushort packetId, string name) => Hub.StateLock.Locked(() =>
        client.Session is { Unreleased: { MayLackEarlier: true } ids } && !ids.TryFind(packetId, out _)
            && Hub.Names.Resolve(name) is var (topic, _) && client.User.MayPublish(topic) && Hub.Writer.MayPublish(topic)
            ? _earlier.WhenReadAsync(topic)
            : Task.CompletedTask);

    /// <summary>Returns null if the connection has ended.</summary>
    public Arrival? BeforePublish(Attachment client, ushort packetId, int qos, string name)
    {
        using (Hub.StateLock.Enter())
        {
            if (client.Session is not { } session)
            {
                return null;
            }

            // G10: a run that is replaced may know an identifier which the client has released at the newer one.
            Task? original = qos == 2 && session.Unreleased.TryFind(packetId, out Task? known)
                ? Task.WhenAll(known, SaveAsync(client))
                : null;
            return new Arrival(session, session.Unreleased.Count, original, _wills.DueFor(name))
            {
                Origin = client.IsBridge || session.NoLocalFilters > 0 ? session.Queue.Origin : null,
                Mark = qos == 2 && original is null ? session.Unreleased.NextMark(packetId) : null,
            };
        }
    }

    /// <summary>Notes a new message at QoS 2.</summary>
    public void AddUnreleased(MqttSession session, PacketMark mark, Task certified)
    {
        using (Hub.StateLock.Enter())
        {
            session.Unreleased.Add(mark, certified);
        }
    }

    /// <summary>Saves the identifier soon, because the next run finds no mark in a topic that the key may not read.</summary>
    public void OnCertified(MqttSession session)
    {
        using (Hub.StateLock.Enter())
        {
            session.OnChanged();
        }
    }

    /// <summary>Adds the client's next messages to a list, until they have this many bytes.</summary>
    public void Take(Attachment client, List<Sending> messages, int bytes)
    {
        using (Hub.StateLock.Enter())
        {
            if (client is not { IsDelivering: true, Session: { } session })
            {
                return;
            }

            foreach (SharedGroup group in session.Groups.Values)
            {
                group.Offer(session);
            }

            for (; bytes > 0 && session.TryTake() is { } next; bytes -= next.Entry.Bytes)
            {
                messages.Add(new(next.Entry, next.Qos, next.PacketId, next.IsRetained, next.IsRepeat, next.SubscriptionIds));
            }

            if (messages.Count == 0 && session.IsLost)
            {
                End(client, new MqttRefusal(Reason.UnspecifiedError, "Messages were deleted or lost before this session had read them, so it has ended."));
            }
        }
    }

    /// <summary>
    /// Applies a DISCONNECT packet, which may change the expiry. The task completes when its will is gone from the
    /// saved state.
    /// </summary>
    public Task DisconnectAsync(Attachment client, uint? expiry, bool keepsWill) => Hub.StateLock.Locked(() =>
    {
        if (client.Session is not { } session)
        {
            return Task.CompletedTask;
        }

        session.ExpirySeconds = expiry > 0 && session.ExpirySeconds == 0
            ? throw new MqttRefusal(Reason.ProtocolError, "A session that began without an expiry interval cannot get one.")
            : expiry ?? session.ExpirySeconds;
        (Will? discarded, client.Will) = keepsWill ? (null, client.Will) : (client.Will, (Will?)null);
        _wills.Discard(discarded);
        End(client, null);
        return discarded is null ? Task.CompletedTask : Hub.State.SaveAsync();
    });

    /// <summary>Ends a connection, unless it has ended already.</summary>
    public void End(Attachment? client, MqttRefusal? refusal)
    {
        using (Hub.StateLock.Enter())
        {
            if (client is not { IsEnded: false })
            {
                return;
            }

            client.Ended.SetResult();
            if (client.Session is { } session)
            {
                client.Session = null;
                session.Detach();
                _wills.Discard(client.IsAccepted ? null : client.Will); // A will counts from its CONNACK on.
                _wills.OnEnded(session.ClientId, client.Drained.Task, client.IsAccepted ? client.Will : null);
                _ = session.ExpirySeconds != uint.MaxValue && _expiring.Add(session);
                if (session.ExpirySeconds == 0 || session.IsLost)
                {
                    Remove(session);
                }
            }

            client.OnEnded(refusal);
            _due.Set();
        }
    }

    private static MqttPubRelPacket? AnswerTo(MqttPacketWithIdentifier packet, MqttSession session)
    {
        ushort id = packet.PacketIdentifier;
        switch (packet)
        {
            case MqttPubRecPacket { ReasonCode: < MqttPubRecReasonCode.UnspecifiedError }:
                bool isKnown = session.OnAcknowledged(id, isComplete: false);
                return new MqttPubRelPacket { PacketIdentifier = id, ReasonCode = isKnown ? default : MqttPubRelReasonCode.PacketIdentifierNotFound };
            default:
                session.OnAcknowledged(id, isComplete: true);
                return null;
        }
    }

    private static string KeyOf(ReadOnlySpan<byte> origin) => Encoding.Latin1.GetString(origin);

    private void ReadMark(Entry entry)
    {
        if (PacketMark.TryParse(entry.Header(PacketMark.Header).Span, out ReadOnlySpan<byte> origin) is { } mark
            && _durable.TryGetValue(KeyOf(origin), out MqttSession? session) && Hub.IsOwn(entry.Publisher)
            && session.Unreleased.OnRead(mark))
        {
            session.OnChanged();
        }
    }

    private bool MayTake(MqttSession session, User user) =>
        session.User.Name == user.Name || Hub.Access.Users?.Find(session.User.Name) is null;

    /// <summary>All members move under one lock, or a message in between would go to the old group and to the new one.</summary>
    private void Regroup()
    {
        foreach (MqttSession member in _subscriptions.Groups.SelectMany(group => group.Members).ToHashSet())
        {
            _subscriptions.Regroup(member);
        }
    }

    private void OnPurged(Cursor kept, ulong? counter)
    {
        foreach (MqttSession session in _sessions.Values)
        {
            session.Queue.OnPurged(kept, counter, session.Unacknowledged);
        }

        foreach (SharedGroup group in _subscriptions.Groups)
        {
            group.Queue.OnPurged(kept, counter, []);
        }
    }

    private void OnUsersChanged()
    {
        Attachment[] clients;
        using (Hub.StateLock.Enter())
        {
            Regroup();
            clients = [.. _sessions.Values.Select(session => session.Client).OfType<Attachment>()];
        }

        foreach (Attachment client in clients)
        {
            using (Hub.StateLock.Enter())
            {
                if (client.Session is { } session && Hub.Access.Renew(client.User) is { } user && _subscriptions.Allows(session, user))
                {
                    session.SetUser(client.User = user);
                }
                else
                {
                    End(client, new MqttRefusal(Reason.NotAuthorized, "The user was removed, has a new password, or has lost a right."));
                }
            }
        }
    }

    private void Remove(MqttSession session)
    {
        if (session.IsRemoved)
        {
            return;
        }

        if (session.Queue.HasGap)
        {
            Hub.Monitoring.OnSessionLost(session.ClientId);
        }

        _sessions.Remove(session.ClientId);
        _durable.Remove(KeyOf(session.Queue.Origin));
        _expiring.Remove(session);
        Array.ForEach([.. session.Filters.Keys], filter => _subscriptions.Unsubscribe(session, filter));
        session.Remove();
        _wills.Send(session.ClientId);
    }
}
