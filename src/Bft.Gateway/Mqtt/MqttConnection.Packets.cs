using System.Buffers;
using System.Security.Cryptography;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway;

// What each packet of a client does.
internal sealed partial class MqttConnection
{
    private readonly string?[] _aliases = new string?[Limits.TopicAliases + 1];
    private User _user = User.Anonymous;
    private Func<Publication>? _will;
    private uint _willDelay;
    private bool _wantsProblemText;
    private int _unacknowledged;

    private static MqttConnAckPacket ConnAck() => new()
    {
        MaximumQoS = MqttQualityOfServiceLevel.ExactlyOnce,
        RetainAvailable = true,
        WildcardSubscriptionAvailable = true,
        SharedSubscriptionAvailable = true,
        SubscriptionIdentifiersAvailable = true,
        ReceiveMaximum = Limits.InFlight,
        TopicAliasMaximum = Limits.TopicAliases,
        MaximumPacketSize = Limits.PacketBytes,
    };

    private static MqttPublishPacket WillOf(MqttConnectPacket connect) => new()
    {
        Topic = NameMap.IsName(connect.WillTopic) ? connect.WillTopic : throw new MqttRefusal(Reason.InvalidName, "The will's name is empty or has a wildcard."),
        Payload = new ReadOnlySequence<byte>(connect.WillMessage ?? []),
        QualityOfServiceLevel = connect.WillQoS,
        Retain = connect.WillRetain,
        ContentType = connect.WillContentType,
        CorrelationData = connect.WillCorrelationData,
        ResponseTopic = connect.WillResponseTopic,
        MessageExpiryInterval = connect.WillMessageExpiryInterval,
        PayloadFormatIndicator = connect.WillPayloadFormatIndicator,
        UserProperties = connect.WillUserProperties,
    };

    private async ValueTask OnConnectAsync(MqttConnectPacket connect, CancellationToken cancellationToken)
    {
        _clientId = connect.AuthenticationMethod is not null ? throw new MqttRefusal(Reason.BadAuthenticationMethod, "The gateway takes only a name and a password.")
            : connect.ClientId.Length > Limits.ClientIdLength ? throw new MqttRefusal(Reason.InvalidClientId, "The client identifier is longer than 255 characters.")
            : connect.ClientId.Length > 0 ? connect.ClientId : $"auto-{RandomNumberGenerator.GetHexString(24, lowercase: true)}";
        _user = await _hub.AuthenticateAsync(connect.Username, connect.Password, cancellationToken)
            ?? throw new MqttRefusal(connect.Username is null ? Reason.NotAuthorized : Reason.BadPassword, "The name or the password is missing or wrong.");

        // The will is checked now, and made again when it is due, because its times count from then.
        MqttPublishPacket? packet = connect.WillFlag ? WillOf(connect) : null;
        (MessageMap messages, User user) = (_broker.Messages, _user);
        Func<Publication>? will = packet is null ? null : () => messages.ToPublication(packet, user, packet.MessageExpiryInterval > 0, origin: null);
        will?.Invoke();

        MqttConnAckPacket answer = ConnAck();
        Task saved;
        lock (_hub.Gate)
        {
            cancellationToken.ThrowIfCancellationRequested();
            uint expiry = _codec.IsV5 ? connect.SessionExpiryInterval : connect.CleanSession ? 0 : uint.MaxValue;
            int window = Math.Min(connect.ReceiveMaximum > 0 ? connect.ReceiveMaximum : int.MaxValue, Limits.InFlight);
            (_session, answer.IsSessionPresent, saved) = _broker.Connect(this, _clientId, _user, connect.CleanSession, expiry, window);
        }

        await SavedAsync(saved, Reason.ServerUnavailable);
        answer.AssignedClientIdentifier = connect.ClientId.Length == 0 ? _clientId : null;
        _silenceMax = connect.KeepAlivePeriod == 0 ? Timeout.InfiniteTimeSpan : TimeSpan.FromSeconds(1.5 * connect.KeepAlivePeriod);
        _writer.PacketBytesMax = connect.MaximumPacketSize > 0 ? connect.MaximumPacketSize : long.MaxValue;
        lock (_hub.Gate)
        {
            (_will, _willDelay, _wantsProblemText, _isAccepted) = (will, connect.WillDelayInterval, connect.RequestProblemInformation, true);
            Resume(answer);
        }
    }

    private async ValueTask OnPacketAsync(MqttPacket packet)
    {
        if (packet is MqttPublishPacket publish)
        {
            OnPublish(publish);
            return;
        }

        (MqttPacket? answer, Task? saved) = (null, null);
        lock (_hub.Gate)
        {
            if (_session is not { } session)
            {
                return;
            }

            answer = AnswerTo(packet, session);
            if (session.IsDurable && packet is MqttSubscribePacket or MqttUnsubscribePacket)
            {
                // The answer promises that the change survives a crash, and no message may overtake it.
                _isDelivering = false;
                saved = Task.WhenAll([.. session.Groups.Values.Select(group => group.SaveAsync()), session.SaveAsync()]);
            }
            else if (answer is not null)
            {
                _writer.Send(answer);
            }
        }

        if (saved is not null)
        {
            await SavedAsync(saved, Reason.UnspecifiedError);
            lock (_hub.Gate)
            {
                Resume(answer!);
            }
        }
    }

    private static async Task SavedAsync(Task saved, Reason otherwise)
    {
        try
        {
            await saved;
        }
        catch (IOException error)
        {
            throw new MqttRefusal(otherwise, error.Message);
        }
    }

