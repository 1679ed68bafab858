using System.Security.Cryptography;
using Bft.Client;
using Bft.Protocol.Bodies;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway;

// What each packet of a client does.
internal sealed partial class MqttConnection
{
    /// <summary>How long a will or a change of subscriptions waits for earlier messages to reach their subscribers.</summary>
    public static readonly TimeSpan SettleTimeout = TimeSpan.FromSeconds(2);

    /// <summary>How long it waits for topics that the gateway is still reading after its start.</summary>
    private static readonly TimeSpan ReadyTimeout = TimeSpan.FromSeconds(5);

    private Dictionary<ushort, string>? _aliases; // bound: Limits.TopicAliases
    private bool _wantsProblemText;
    private int _unacknowledged;
    private long _settleAgainAt;
    private long _learnAgainAt;

    private PublishPipeline<Ack> Pipeline =>
        _pipeline ??= new(_hub, _client.Predecessor, OnPublished, OnFailed, _room, _publishing.Token);

    private MqttConnAckPacket ConnAck() => new()
    {
        MaximumQoS = MqttQualityOfServiceLevel.ExactlyOnce,
        RetainAvailable = true,
        WildcardSubscriptionAvailable = true,
        SharedSubscriptionAvailable = true,
        SubscriptionIdentifiersAvailable = true,
        ReceiveMaximum = Limits.InFlight,
        TopicAliasMaximum = Limits.TopicAliases,
        MaximumPacketSize = (uint)_hub.Limits.PacketBytes,
    };

