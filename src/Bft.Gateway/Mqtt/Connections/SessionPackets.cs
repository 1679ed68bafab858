using System.Security.Cryptography;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway;

/// <summary>Handles the packets that change a connection's session: CONNECT, SUBSCRIBE, UNSUBSCRIBE and DISCONNECT.</summary>
internal sealed class SessionPackets(
    Attachment client, ConnectionTerms terms, PacketCodec codec, NewRights rights, PublishPackets publishes, Broker broker,
    MessageMap messages, Access access, TopicSet feeds, NameMap names, SerialNumbers numbers, Limits limits, TimeProvider time,
    CancellationToken reading)
{
    /// <summary>How long a subscription waits for topics that the gateway is still reading after its start.</summary>
    private static readonly TimeSpan ReadyTimeout = TimeSpan.FromSeconds(5);

    public MqttConnAckPacket ConnAck() => new()
    {
        MaximumQoS = MqttQualityOfServiceLevel.ExactlyOnce,
        RetainAvailable = true,
        WildcardSubscriptionAvailable = true,
        SharedSubscriptionAvailable = true,
        SubscriptionIdentifiersAvailable = true,
        ReceiveMaximum = Limits.InFlight,
        TopicAliasMaximum = Limits.TopicAliases,
        MaximumPacketSize = (uint)limits.PacketBytes,
    };

    public async ValueTask OnConnectAsync(MqttConnectPacket connect, CancellationTokenSource silence)
    {
        if (connect.AuthenticationMethod is not null)
        {
            throw new MqttRefusal(Reason.BadAuthenticationMethod, "The gateway takes only a name and a password.");
        }

        if (connect.ClientId.Length > Limits.NameLength)
        {
            throw new MqttRefusal(Reason.InvalidClientId, "The client identifier is longer than 255 characters.");
        }

        string clientId = connect.ClientId.Length > 0 ? connect.ClientId : $"auto-{RandomNumberGenerator.GetHexString(24, lowercase: true)}";
        terms.ClientId = clientId;
        silence.CancelAfter(Transport.ConnectTimeout);
        Reason wrong = connect.Username is null ? Reason.NotAuthorized : Reason.BadPassword;
        client.IsBridge = connect.TryPrivate && !codec.IsV5;
        client.User = await access.AuthenticateAsync(connect.Username, connect.Password, silence.Token)
            ?? throw new MqttRefusal(wrong, "The name or the password is missing or wrong.");
        silence.CancelAfter(Timeout.InfiniteTimeSpan);
        silence.Token.ThrowIfCancellationRequested();

        await rights.LearnToPublishAsync(client.User, connect.WillFlag ? connect.WillTopic : null);

        // Making the will once checks it.
        Will? will = connect.WillFlag ? Will.Of(connect, numbers.Next(), clientId, client.User, time.GetUtcNow()) : null;
        will?.ToPublication(messages, client.User);

        MqttConnAckPacket answer = ConnAck();
        uint expiry = codec.IsV5 ? connect.SessionExpiryInterval : connect.CleanSession ? 0 : uint.MaxValue;
        int window = Math.Min(connect.ReceiveMaximum > 0 ? connect.ReceiveMaximum : int.MaxValue, Limits.InFlight);
        await broker.TakeOverAsync(clientId, client.User).WaitAsync(2 * MqttConnection.GoodbyeTimeout, time, silence.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        (answer.IsSessionPresent, Task saved) = broker.Connect(client, clientId, connect.CleanSession, expiry, window, will);
        await SavedAsync(saved, Reason.ServerUnavailable);
        answer.SessionExpiryInterval = expiry > broker.ExpirySecondsMax ? broker.ExpirySecondsMax : 0;
        answer.AssignedClientIdentifier = connect.ClientId.Length == 0 ? clientId : null;
        terms.SilenceMax = connect.KeepAlivePeriod == 0 ? Timeout.InfiniteTimeSpan : TimeSpan.FromSeconds(1.5 * connect.KeepAlivePeriod);
        client.Writer.PacketBytesMax = connect.MaximumPacketSize > 0 ? connect.MaximumPacketSize : long.MaxValue;
        terms.WantsProblemText = connect.RequestProblemInformation;
        broker.Resume(client, answer);
    }

    public async Task OnDisconnectAsync(MqttDisconnectPacket disconnect)
    {
        uint? expiry = codec.Has(MqttPropertyId.SessionExpiryInterval) ? disconnect.SessionExpiryInterval : null;
        bool keepsWill = disconnect.ReasonCode != MqttDisconnectReasonCode.NormalDisconnection;
        await broker.DisconnectAsync(client, expiry, keepsWill).WaitAsync(MqttConnection.GoodbyeTimeout, time, CancellationToken.None)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public async Task OnSubscribeAsync(MqttSubscribePacket subscribe)
    {
        List<string> filters = [.. subscribe.TopicFilters.Select(filter => filter.Topic)];
        await rights.LearnToReadAsync(TopicsOf(filters));
        await SettleAsync(filters, needsReady: true);
        MqttSubAckPacket answer = new() { PacketIdentifier = subscribe.PacketIdentifier, ReasonCodes = [] };
        foreach (MqttTopicFilter filter in subscribe.TopicFilters)
        {
            // A bridge of MQTT 3.1.1 has no other way to ask for these options.
            filter.NoLocal |= client.IsBridge && Filter.PatternOf(filter.Topic) == filter.Topic;
            filter.RetainAsPublished |= client.IsBridge;
            answer.ReasonCodes.Add(broker.Subscribe(client, filter, subscribe.SubscriptionIdentifier));
        }

        await SavedAsync(broker.SaveAsync(client), Reason.UnspecifiedError);
        broker.Resume(client, answer);
    }

    public async Task OnUnsubscribeAsync(MqttUnsubscribePacket unsubscribe)
    {
        await SettleAsync(unsubscribe.TopicFilters, needsReady: false);
        MqttUnsubAckPacket answer = new()
        {
            PacketIdentifier = unsubscribe.PacketIdentifier,
            ReasonCodes = [.. unsubscribe.TopicFilters.Select(
                filter => broker.Unsubscribe(client, filter) ? default : MqttUnsubscribeReasonCode.NoSubscriptionExisted)],
        };
        await SavedAsync(broker.SaveAsync(client), Reason.UnspecifiedError);
        broker.Resume(client, answer);
    }

    /// <summary>
    /// Waits until the client's own messages, and all that any client had acknowledged, have reached their subscribers.
    /// </summary>
    private async Task SettleAsync(List<string> filters, bool needsReady)
    {
        if (filters.Count > 2L * limits.SessionSubscriptions)
        {
            throw new MqttRefusal(Reason.QuotaExceeded, "The packet has far more filters than --limit session-subscriptions.");
        }

        string[] topics = [.. TopicsOf(filters).Distinct(StringComparer.Ordinal)];
        using CancellationTokenSource limit = time.StartTimeout(ReadyTimeout, reading);
        await feeds.WaitUntilAsync(() => !needsReady || feeds.AreReady(topics), limit.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await publishes.SettleAsync(topics, limit);
    }

    private IEnumerable<string> TopicsOf(List<string> filters) =>
        filters.Select(Filter.PatternOf).OfType<string>().SelectMany(names.SpannedBy);

    private Task SavedAsync(Task saved, Reason otherwise) => MqttRefusal.UnlessSavedAsync(saved, otherwise, time, reading);
}