    private void Resume(MqttPacket answer)
    {
        if (!_isEnded)
        {
            _writer.Send(answer);
            _isDelivering = true;
        }
    }

    private MqttPacket? AnswerTo(MqttPacket packet, Session session)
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
                    ReasonCodes = [.. Few(subscribe.TopicFilters).Select(filter => _broker.Subscribe(session, _user, filter, subscribe.SubscriptionIdentifier))],
                };
            case MqttUnsubscribePacket unsubscribe:
                return new MqttUnsubAckPacket
                {
                    PacketIdentifier = unsubscribe.PacketIdentifier,
                    ReasonCodes = [.. Few(unsubscribe.TopicFilters).Select(
                        filter => _broker.Unsubscribe(session, filter) ? default : MqttUnsubscribeReasonCode.NoSubscriptionExisted)],
                };
            case MqttDisconnectPacket disconnect:
                OnDisconnect(disconnect, session);
                return null;
            default:
                return MqttPingRespPacket.Instance;
        }

        static List<T> Few<T>(List<T> filters) => filters.Count <= 2 * Limits.SubscriptionsPerSession
            ? filters
            : throw new MqttRefusal(Reason.QuotaExceeded, "The packet has far more filters than a session may have.");
    }

    private void OnDisconnect(MqttDisconnectPacket disconnect, Session session)
    {
        if (_codec.Has(MqttPropertyId.SessionExpiryInterval))
        {
            session.ExpirySeconds = session.IsDurable || disconnect.SessionExpiryInterval == 0
                ? disconnect.SessionExpiryInterval
                : throw new MqttRefusal(Reason.ProtocolError, "A session that began without an expiry interval cannot get one.");
        }

        _will = disconnect.ReasonCode == MqttDisconnectReasonCode.NormalDisconnection ? null : _will;
        End(null);
    }

    private void OnPublish(MqttPublishPacket publish)
    {
        ResolveName(publish);
        (ushort id, int qos) = (publish.PacketIdentifier, (int)publish.QualityOfServiceLevel);
        byte[]? origin;
        Task? original;
        lock (_hub.Gate)
        {
            if (_session is not { } session)
            {
                return;
            }

            origin = _codec.IsV5 && session.Filters.Count > 0 && session.Filters.Values.Any(filter => filter.NoLocal) ? session.Origin : null;
            original = qos == 2 && session.Unreleased.GetValueOrDefault(id) is { IsFaulted: false, IsCanceled: false } known ? known : null;
            int open = session.Unreleased.Count + (qos == 1 ? Interlocked.Increment(ref _unacknowledged) : _unacknowledged + (original is null ? 1 : 0));
            if (_codec.IsV5 && qos > 0 && open > Limits.InFlight)
            {
                throw new MqttRefusal(Reason.ReceiveMaximumExceeded, $"The client has more than {Limits.InFlight} messages in flight.");
            }
        }

        try
        {
            Publication? publication = original is null ? _broker.Messages.ToPublication(publish, _user, _codec.Has(MqttPropertyId.MessageExpiryInterval), origin) : null;
            TaskCompletionSource<Task>? outcome = qos == 2 && original is null ? new() : null;
            if (outcome is not null)
            {
                original = outcome.Task.Unwrap();
                lock (_hub.Gate)
                {
                    _session?.Unreleased[id] = original;
                }
            }

            _pipeline.Add(new PublishPipeline.Item(id, qos, publication) { Original = original, Outcome = outcome });
        }
        catch (MqttRefusal refusal) when (_codec.IsV5 && qos > 0)
        {
            // Only these clients can be told in an acknowledgement. The others lose their connection.
            _hub.Monitoring.OnRefused($"'{_clientId}' at {_address}", refusal.Message);
            _pipeline.Add(new PublishPipeline.Item(id, qos, null) { Refusal = new MqttRefusal(refusal.Reason, TextOf(refusal)) });
        }
    }

    private void ResolveName(MqttPublishPacket publish)
    {
        if (_codec.Has(MqttPropertyId.TopicAlias))
        {
            publish.Topic = publish.TopicAlias is 0 or > Limits.TopicAliases
                ? throw new MqttRefusal(Reason.InvalidAlias, $"A topic alias must be from 1 to {Limits.TopicAliases}.")
                : _aliases[publish.TopicAlias] = publish.Topic.Length > 0 ? publish.Topic : _aliases[publish.TopicAlias];
        }

        if (string.IsNullOrEmpty(publish.Topic) || !NameMap.IsName(publish.Topic) || (publish.ResponseTopic is { } response && !NameMap.IsName(response)))
        {
            throw new MqttRefusal(string.IsNullOrEmpty(publish.Topic) ? Reason.ProtocolError : Reason.InvalidName, "A message's name is empty or has a wildcard.");
        }
    }

    private void OnPublished(PublishPipeline.Item item)
    {
        (int code, string? text) = ((int?)item.Refusal?.Reason ?? 0, _wantsProblemText ? item.Refusal?.Message : null);
        if (item.Qos == 1)
        {
            Interlocked.Decrement(ref _unacknowledged);
            _writer.Send(new MqttPubAckPacket { PacketIdentifier = item.PacketId, ReasonCode = (MqttPubAckReasonCode)code, ReasonString = text });
        }
        else if (item.Qos == 2)
        {
            _writer.Send(new MqttPubRecPacket { PacketIdentifier = item.PacketId, ReasonCode = (MqttPubRecReasonCode)code, ReasonString = text });
        }

        _room.Set();
    }
}