    private async ValueTask OnConnectAsync(MqttConnectPacket connect, CancellationTokenSource silence)
    {
        _clientId = connect.AuthenticationMethod is not null
                ? throw new MqttRefusal(Reason.BadAuthenticationMethod, "The gateway takes only a name and a password.")
            : connect.ClientId.Length > Limits.NameLength
                ? throw new MqttRefusal(Reason.InvalidClientId, "The client identifier is longer than 255 characters.")
            : connect.ClientId.Length > 0 ? connect.ClientId : $"auto-{RandomNumberGenerator.GetHexString(24, lowercase: true)}";
        silence.CancelAfter(Transport.ConnectTimeout);
        Reason wrong = connect.Username is null ? Reason.NotAuthorized : Reason.BadPassword;
        _client.IsBridge = connect.TryPrivate && !_codec.IsV5;
        _client.User = await _hub.Access.AuthenticateAsync(connect.Username, connect.Password, silence.Token)
            ?? throw new MqttRefusal(wrong, "The name or the password is missing or wrong.");
        silence.CancelAfter(Timeout.InfiniteTimeSpan);
        silence.Token.ThrowIfCancellationRequested();

        await (connect.WillFlag ? LearnPublishRightAsync(connect.WillTopic) : Task.CompletedTask);

        // Making the will once checks it.
        Will? will = connect.WillFlag ? Will.Of(connect, _hub.NextNumber(), _clientId, _client.User, _hub.Time.GetUtcNow()) : null;
        will?.ToPublication(_broker.Messages, _client.User);

        MqttConnAckPacket answer = ConnAck();
        uint expiry = _codec.IsV5 ? connect.SessionExpiryInterval : connect.CleanSession ? 0 : uint.MaxValue;
        int window = Math.Min(connect.ReceiveMaximum > 0 ? connect.ReceiveMaximum : int.MaxValue, Limits.InFlight);
        await _broker.TakeOverAsync(_clientId, _client.User).WaitAsync(2 * GoodbyeTimeout, silence.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        (answer.IsSessionPresent, Task saved) = _broker.Connect(_client, _clientId, connect.CleanSession, expiry, window, will);
        await SavedAsync(saved, Reason.ServerUnavailable);
        answer.AssignedClientIdentifier = connect.ClientId.Length == 0 ? _clientId : null;
        _silenceMax = connect.KeepAlivePeriod == 0 ? Timeout.InfiniteTimeSpan : TimeSpan.FromSeconds(1.5 * connect.KeepAlivePeriod);
        _writer.PacketBytesMax = connect.MaximumPacketSize > 0 ? connect.MaximumPacketSize : long.MaxValue;
        _wantsProblemText = connect.RequestProblemInformation;
        _broker.Resume(_client, answer);
    }

    private async ValueTask OnPacketAsync(MqttPacket packet)
    {
        switch (packet)
        {
            case MqttPublishPacket publish:
                await OnPublishAsync(publish);
                break;
            case MqttPubRelPacket release:
                OnRelease(release.PacketIdentifier);
                break;
            case MqttSubscribePacket subscribe:
                await OnSubscribeAsync(subscribe);
                break;
            case MqttUnsubscribePacket unsubscribe:
                await OnUnsubscribeAsync(unsubscribe);
                break;
            case MqttDisconnectPacket disconnect:
                uint? expiry = _codec.Has(MqttPropertyId.SessionExpiryInterval) ? disconnect.SessionExpiryInterval : null;
                bool keepsWill = disconnect.ReasonCode != MqttDisconnectReasonCode.NormalDisconnection;
                await _broker.DisconnectAsync(_client, expiry, keepsWill).WaitAsync(GoodbyeTimeout)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                break;
            case MqttPacketWithIdentifier acknowledgement:
                _broker.Acknowledge(_client, acknowledgement);
                break;
            default:
                _writer.Send(MqttPingRespPacket.Instance);
                break;
        }
    }

    private Task LearnPublishRightAsync(string? name) =>
        _hub.Directory.IsUsed && name is { Length: > 0 } && _hub.Names.Resolve(name) is var (topic, _)
            && _client.User.MayPublish(topic) && !_hub.Writer.MayPublish(topic)
            ? LearnUnlessAsync(() => _hub.Writer.MayPublish(topic))
            : Task.CompletedTask;

    /// <summary>The key may have got a right a moment ago. A burst of refused packets asks the witnesses only once.</summary>
    private async Task LearnUnlessAsync(Func<bool> isAllowed)
    {
        if (_hub.Directory.IsUsed && _hub.Time.MonotonicMs >= _learnAgainAt)
        {
            await _hub.Directory.TryLearnAsync(isAllowed, _reading.Token);
            _learnAgainAt = isAllowed() ? 0 : _hub.Time.MonotonicMs + (long)SettleTimeout.TotalMilliseconds;
        }
    }

    private async Task OnSubscribeAsync(MqttSubscribePacket subscribe)
    {
        await LearnUnlessAsync(() => subscribe.TopicFilters.Select(filter => Filter.PatternOf(filter.Topic)).OfType<string>()
            .SelectMany(_hub.Names.SpannedBy).All(topic => topic.EndsWith('*') || _hub.Topics.MayRead(new(topic))));
        await SettleAsync([.. subscribe.TopicFilters.Select(filter => filter.Topic)], needsReady: true);
        MqttSubAckPacket answer = new() { PacketIdentifier = subscribe.PacketIdentifier, ReasonCodes = [] };
        foreach (MqttTopicFilter filter in subscribe.TopicFilters)
        {
            // A bridge of MQTT 3.1.1 has no other way to ask for these options.
            filter.NoLocal |= _client.IsBridge && Filter.PatternOf(filter.Topic) == filter.Topic;
            filter.RetainAsPublished |= _client.IsBridge;
            answer.ReasonCodes.Add(_broker.Subscribe(_client, filter, subscribe.SubscriptionIdentifier));
        }

        await SavedAsync(_broker.SaveAsync(_client), Reason.UnspecifiedError);
        _broker.Resume(_client, answer);
    }

    private async Task OnUnsubscribeAsync(MqttUnsubscribePacket unsubscribe)
    {
        await SettleAsync(unsubscribe.TopicFilters, needsReady: false);
        MqttUnsubAckPacket answer = new()
        {
            PacketIdentifier = unsubscribe.PacketIdentifier,
            ReasonCodes = [.. unsubscribe.TopicFilters.Select(
                filter => _broker.Unsubscribe(_client, filter) ? default : MqttUnsubscribeReasonCode.NoSubscriptionExisted)],
        };
        await SavedAsync(_broker.SaveAsync(_client), Reason.UnspecifiedError);
        _broker.Resume(_client, answer);
    }

    /// <summary>
    /// Waits until the client's own messages, and all that any client had acknowledged, have reached their subscribers.
    /// </summary>
    private async Task SettleAsync(List<string> filters, bool needsReady)
    {
        if (filters.Count > 2L * _hub.Limits.SessionSubscriptions)
        {
            throw new MqttRefusal(Reason.QuotaExceeded, "The packet has far more filters than --limit session-subscriptions.");
        }

        string[] topics = [.. filters.Select(Filter.PatternOf).OfType<string>().SelectMany(_hub.Names.SpannedBy).Distinct(StringComparer.Ordinal)];
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(_reading.Token);
        limit.CancelAfter(ReadyTimeout);
        await _hub.Topics.WaitUntilAsync(() => !needsReady || _hub.Topics.AreReady(topics), limit.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (Volatile.Read(ref _settleAgainAt) > _hub.Time.MonotonicMs)
        {
            return;
        }

        limit.CancelAfter(SettleTimeout);
        await WhenPublishedAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _hub.Topics.WhenCurrentAsync(topics, limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (limit.IsCancellationRequested)
        {
            // Without a quorum, each packet of a burst would wait in vain, and so would the pings behind them.
            Volatile.Write(ref _settleAgainAt, _hub.Time.MonotonicMs + (long)SettleTimeout.TotalMilliseconds);
        }
    }

    private async Task WhenPublishedAsync(CancellationToken cancellationToken)
    {
        await _client.Predecessor.WaitAsync(cancellationToken);
        while (_pipeline?.IsIdle == false)
        {
            await _room.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Without a quorum, the connection must not wait for ever, because it reads nothing meanwhile.</summary>
    private async Task SavedAsync(Task saved, Reason otherwise)
    {
        try
        {
            await saved.WaitAsync(Transport.StallTimeout, _reading.Token);
        }
        catch (TimeoutException)
        {
            throw new MqttRefusal(otherwise, "The session's state cannot be saved or read, because too few witnesses answer.");
        }
        catch (Exception error) when (error is IOException or BftException)
        {
            throw new MqttRefusal(otherwise, error.Message);
        }
    }

    private async ValueTask OnPublishAsync(MqttPublishPacket publish)
    {
        await LearnPublishRightAsync(publish.Topic);
        ResolveName(publish);
        if (publish is { Dup: true, QualityOfServiceLevel: MqttQualityOfServiceLevel.ExactlyOnce })
        {
            await SavedAsync(_broker.LearnOfRepeatAsync(_client, publish.PacketIdentifier, publish.Topic), Reason.UnspecifiedError);
        }

        OnPublish(publish);
    }

    private void OnPublish(MqttPublishPacket publish)
    {
        (ushort id, int qos) = (publish.PacketIdentifier, (int)publish.QualityOfServiceLevel);
        if (_broker.BeforePublish(_client, id, qos, publish.Topic) is not { } arrival)
        {
            return;
        }

        int open = qos == 1 ? Interlocked.Increment(ref _unacknowledged) : _unacknowledged + (arrival.Original is null ? 1 : 0);
        if (_codec.IsV5 && qos > 0 && arrival.Unreleased + open > Limits.InFlight)
        {
            throw new MqttRefusal(
                Reason.ReceiveMaximumExceeded, $"The client has more than {Limits.InFlight} messages in flight.");
        }

        try
        {
            Pipeline.Add(arrival.Original is { } original ? new(new Ack(id, qos), null) { Original = original } : ItemOf(publish, arrival));
        }
        catch (MqttRefusal refusal) when (_codec.IsV5 && qos > 0)
        {
            // Only these clients can be told in an acknowledgement. The others lose their connection.
            _hub.Monitoring.OnRefused(Name, refusal.Message);
            Pipeline.Add(new(new Ack(id, qos, refusal.Reason, _wantsProblemText ? TextOf(refusal) : null), null));
        }
        catch (MqttRefusal refusal) when (_client.IsBridge)
        {
            // A bridge keeps what is not acknowledged. If it lost its connection, all its messages would wait behind this one.
            _hub.Monitoring.OnBridgeRefused(Name, refusal.Message);
        }
    }

    private PublishPipeline<Ack>.Item ItemOf(MqttPublishPacket publish, Arrival arrival)
    {
        Ack ack = new(publish.PacketIdentifier, (int)publish.QualityOfServiceLevel);
        DeliveryQueue queue = arrival.Session.Queue;
        MessageHeader? header = queue.IsSaved && arrival.Mark is { } saved ? new(PacketMark.Header, saved.Encode(queue.Origin)) : null;
        if (_broker.Messages.ToPublication(publish, _client.User, arrival.Origin, header) is not { } publication)
        {
            return new(ack, null);
        }

        if (publish.Retain && !_hub.Writer.MayRetain(publication))
        {
            throw new MqttRefusal(Reason.QuotaExceeded, RetainedStore.NoRoom);
        }

        Task prepared = Prepare(publication);
        prepared = arrival.Wills.IsCompleted ? prepared : Task.WhenAll(prepared, arrival.Wills);
        if (arrival.Mark is not { } mark)
        {
            return new(ack, publication) { Prepared = prepared };
        }

        TaskCompletionSource<Task> outcome = new();
        Task certified = outcome.Task.Unwrap();
        _broker.AddUnreleased(arrival.Session, mark, certified);
        return new(ack with { Session = arrival.Session }, publication) { Prepared = prepared, Original = certified, Outcome = outcome };
    }

    /// <summary>An answer that waits for a commit takes a place in the pipeline, so that the next packets are read meanwhile.</summary>
    private void OnRelease(ushort id)
    {
        Task saved = _broker.ReleaseAsync(_client, id);
        if (saved.IsCompletedSuccessfully)
        {
            _writer.Send(new MqttPubCompPacket { PacketIdentifier = id });
        }
        else
        {
            Pipeline.Add(new(new Ack(id, Qos: 2, IsRelease: true), null) { Original = saved });
        }
    }

    private Task Prepare(Publication publication)
    {
        try
        {
            return _hub.Writer.Prepare(publication.Topic);
        }
        catch (TooManyTopicsException error)
        {
            throw new MqttRefusal(Reason.QuotaExceeded, error.Message);
        }
    }

    private void ResolveName(MqttPublishPacket publish)
    {
        bool hasAlias = _codec.Has(MqttPropertyId.TopicAlias);
        if (hasAlias && publish.TopicAlias is 0 or > Limits.TopicAliases)
        {
            throw new MqttRefusal(Reason.InvalidAlias, $"A topic alias must be from 1 to {Limits.TopicAliases}.");
        }

        publish.Topic = publish.Topic.Length > 0 ? publish.Topic
            : (hasAlias ? _aliases?.GetValueOrDefault(publish.TopicAlias) : null)
                ?? throw new MqttRefusal(Reason.ProtocolError, "A message has neither a name nor a known alias.");
        if (!NameMap.IsName(publish.Topic) || (publish.ResponseTopic is { } response && !NameMap.IsName(response)))
        {
            throw new MqttRefusal(Reason.InvalidName, "A message's name has a wildcard or a control character.");
        }

        if (hasAlias)
        {
            // A longer name is refused anyway, and its beginning is too.
            (_aliases ??= [])[publish.TopicAlias] = publish.Topic[..Math.Min(publish.Topic.Length, Limits.FilterBytes + 1)];
        }
    }

    private void OnPublished(Ack ack)
    {
        Volatile.Write(ref _settleAgainAt, 0);
        if (ack.IsRelease)
        {
            _writer.Send(new MqttPubCompPacket { PacketIdentifier = ack.PacketId });
        }
        else if (ack.Qos == 1)
        {
            Interlocked.Decrement(ref _unacknowledged);
            _writer.Send(new MqttPubAckPacket { PacketIdentifier = ack.PacketId, ReasonCode = (MqttPubAckReasonCode)ack.Reason, ReasonString = ack.Text });
        }
        else if (ack.Qos == 2)
        {
            if (ack.Session is { Queue.IsSaved: true } session)
            {
                _broker.OnCertified(session);
            }

            _writer.Send(new MqttPubRecPacket { PacketIdentifier = ack.PacketId, ReasonCode = (MqttPubRecReasonCode)ack.Reason, ReasonString = ack.Text });
        }

        if (_client.IsEnded)
        {
            _publishing.CancelAfter(Transport.StallTimeout);
        }
    }

    private void OnFailed(Exception error) => End(new MqttRefusal(Reason.UnspecifiedError, error.Message));

    private readonly record struct Ack(
        ushort PacketId, int Qos, Reason Reason = default, string? Text = null, MqttSession? Session = null, bool IsRelease = false);
}
