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

        // Making the will once checks it.
        MqttPublishPacket? packet = connect.WillFlag ? WillOf(connect) : null;
        (MessageMap messages, User user) = (_broker.Messages, _user);
        Will? will = packet is null ? null
            : new(() => messages.ToPublication(packet, user, packet.MessageExpiryInterval > 0, origin: null), connect.WillDelayInterval);
        will?.Create();

        cancellationToken.ThrowIfCancellationRequested();
        MqttConnAckPacket answer = ConnAck();
        uint expiry = _codec.IsV5 ? connect.SessionExpiryInterval : connect.CleanSession ? 0 : uint.MaxValue;
        int window = Math.Min(connect.ReceiveMaximum > 0 ? connect.ReceiveMaximum : int.MaxValue, Limits.InFlight);
        (answer.IsSessionPresent, Task saved) = _broker.Connect(_client, _clientId, _user, connect.CleanSession, expiry, window);
        await SavedAsync(saved, Reason.ServerUnavailable);
        answer.AssignedClientIdentifier = connect.ClientId.Length == 0 ? _clientId : null;
        _silenceMax = connect.KeepAlivePeriod == 0 ? Timeout.InfiniteTimeSpan : TimeSpan.FromSeconds(1.5 * connect.KeepAlivePeriod);
        _writer.PacketBytesMax = connect.MaximumPacketSize > 0 ? connect.MaximumPacketSize : long.MaxValue;
        _wantsProblemText = connect.RequestProblemInformation;
        _broker.Resume(_client, answer, will);
    }

    private async ValueTask OnPacketAsync(MqttPacket packet)
    {
        if (packet is MqttPublishPacket publish)
        {
            OnPublish(publish);
        }
        else if (packet is MqttDisconnectPacket disconnect)
        {
            uint? expiry = _codec.Has(MqttPropertyId.SessionExpiryInterval) ? disconnect.SessionExpiryInterval : null;
            _broker.Disconnect(_client, expiry, keepsWill: disconnect.ReasonCode != MqttDisconnectReasonCode.NormalDisconnection);
        }
        else if (_broker.Handle(_client, _user, packet) is var (answer, saved))
        {
            await SavedAsync(saved, Reason.UnspecifiedError);
            _broker.Resume(_client, answer);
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

    private void OnPublish(MqttPublishPacket publish)
    {
        ResolveName(publish);
        (ushort id, int qos) = (publish.PacketIdentifier, (int)publish.QualityOfServiceLevel);
        if (_broker.BeforePublish(_client, id) is not var (origin, known, unreleased))
        {
            return;
        }

        Task? original = qos == 2 ? known : null;
        int open = unreleased + (qos == 1 ? Interlocked.Increment(ref _unacknowledged) : _unacknowledged + (original is null ? 1 : 0));
        if (_codec.IsV5 && qos > 0 && open > Limits.InFlight)
        {
            throw new MqttRefusal(Reason.ReceiveMaximumExceeded, $"The client has more than {Limits.InFlight} messages in flight.");
        }

        try
        {
            Publication? publication = original is not null ? null
                : _broker.Messages.ToPublication(publish, _user, _codec.Has(MqttPropertyId.MessageExpiryInterval), _codec.IsV5 ? origin : null);
            TaskCompletionSource<Task>? outcome = qos == 2 && original is null ? new() : null;
            if (outcome is not null)
            {
                _broker.AddUnreleased(_client, id, original = outcome.Task.Unwrap());
            }

            _pipeline.Add(new(new Ack(id, qos), publication) { Original = original, Outcome = outcome });
        }
        catch (MqttRefusal refusal) when (_codec.IsV5 && qos > 0)
        {
            // Only these clients can be told in an acknowledgement. The others lose their connection.
            _hub.Monitoring.OnRefused($"'{_clientId}' at {_address}", refusal.Message);
            _pipeline.Add(new(new Ack(id, qos, refusal.Reason, _wantsProblemText ? TextOf(refusal) : null), null));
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

    private void OnPublished(Ack ack)
    {
        if (ack.Qos == 1)
        {
            Interlocked.Decrement(ref _unacknowledged);
            _writer.Send(new MqttPubAckPacket { PacketIdentifier = ack.PacketId, ReasonCode = (MqttPubAckReasonCode)ack.Reason, ReasonString = ack.Text });
        }
        else if (ack.Qos == 2)
        {
            _writer.Send(new MqttPubRecPacket { PacketIdentifier = ack.PacketId, ReasonCode = (MqttPubRecReasonCode)ack.Reason, ReasonString = ack.Text });
        }

        _room.Set();
    }

    private readonly record struct Ack(ushort PacketId, int Qos, Reason Reason = default, string? Text = null);
}
