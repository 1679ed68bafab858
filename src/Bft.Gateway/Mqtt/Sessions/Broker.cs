using System.Text;
using Bft.Client;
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
    /// <summary>The tag for No Local.</summary>
    public byte[]? Origin { get; init; }

    /// <summary>Is set for a new message at QoS 2.</summary>
    public PacketTag? Tag { get; init; }
}

/// <summary>
/// Owns all MQTT sessions with their subscriptions, groups and wills. Connections reach them through it. Thread-safe.
/// </summary>
internal sealed class Broker(
    SessionFactory factory, SavedSessions savedSessions, Subscriptions subscriptions, Wills wills, MessageMap messageMap, Access access,
    BftClient cluster, StateStore state, StateLock stateLock, GatewayOptions options, Monitoring monitoring, TimeProvider time)
{
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(250);

    private readonly HashSet<MqttSession> _expiring = []; // bound: the sessions
    private readonly Dictionary<string, MqttSession> _durable = new(StringComparer.Ordinal); // by origin; bound: the sessions
    private readonly Signal _due = subscriptions.Due;
    private Dictionary<string, MqttSession> _sessions = []; // bound: the limit on sessions

    public int SessionCount => _sessions.Count;

    /// <inheritdoc cref="GatewayOptions.SessionExpirySeconds"/>
    public uint ExpirySecondsMax => options.SessionExpirySeconds;

    private bool HasDeadlines => _expiring.Count > 0 || wills.HasDelayed;

    /// <summary>The caller must hold the state's lock.</summary>
    public IReadOnlyDictionary<string, MqttSession> Sessions => _sessions;

    /// <summary>Tells whether a recipient of undelivered messages is a session or a shared group.</summary>
    public static bool IsQueueKey(string recipient) =>
        recipient.Split('/', 2) is [var kind, _] && (kind == MqttSession.Kind.Name || kind == SharedGroup.Kind);

    /// <summary>The caller must hold the state's lock.</summary>
    public void Load()
    {
        _sessions = savedSessions.Load();
        _expiring.UnionWith(_sessions.Values.Where(CanExpire));
        foreach (MqttSession session in _sessions.Values)
        {
            _durable[KeyOf(session.Queue.Origin)] = session;
        }

        Regroup();
        wills.Load(_sessions.ContainsKey);
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await using ITimer timer = time.SetEvery(Tick, _due);
        bool isTicking = true;
        for (long tickAt = 0; !cancellationToken.IsCancellationRequested;)
        {
            await _due.WaitAsync(cancellationToken).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            using (stateLock.Enter())
            {
                subscriptions.Distribute();
                if (time.MonotonicMs >= tickAt)
                {
                    tickAt = time.MonotonicMs + ((long)Tick.TotalMilliseconds / 2);
                    wills.SendDue();
                    RemoveExpired();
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

    /// <summary>G11: gives a queue a message that an earlier run could not pass on. The caller must hold the state's lock.</summary>
    public void OfferAgain(string key, Entry entry)
    {
        DeliveryQueue? queue = key.Split('/', 2) is [var kind, var clientId] && kind == MqttSession.Kind.Name
            ? _sessions.GetValueOrDefault(clientId)?.Queue
            : subscriptions.Groups.FirstOrDefault(group => group.Queue.Key == key)?.Queue;
        queue?.OfferAgain(entry);
    }

    public void FreeExpired()
    {
        using (stateLock.Enter())
        {
            foreach (DeliveryQueue queue in _sessions.Values.Select(session => session.Queue)
                .Concat(subscriptions.Groups.Select(group => group.Queue)))
            {
                queue.FreeExpired();
            }
        }
    }

    /// <summary>Lets a client's earlier connection read what it has received, and end. Call it before <see cref="Connect"/>.</summary>
    public Task TakeOverAsync(string clientId, User user) => stateLock.Locked(() =>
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
        using (stateLock.Enter())
        {
            User user = client.User = access.Renew(client.User)
                ?? throw new MqttRefusal(Reason.BadPassword, "The user has just been changed.");
            MqttSession? old = client.IsEnded ? throw new OperationCanceledException() : _sessions.GetValueOrDefault(clientId);
            if (old is not null && !MayTake(old, user))
            {
                throw new MqttRefusal(Reason.NotAuthorized, "The client identifier belongs to another user.");
            }

            if (old is null || (isClean && old.Queue.IsSaved != expiry > 0))
            {
                MakeRoom(user, isDurable: expiry > 0);
            }

            if (!state.HasRoom && (will is not null || (expiry > 0 && old is null)))
            {
                throw new MqttRefusal(Reason.QuotaExceeded, StateStore.NoRoom);
            }

            messageMap.IsInUse = true;
            End(old?.Client, MqttRefusal.TakenOver);
            bool isPresent = !isClean && old is { IsRemoved: false, IsLost: false } && !IsExpired(old) && old.User.Name == user.Name;
            if (isPresent && !subscriptions.Allows(old!, user))
            {
                isPresent = false;
                monitoring.OnSessionRevoked(clientId);
            }

            if (!isPresent && old is not null)
            {
                Remove(old);
            }

            MqttSession session = client.Session = _sessions[clientId] =
                isPresent ? old! : factory.CreateSession(clientId, user, isDurable: expiry > 0);
            if (session.Queue.IsSaved)
            {
                _durable[KeyOf(session.Queue.Origin)] = session;
            }

            bool isUnchanged = isPresent ? session.ExpirySeconds == expiry : old?.Queue.IsSaved != true && expiry == 0;
            isUnchanged &= !wills.Cancel(clientId) && will is null;
            _expiring.Remove(session);
            (session.ExpirySeconds, client.Predecessor) = (expiry, wills.Predecessor(clientId));
            session.IsNew = old is null;
            session.SetUser(user);
            session.Attach(client, window);
            if (will is not null)
            {
                wills.Register(client.Will = will with { Origin = session.Queue.IsSaved ? session.Queue.Origin : null });
            }

            return (isPresent, isUnchanged ? Task.CompletedTask : state.SaveAsync());
        }
    }

    /// <summary>Sends an answer that has waited for a commit, and lets messages follow it.</summary>
    public void Resume(Attachment client, MqttPacket answer)
    {
        using (stateLock.Enter())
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
        using (stateLock.Enter())
        {
            client.IsDelivering = false;
            return subscriptions.Subscribe(client.Session ?? throw new OperationCanceledException(), filter, id);
        }
    }

    public bool Unsubscribe(Attachment client, string filter) =>
        stateLock.Locked(() => subscriptions.Unsubscribe(client.Session ?? throw new OperationCanceledException(), filter));

    /// <summary>Completes when the changes of a durable session would survive a crash.</summary>
    public Task SaveAsync(Attachment client) =>
        stateLock.Locked(() => client.Session is { Queue.IsSaved: true } ? state.SaveAsync() : Task.CompletedTask);

    /// <summary>Applies an acknowledgement, and answers it.</summary>
    public void Acknowledge(Attachment client, MqttPacketWithIdentifier packet)
    {
        using (stateLock.Enter())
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
        using (stateLock.Enter())
        {
            if (client.Session is not { } session)
            {
                return; // The message is back in its queue.
            }

            if (!options.DiscardsUndelivered && session.TrySetAside(message.PacketId))
            {
                monitoring.OnOversized(message.Entry.Name!, session.ClientId);
                return;
            }

            monitoring.OnDropped(
                message.Entry.Topic, $"'{message.Entry.Name}' exceeds the maximum packet size of a client, which does not get it.");
            session.OnAcknowledged(message.PacketId, isComplete: true);
        }
    }

    /// <summary>Frees a packet identifier. G10: the client may learn of that only when the task has completed.</summary>
    public Task ReleaseAsync(Attachment client, ushort packetId)
    {
        Task saved;
        using (stateLock.Enter())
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

    /// <summary>Tells whether an earlier run may have published a packet that the client repeats.</summary>
    public bool MayLackOriginal(Attachment client, ushort packetId) =>
        stateLock.Locked(() => client.Session is { Unreleased: { MayLackEarlier: true } ids } && !ids.TryFind(packetId, out _));

    /// <summary>Returns null if the connection has ended.</summary>
    public Arrival? BeforePublish(Attachment client, ushort packetId, int qos, string name)
    {
        using (stateLock.Enter())
        {
            if (client.Session is not { } session)
            {
                return null;
            }

            // G10: a run that is replaced may know an identifier which the client has released at the newer one.
            Task? original = qos == 2 && session.Unreleased.TryFind(packetId, out Task? known)
                ? Task.WhenAll(known, SaveAsync(client))
                : null;
            return new Arrival(session, session.Unreleased.Count, original, wills.DueFor(name))
            {
                Origin = client.IsBridge || session.NoLocalFilters > 0 ? session.Queue.Origin : null,
                Tag = qos == 2 && original is null ? session.Unreleased.NextTag(packetId) : null,
            };
        }
    }

    /// <summary>Notes a new message at QoS 2.</summary>
    public void AddUnreleased(MqttSession session, PacketTag tag, Task certified)
    {
        using (stateLock.Enter())
        {
            session.Unreleased.Add(tag, certified);
        }
    }

    /// <summary>Saves the identifier soon, because the next run finds no tag in a topic that the key may not read.</summary>
    public void OnCertified(MqttSession session)
    {
        using (stateLock.Enter())
        {
            session.OnChanged();
        }
    }

    /// <summary>Adds the client's next messages to a list, until they have this many bytes.</summary>
    public void Take(Attachment client, List<Sending> messages, int bytes)
    {
        using (stateLock.Enter())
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
    public Task DisconnectAsync(Attachment client, uint? expiry, bool keepsWill) => stateLock.Locked(() =>
    {
        if (client.Session is not { } session)
        {
            return Task.CompletedTask;
        }

        session.ExpirySeconds = expiry > 0 && session.ExpirySeconds == 0
            ? throw new MqttRefusal(Reason.ProtocolError, "A session that began without an expiry interval cannot get one.")
            : expiry ?? session.ExpirySeconds;
        (Will? discarded, client.Will) = keepsWill ? (null, client.Will) : (client.Will, (Will?)null);
        wills.Discard(discarded);
        End(client, null);
        return discarded is null ? Task.CompletedTask : state.SaveAsync();
    });

    /// <summary>Ends a connection, unless it has ended already.</summary>
    public void End(Attachment? client, MqttRefusal? refusal)
    {
        using (stateLock.Enter())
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
                wills.Discard(client.IsAccepted ? null : client.Will); // A will counts from its CONNACK on.
                wills.OnEnded(session.ClientId, client.Drained.Task, client.IsAccepted ? client.Will : null);
                if (CanExpire(session))
                {
                    _expiring.Add(session);
                }

                if (session.ExpirySeconds == 0 || session.IsLost)
                {
                    Remove(session);
                }
            }

            client.OnEnded(refusal);
            _due.Set();
        }
    }

    /// <summary>G10: takes a packet identifier back from its message. The caller must hold the state's lock.</summary>
    public void ReadTag(Entry entry)
    {
        if (PacketTag.TryParse(entry.Header(PacketTag.Header).Span, out ReadOnlySpan<byte> origin) is { } tag
            && _durable.TryGetValue(KeyOf(origin), out MqttSession? session) && cluster.IsOwn(entry.Publisher)
            && session.Unreleased.OnRead(tag))
        {
            session.OnChanged();
        }
    }

    /// <summary>The caller must hold the lock, or a message between two members' moves would go to both groups.</summary>
    public void Regroup()
    {
        foreach (MqttSession member in subscriptions.Groups.SelectMany(group => group.Members).ToHashSet())
        {
            subscriptions.Regroup(member);
        }
    }

    /// <summary>The caller must hold the state's lock.</summary>
    public void OnPurged(Cursor kept, ulong? counter)
    {
        foreach (MqttSession session in _sessions.Values)
        {
            session.Queue.OnPurged(kept, counter, session.Unacknowledged);
        }

        foreach (SharedGroup group in subscriptions.Groups)
        {
            group.Queue.OnPurged(kept, counter, []);
        }
    }

    /// <summary>Ends a session with its connection. The caller must hold the state's lock.</summary>
    public void Expel(MqttSession session)
    {
        monitoring.OnSessionAbandoned(session.ClientId, "an operator has removed it");
        End(session.Client, new MqttRefusal(Reason.AdministrativeAction, "An operator has removed the session."));
        Remove(session);
    }

    public void OnUsersChanged()
    {
        Attachment[] clients;
        using (stateLock.Enter())
        {
            Regroup();
            clients = [.. _sessions.Values.Select(session => session.Client).OfType<Attachment>()];
        }

        foreach (Attachment client in clients)
        {
            using (stateLock.Enter())
            {
                if (client.Session is { } session && access.Renew(client.User) is { } user && subscriptions.Allows(session, user))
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

    private bool MayTake(MqttSession session, User user) =>
        session.User.Name == user.Name || access.Users?.Find(session.User.Name) is null;

    private bool CanExpire(MqttSession session) => Math.Min(session.ExpirySeconds, options.SessionExpirySeconds) != uint.MaxValue;

    private bool IsExpired(MqttSession session) => session.IsOfflineFor(Math.Min(session.ExpirySeconds, options.SessionExpirySeconds));

    private void RemoveExpired()
    {
        foreach (MqttSession session in _expiring.Where(IsExpired).ToArray())
        {
            if (!session.IsOfflineFor(session.ExpirySeconds))
            {
                monitoring.OnSessionAbandoned(session.ClientId, "its client has been away for longer than --session-expiry");
            }

            Remove(session);
        }
    }

    /// <summary>Durable sessions and others count apart, so that offline ones lock out no client that needs none.</summary>
    /// <exception cref="MqttRefusal">The limit is reached, and the user has no unused session to give up.</exception>
    private void MakeRoom(User user, bool isDurable)
    {
        int count = isDurable ? _durable.Count : _sessions.Count - _durable.Count;
        if (count < options.Limits.Sessions)
        {
            return;
        }

        MqttSession unused = (isDurable ? _durable.Values.Where(IsOwnAndUnused).MinBy(session => session.OfflineSince) : null)
            ?? throw new MqttRefusal(Reason.QuotaExceeded, isDurable
                ? $"The gateway has {count} durable sessions. Let the old ones end with --session-expiry, or raise --limit sessions."
                : $"The gateway has {count} sessions. Raise --limit sessions.");
        monitoring.OnSessionAbandoned(unused.ClientId, "a new one needs its place, it holds no message, and its client has never come back");
        Remove(unused);

        bool IsOwnAndUnused(MqttSession session) => session.IsUnused && session.User.Name == user.Name;
    }

    private void Remove(MqttSession session)
    {
        if (session.IsRemoved)
        {
            return;
        }

        if (session.Queue.HasGap)
        {
            monitoring.OnSessionLost(session.ClientId);
        }

        _sessions.Remove(session.ClientId);
        _durable.Remove(KeyOf(session.Queue.Origin));
        _expiring.Remove(session);
        Array.ForEach([.. session.Filters.Keys], filter => subscriptions.Unsubscribe(session, filter));
        session.Remove();
        wills.Send(session.ClientId);
    }
}
