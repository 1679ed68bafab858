using Bft.Protocol.Model;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway;

/// <summary>Owns all MQTT sessions with their subscriptions, groups and wills. Connections reach them through it. Thread-safe.</summary>
internal sealed class Broker
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, MqttSession> _sessions; // bound: Limits.Sessions
    private readonly Subscriptions _subscriptions;
    private readonly Wills _wills;

    public Broker(Hub hub)
    {
        (Hub, Messages, _wills, _subscriptions) = (hub, new MessageMap(hub), new Wills(hub), new Subscriptions(this, hub));
        _sessions = _subscriptions.Load();
        hub.Monitoring.Meter.CreateObservableGauge("bft_gateway_sessions", () => _sessions.Count, description: "MQTT sessions, connected or not.");
        hub.OnRead += entry =>
        {
            if (entry.Name is null && !entry.IsHidden && hub.Options.Mqtt is not null)
            {
                hub.Monitoring.OnDropped(entry.Topic, $"MQTT cannot carry {entry.Position} ({entry.Error ?? "its subject makes no name of this topic"}).");
            }
        };
    }

    public Hub Hub { get; }

    public MessageMap Messages { get; }

    /// <summary>Returns the file of a session or group, whose snapshot is taken under the lock.</summary>
    public StateFolder.Item FileOf(string kind, string key, Func<object?> snapshot) => new(Hub.State, kind, key, () =>
    {
        lock (_lock)
        {
            return snapshot();
        }
    });

    public async Task RunAsync()
    {
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(250));
        while (await timer.WaitForNextTickAsync(CancellationToken.None) && !Hub.Stopping.IsCancellationRequested)
        {
            lock (_lock)
            {
                _wills.SendDue();
                Array.ForEach([.. _sessions.Values.Where(session => session.IsExpired)], Remove);
            }
        }
    }

    /// <summary>Gives a connection its session. The task completes when the disk agrees with the answer.</summary>
    /// <exception cref="MqttRefusal">The session belongs to another user, or there are too many.</exception>
    public (bool IsPresent, Task Saved) Connect(Attachment client, string clientId, User user, bool isClean, uint expiry, int window)
    {
        lock (_lock)
        {
            MqttSession? old = client.IsEnded ? throw new OperationCanceledException() : _sessions.GetValueOrDefault(clientId);
            if (old is null ? _sessions.Count >= Limits.Sessions : old.UserName != user.Name && Hub.Options.Users is not null && old.UserName.Length > 0)
            {
                throw old is null
                    ? new MqttRefusal(Reason.QuotaExceeded, $"The gateway has reached its limit of {Limits.Sessions} sessions.")
                    : new MqttRefusal(Reason.NotAuthorized, "The client identifier belongs to another user.");
            }

            bool wasDurable = old is { IsDurable: true };
            End(old?.Client, new MqttRefusal(Reason.TakenOver, "Another connection has used the same client identifier."));
            bool isPresent = !isClean && old is { IsDurable: true, IsExpired: false } && old.UserName == user.Name
                && old.Filters.Values.All(filter => filter.Topics.All(name => _subscriptions.MayRead(user, new Topic(name))));
            if (!isPresent && old is not null)
            {
                Remove(old);
            }

            MqttSession session = client.Session = _sessions[clientId] = isPresent ? old! : new MqttSession(this, clientId, user.Name);
            bool isUnchanged = isPresent ? session.ExpirySeconds == expiry : !wasDurable && expiry == 0;
            _wills.Cancel(session);
            session.ExpirySeconds = expiry;
            session.Attach(client, window);
            if (isPresent)
            {
                session.File.SaveSoon();
            }

            return (isPresent, isUnchanged ? Task.CompletedTask : session.File.SaveAsync());
        }
    }

    /// <summary>Sends an answer that has waited for the disk, and lets messages follow it. A will counts from its CONNACK on.</summary>
    public void Resume(Attachment client, MqttPacket answer, Will? will = null)
    {
        lock (_lock)
        {
            if (!client.IsEnded)
            {
                (client.Will, client.IsAccepted, client.IsDelivering) = (client.Will ?? will, true, true);
                client.Writer.Send(answer);
            }
        }
    }

    /// <summary>Applies a packet and answers it. If the answer must wait for the disk, the caller gets it for <see cref="Resume"/>.</summary>
    public (MqttPacket Answer, Task Saved)? Handle(Attachment client, User user, MqttPacket packet)
    {
        lock (_lock)
        {
            if (client.Session is not { } session || AnswerTo(packet, session, user) is not { } answer)
            {
                return null;
            }

            if (session.IsDurable && packet is MqttSubscribePacket or MqttUnsubscribePacket)
            {
                // The answer promises that the change survives a crash, and no message may overtake it.
                client.IsDelivering = false;
                return (answer, Task.WhenAll([.. session.Groups.Values.Select(group => group.File.SaveAsync()), session.File.SaveAsync()]));
            }

            client.Writer.Send(answer);
            return null;
        }
    }

    /// <summary>Returns the mark for No Local, the wait of the unreleased message with this identifier, and how many are unreleased.</summary>
    public (byte[]? Origin, Task? Original, int Unreleased)? BeforePublish(Attachment client, ushort packetId)
    {
        lock (_lock)
        {
            return client.Session is not { } session ? null : (
                session.Filters.Count > 0 && session.Filters.Values.Any(filter => filter.NoLocal) ? session.Origin : null,
                session.Unreleased.GetValueOrDefault(packetId) is { IsFaulted: false, IsCanceled: false } known ? known : null,
                session.Unreleased.Count);
        }
    }

    public void AddUnreleased(Attachment client, ushort packetId, Task certified)
    {
        lock (_lock)
        {
            client.Session?.Unreleased[packetId] = certified;
        }
    }

    /// <summary>Adds the client's next messages to a list, until they have this many bytes.</summary>
    public void Take(Attachment client, List<Outgoing> messages, int bytes)
    {
        lock (_lock)
        {
            for (; bytes > 0 && client.IsDelivering && client.Session?.TryTake() is { } next; bytes -= next.Entry.Bytes)
            {
                messages.Add(next);
            }

            if (bytes > 0 && client.Session is { HasGap: true })
            {
                End(client, new MqttRefusal(Reason.UnspecifiedError, "Retention has deleted messages that this session had not read, so the session has ended."));
            }
        }
    }

    /// <summary>Applies a DISCONNECT packet, which may change the session's expiry.</summary>
    public void Disconnect(Attachment client, uint? expiry, bool keepsWill)
    {
        lock (_lock)
        {
            client.Session?.ExpirySeconds = expiry > 0 && !client.Session.IsDurable
                ? throw new MqttRefusal(Reason.ProtocolError, "A session that began without an expiry interval cannot get one.")
                : expiry ?? client.Session.ExpirySeconds;
            client.Will = keepsWill ? client.Will : null;
            End(client, null);
        }
    }

    /// <summary>Ends a connection, unless it has ended already.</summary>
    public void End(Attachment? client, MqttRefusal? refusal)
    {
        lock (_lock)
        {
            if (client is not { IsEnded: false })
            {
                return;
            }

            client.IsEnded = true;
            if (client.Session is { } session)
            {
                client.Session = null;
                Detach(session, client.Will);
            }

            client.OnEnded(refusal);
        }
    }

    private MqttPacket? AnswerTo(MqttPacket packet, MqttSession session, User user)
    {
        switch (packet)
        {
            case MqttPubAckPacket or MqttPubCompPacket or MqttPubRecPacket { ReasonCode: >= MqttPubRecReasonCode.UnspecifiedError }:
                session.OnAcknowledged(((MqttPacketWithIdentifier)packet).PacketIdentifier, isComplete: true);
                return null;
            case MqttPubRecPacket { PacketIdentifier: var id }:
                session.OnAcknowledged(id, isComplete: false);
                return new MqttPubRelPacket { PacketIdentifier = id, ReasonCode = session.IsInFlight(id) ? default : MqttPubRelReasonCode.PacketIdentifierNotFound };
            case MqttPubRelPacket { PacketIdentifier: var id }:
                // An identifier from before a restart is unknown, but its message was certified before the PUBREC.
                if (session.Unreleased.GetValueOrDefault(id) is { IsCompletedSuccessfully: false })
                {
                    throw new MqttRefusal(Reason.ProtocolError, "The client sent PUBREL before it got PUBREC.");
                }

                session.Unreleased.Remove(id);
                return new MqttPubCompPacket { PacketIdentifier = id };
            case MqttSubscribePacket subscribe:
                return new MqttSubAckPacket
                {
                    PacketIdentifier = subscribe.PacketIdentifier,
                    ReasonCodes = [.. Few(subscribe.TopicFilters).Select(filter => _subscriptions.Subscribe(session, user, filter, subscribe.SubscriptionIdentifier))],
                };
            case MqttUnsubscribePacket unsubscribe:
                return new MqttUnsubAckPacket
                {
                    PacketIdentifier = unsubscribe.PacketIdentifier,
                    ReasonCodes = [.. Few(unsubscribe.TopicFilters).Select(
                        filter => _subscriptions.Unsubscribe(session, filter) ? default : MqttUnsubscribeReasonCode.NoSubscriptionExisted)],
                };
            default:
                return MqttPingRespPacket.Instance;
        }

        static List<T> Few<T>(List<T> filters) => filters.Count <= 2 * Limits.SubscriptionsPerSession
            ? filters
            : throw new MqttRefusal(Reason.QuotaExceeded, "The packet has far more filters than a session may have.");
    }

    private void Detach(MqttSession session, Will? will)
    {
        if (will is not null)
        {
            _wills.Add(session, will);
        }

        bool hasGap = session.HasGap;
        session.Detach();
        session.File.SaveSoon();
        if (hasGap)
        {
            Hub.Monitoring.Log.SessionLost(session.ClientId);
        }

        if (hasGap || !session.IsDurable)
        {
            Remove(session);
        }
    }

    private void Remove(MqttSession session)
    {
        if (_sessions.GetValueOrDefault(session.ClientId) == session)
        {
            _sessions.Remove(session.ClientId);
            session.ExpirySeconds = 0;
            session.File.SaveSoon();
            Array.ForEach([.. session.Groups.Keys], filter => _subscriptions.Leave(session, filter));
            _wills.Send(session);
        }
    }
}
