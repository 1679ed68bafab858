using Bft.Client;
using Bft.Protocol.Bodies;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway;

/// <summary>Publishes one connection's messages in order, and acknowledges each when it is certified.</summary>
internal sealed class PublishPackets(
    Attachment client, ConnectionTerms terms, PacketCodec codec, NewRights rights, Signal room, Broker broker, MessageMap messages,
    EarlierMessages earlier, TopicWriter writer, OwnPositions positions, TopicSet feeds, NameMap names, RunLifetime lifetime,
    Monitoring monitoring, TimeProvider time, CancellationToken reading) : IDisposable
{
    /// <summary>How long a will or a change of subscriptions waits for earlier messages to reach their subscribers.</summary>
    public static readonly TimeSpan SettleTimeout = TimeSpan.FromSeconds(2);

    private readonly CancellationTokenSource _publishing = time.StartTimeout(Timeout.InfiniteTimeSpan, lifetime.Stopped);
    private PublishPipeline<Ack>? _pipeline;
    private Dictionary<ushort, string>? _aliases; // bound: Limits.TopicAliases
    private int _unacknowledged;
    private long _settleAgainAt;

    public bool HasRoom => _pipeline?.HasRoom != false;

    public bool IsIdle => _pipeline?.IsIdle != false;

    private PublishPipeline<Ack> Pipeline =>
        _pipeline ??= new(writer, monitoring, client.Predecessor, OnPublished, OnFailed, room, _publishing.Token);

    public async ValueTask OnPublishAsync(MqttPublishPacket publish)
    {
        await rights.LearnToPublishAsync(client.User, publish.Topic);
        ResolveName(publish);
        if (publish is { Dup: true, QualityOfServiceLevel: MqttQualityOfServiceLevel.ExactlyOnce })
        {
            await MqttRefusal.UnlessSavedAsync(LearnOfRepeatAsync(publish), Reason.UnspecifiedError, time, reading);
        }

        OnPublish(publish);
    }

    /// <summary>An answer that waits for a commit takes a place in the pipeline, so that the next packets are read meanwhile.</summary>
    public void OnRelease(ushort id)
    {
        Task saved = broker.ReleaseAsync(client, id);
        if (saved.IsCompletedSuccessfully)
        {
            client.Writer.Send(new MqttPubCompPacket { PacketIdentifier = id });
        }
        else
        {
            Pipeline.Add(new(new Ack(id, Qos: 2, IsRelease: true), null) { Original = saved });
        }
    }

    /// <summary>Completes when the client's messages so far, also those of its earlier connections, are certified.</summary>
    public async Task WhenPublishedAsync(CancellationToken cancellationToken)
    {
        await client.Predecessor.WaitAsync(cancellationToken);
        while (!IsIdle)
        {
            await room.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Gives the client's messages, and all that any client had acknowledged, time to reach their subscribers.</summary>
    public async Task SettleAsync(string[] topics, CancellationTokenSource limit)
    {
        if (Volatile.Read(ref _settleAgainAt) > time.MonotonicMs)
        {
            return;
        }

        limit.CancelAfter(SettleTimeout);
        await WhenPublishedAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await feeds.WhenCurrentAsync(topics, limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (limit.IsCancellationRequested)
        {
            // Without a quorum, each packet of a burst would wait in vain, and so would the pings behind them.
            Volatile.Write(ref _settleAgainAt, time.MonotonicMs + (long)SettleTimeout.TotalMilliseconds);
        }
    }

    /// <summary>Waits until the last messages have reached their subscribers, so that a will in any topic comes after them.</summary>
    public async Task DrainAsync()
    {
        try
        {
            if (_pipeline is not null)
            {
                _publishing.CancelAfter(Transport.StallTimeout);
                _pipeline.Complete();
                await _pipeline.Completion;
                _publishing.CancelAfter(SettleTimeout);
                await feeds.WhenCurrentAsync([.. _pipeline.Topics], _publishing.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        finally
        {
            client.Drained.SetResult();
        }
    }

    public void Dispose() => _publishing.Dispose();

    /// <summary>G10: completes when it is known whether an earlier run has published a packet that the client repeats.</summary>
    private Task LearnOfRepeatAsync(MqttPublishPacket publish) =>
        broker.MayLackOriginal(client, publish.PacketIdentifier) && names.Resolve(publish.Topic) is var (topic, _)
            && client.User.MayPublish(topic) && writer.MayPublish(topic)
            ? earlier.WhenReadAsync(topic)
            : Task.CompletedTask;

    private void OnPublish(MqttPublishPacket publish)
    {
        (ushort id, int qos) = (publish.PacketIdentifier, (int)publish.QualityOfServiceLevel);
        if (broker.BeforePublish(client, id, qos, publish.Topic) is not { } arrival)
        {
            return;
        }

        int open = qos == 1 ? Interlocked.Increment(ref _unacknowledged) : _unacknowledged + (arrival.Original is null ? 1 : 0);
        if (codec.IsV5 && qos > 0 && arrival.Unreleased + open > Limits.InFlight)
        {
            throw new MqttRefusal(
                Reason.ReceiveMaximumExceeded, $"The client has more than {Limits.InFlight} messages in flight.");
        }

        try
        {
            Pipeline.Add(arrival.Original is { } original ? new(new Ack(id, qos), null) { Original = original } : ItemOf(publish, arrival));
        }
        catch (MqttRefusal refusal) when (codec.IsV5 && qos > 0)
        {
            // Only these clients can be told in an acknowledgement. The others lose their connection.
            monitoring.OnRefused(terms.Name, refusal.Message);
            Pipeline.Add(new(new Ack(id, qos, refusal.Reason, terms.WantsProblemText ? refusal.Text : null), null));
        }
        catch (MqttRefusal refusal) when (client.IsBridge)
        {
            // A bridge keeps what is not acknowledged. If it lost its connection, all its messages would wait behind this one.
            monitoring.OnBridgeRefused(terms.Name, refusal.Message);
        }
    }

    private PublishPipeline<Ack>.Item ItemOf(MqttPublishPacket publish, Arrival arrival)
    {
        Ack ack = new(publish.PacketIdentifier, (int)publish.QualityOfServiceLevel);
        DeliveryQueue queue = arrival.Session.Queue;
        MessageHeader? header = queue.IsSaved && arrival.Tag is { } saved ? new(PacketTag.Header, saved.Encode(queue.Origin)) : null;
        if (messages.ToPublication(publish, client.User, arrival.Origin, header) is not { } publication)
        {
            return new(ack, null);
        }

        if (publish.Retain && !writer.MayRetain(publication))
        {
            throw new MqttRefusal(Reason.QuotaExceeded, RetainedStore.NoRoom);
        }

        Func<CertifiedBatch, int, CancellationToken, Task>? beforeAck = null;
        if (ack.Qos > 0 && publish.UserProperties?.Exists(property => property.Name == MessageMap.OrderedProperty) == true)
        {
            List<MqttUserProperty> answer = [];
            ack = ack with { Properties = terms.WantsProblemText ? answer : null };
            beforeAck = positions.WhyNot(publication.Topic) is { } reason
                ? throw new MqttRefusal(Reason.ImplementationSpecific, reason)
                : async (batch, index, token) => answer.Add(MessageMap.PropertyOf((await positions.WaitAsync(batch, token)).PositionOf(index)));
        }

        Task prepared = Prepare(publication);
        prepared = arrival.Wills.IsCompleted ? prepared : Task.WhenAll(prepared, arrival.Wills);
        if (arrival.Tag is not { } tag)
        {
            return new(ack, publication) { Prepared = prepared, BeforeAck = beforeAck };
        }

        TaskCompletionSource<Task> outcome = new();
        Task certified = outcome.Task.Unwrap();
        broker.AddUnreleased(arrival.Session, tag, certified);
        return new(ack with { Session = arrival.Session }, publication)
        {
            Prepared = prepared,
            Original = certified,
            Outcome = outcome,
            BeforeAck = beforeAck,
        };
    }

    private Task Prepare(Publication publication)
    {
        try
        {
            return writer.Prepare(publication.Topic);
        }
        catch (TooManyTopicsException error)
        {
            throw new MqttRefusal(Reason.QuotaExceeded, error.Message);
        }
    }

    private void ResolveName(MqttPublishPacket publish)
    {
        bool hasAlias = codec.Has(MqttPropertyId.TopicAlias);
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
            client.Writer.Send(new MqttPubCompPacket { PacketIdentifier = ack.PacketId });
        }
        else if (ack.Qos == 1)
        {
            Interlocked.Decrement(ref _unacknowledged);
            client.Writer.Send(new MqttPubAckPacket
            {
                PacketIdentifier = ack.PacketId,
                ReasonCode = (MqttPubAckReasonCode)ack.Reason,
                ReasonString = ack.Text,
                UserProperties = ack.Properties,
            });
        }
        else if (ack.Qos == 2)
        {
            if (ack.Session is { Queue.IsSaved: true } session)
            {
                broker.OnCertified(session);
            }

            client.Writer.Send(new MqttPubRecPacket
            {
                PacketIdentifier = ack.PacketId,
                ReasonCode = (MqttPubRecReasonCode)ack.Reason,
                ReasonString = ack.Text,
                UserProperties = ack.Properties,
            });
        }

        if (client.IsEnded)
        {
            _publishing.CancelAfter(Transport.StallTimeout);
        }
    }

    private void OnFailed(Exception error) => broker.End(client, new MqttRefusal(Reason.UnspecifiedError, error.Message));

    private readonly record struct Ack(
        ushort PacketId, int Qos, Reason Reason = default, string? Text = null, MqttSession? Session = null, bool IsRelease = false,
        List<MqttUserProperty>? Properties = null);
}
