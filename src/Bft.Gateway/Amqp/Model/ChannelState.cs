namespace Bft.Gateway.Amqp;

/// <summary>A channel's consumers and unsettled deliveries.</summary>
/// <remarks>Methods that refuse something throw <see cref="AmqpException"/>.</remarks>
internal sealed class ChannelState
{
    private static readonly Comparison<QueueConsumer> ByPause = (left, right) => left.PausedAt.CompareTo(right.PausedAt);

    private readonly VirtualHost _host;
    private readonly Dictionary<string, QueueConsumer> _consumers = new(StringComparer.Ordinal); // bound: session-subscriptions
    private readonly List<QueueConsumer> _paused = []; // those that wait for the channel or its outbox; bound: the consumers
    private ulong _lastTag;
    private long _lastPause;
    private int _unacked;
    private int _unackedOfConsumers;
    private int _consumerPrefetch;
    private int _channelPrefetch;

    public ChannelState(ConnectionState connection, ushort number)
    {
        (_host, Connection, Number) = (connection.Host, connection, number);
        if (_host.Budget.ChannelsAndConsumers >= _host.Budget.Limits.Subscriptions)
        {
            throw new AmqpException(ReplyCode.NotAllowed, "the gateway has too many channels. Raise --limit subscriptions");
        }

        _host.Budget.ChannelsAndConsumers++;
    }

    public ConnectionState Connection { get; }

    public ushort Number { get; }

    public UnackedDeliveries Unacked { get; } = new();

    /// <summary>The consumer of direct reply-to.</summary>
    public QueueConsumer? ReplyConsumer { get; private set; }

    /// <summary>Whether one more message may stay unacknowledged.</summary>
    public bool MayHoldMore => _unacked < QueueBudget.GuaranteedUnacked || _host.Budget.Unacked < _host.Budget.Limits.Unacked;

    private bool HasRoomForUnacked => MayHoldMore && (_channelPrefetch == 0 || _unackedOfConsumers < _channelPrefetch);

    public void SetPrefetch(int count, bool isForChannel)
    {
        (_consumerPrefetch, _channelPrefetch) = isForChannel ? (_consumerPrefetch, count) : (count, 0);
        foreach (QueueConsumer consumer in _consumers.Values.Where(_ => !isForChannel && Connection.UpdatesPrefetch))
        {
            bool hadCredit = consumer.HasCredit;
            consumer.Prefetch = count;
            OnCreditChanged(consumer, hadCredit);
        }

        ResumeConsumers();
    }

    /// <exception cref="AmqpException">A consumer has this tag, or there are too many.</exception>
    public void RequireFreeTag(string tag)
    {
        if (_consumers.ContainsKey(tag))
        {
            throw new AmqpException(ReplyCode.NotAllowed, $"attempt to reuse consumer tag '{tag}'");
        }

        if (Connection.ConsumerCount >= _host.Budget.Limits.SessionSubscriptions
            || _host.Budget.ChannelsAndConsumers >= _host.Budget.Limits.Subscriptions)
        {
            throw AmqpException.Precondition(
                "there are too many consumers. Raise --limit subscriptions or session-subscriptions");
        }
    }

    public void Consume(QueueConsumer consumer)
    {
        if (!consumer.Queue.Consumers.Admits(consumer.IsExclusive))
        {
            throw new AmqpException(
                ReplyCode.AccessRefused, $"{_host.Topology.Describe("queue", consumer.Queue.Name)} in exclusive use");
        }

        consumer.Prefetch = _consumerPrefetch;
        _consumers.Add(consumer.Tag, consumer);
        CountConsumer(1);
        consumer.Queue.Consumers.Add(consumer);
        _host.Schedule(consumer.Queue);
    }

    /// <summary>Direct reply-to is a temporary queue with a random name, so that answers can come from other gateways.</summary>
    public void ConsumeReplies(string tag, bool needsAck)
    {
        if (needsAck || ReplyConsumer is not null)
        {
            throw AmqpException.Precondition(needsAck ? "reply consumer cannot acknowledge" : "reply consumer already set");
        }

        QueueSettings settings = new(IsDurable: false, IsAutoDelete: true, default);
        string name = WireText.Random($"{Topology.ReplyQueue}.");
        MessageQueue queue = new(_host, _host.Saved.NextNumber(), name, settings, Connection);
        _host.Topology.Add(queue);
        Consume(ReplyConsumer = new(this, queue, tag) { IsExclusive = true });
    }

    /// <summary>Ends a consumer. Its unsettled deliveries stay with the channel.</summary>
    public void Cancel(string tag)
    {
        if (_consumers.Remove(tag, out QueueConsumer? consumer))
        {
            ReplyConsumer = consumer == ReplyConsumer ? null : ReplyConsumer;
            _paused.Remove(consumer);
            CountConsumer(-1);
            consumer.Queue.RemoveConsumer(consumer);
        }
    }

    public void OnQueueDeleted(QueueConsumer consumer)
    {
        Cancel(consumer.Tag);
        if (Connection.TakesCancel)
        {
            Connection.Outbox.Send(Number, Outbox.Begin(Method.BasicCancel).ShortText(consumer.Tag).Flag(true));
        }
    }

    /// <summary>Tells whether the prefetch limits allow a consumer one more message.</summary>
    public bool HasCreditFor(QueueConsumer consumer) => consumer.HasCredit && (!consumer.NeedsAck || HasRoomForUnacked);

    /// <summary>If the answer is no, the channel resumes the consumer when that has changed.</summary>
    public bool CanDeliverTo(QueueConsumer consumer)
    {
        if (consumer.HasCredit && HasRoomInOutbox() && (!consumer.NeedsAck || HasRoomForUnacked))
        {
            return true;
        }

        consumer.PausedAt = ++_lastPause;
        if (consumer.HasCredit)
        {
            _paused.Add(consumer);
        }

        return false;
    }

    public void Deliver(QueueConsumer consumer, QueuedMessage message) =>
        Send(Outbox.Begin(Method.BasicDeliver).ShortText(consumer.Tag), consumer.Queue, message, consumer, consumer.NeedsAck);

    public void Get(MessageQueue queue, QueuedMessage message, bool needsAck) =>
        Send(Outbox.Begin(Method.BasicGetOk), queue, message, null, needsAck);

    /// <summary>Ends deliveries that were taken from <see cref="Unacked"/>.</summary>
    public void Settle(List<UnackedDelivery> deliveries, Settlement settlement)
    {
        ReturnCredit(deliveries);
        Finish(deliveries, settlement);
    }

    /// <summary>Frees the places of deliveries under the prefetch. They stay in their queues until <see cref="Finish"/>.</summary>
    public void ReturnCredit(List<UnackedDelivery> deliveries)
    {
        foreach (UnackedDelivery delivery in deliveries)
        {
            if (delivery.Consumer is { } consumer)
            {
                bool hadCredit = consumer.HasCredit;
                CountPrefetched(consumer, -1);
                OnCreditChanged(consumer, hadCredit);
            }
        }

        ResumeConsumers();
    }

    /// <summary>It may be called after the channel has closed.</summary>
    public void Finish(List<UnackedDelivery> deliveries, Settlement settlement)
    {
        if (settlement == Settlement.Reject && deliveries.Count > 1)
        {
            // As in RabbitMQ, those of a higher priority become dead letters first.
            deliveries = [.. deliveries.OrderByDescending(delivery => delivery.Message.Page.Lane.Priority)];
        }

        foreach (UnackedDelivery delivery in deliveries)
        {
            delivery.Queue.Settle(delivery.Message, settlement);
        }

        CountUnacked(-deliveries.Count);
        ResumeConsumers();
    }

    /// <summary>Gives the paused consumers that can take a message their turns again, in the order of their pauses.</summary>
    public void ResumeConsumers()
    {
        if (_paused.Count == 0 || !HasRoomInOutbox())
        {
            return;
        }

        _paused.Sort(ByPause);
        int kept = 0;
        for (int next = 0; next < _paused.Count; next++)
        {
            QueueConsumer consumer = _paused[next];
            if (consumer.NeedsAck && !HasRoomForUnacked)
            {
                _paused[kept++] = consumer;
                continue;
            }

            consumer.PausedAt = 0;
            consumer.Queue.Consumers.Resume(consumer);
            _host.Schedule(consumer.Queue);
        }

        _paused.RemoveRange(kept, _paused.Count - kept);
    }

    /// <summary>Gives back what others may need. The consumer of replies stays, because unread messages may name it.</summary>
    public void Abandon()
    {
        _consumers.Keys.Where(tag => tag != ReplyConsumer?.Tag).ToList().ForEach(Cancel);
        Settle(Unacked.TakeAll(), Settlement.Requeue);
    }

    public void Close()
    {
        _consumers.Keys.ToList().ForEach(Cancel);
        Settle(Unacked.TakeAll(), Settlement.Requeue);
        Connection.Congested.Remove(this);
        _host.Budget.ChannelsAndConsumers--;
    }

    /// <summary>If the answer is no, the connection resumes the channel's consumers when it has sent enough.</summary>
    private bool HasRoomInOutbox()
    {
        bool hasRoom = Connection.Outbox.HasRoom;
        if (!hasRoom && !Connection.Congested.Contains(this))
        {
            Connection.Congested.Add(this);
        }

        return hasRoom;
    }

    private void OnCreditChanged(QueueConsumer consumer, bool hadCredit)
    {
        if (consumer is { PausedAt: > 0, IsCancelled: false } && consumer.HasCredit != hadCredit)
        {
            if (hadCredit)
            {
                _paused.Remove(consumer);
            }
            else
            {
                _paused.Add(consumer);
            }
        }
    }

    private void Send(FieldWriter method, MessageQueue queue, QueuedMessage message, QueueConsumer? consumer, bool needsAck)
    {
        Content content = message.Content!;
        BasicProperties properties = message.Returns == 0
            ? content.Properties
            : content.Properties.With(content.Properties.Headers.With("x-delivery-count", FieldValue.Of(message.Returns)));
        method.U64(++_lastTag).Flag(message.IsRedelivered).ShortText(content.Exchange).ShortText(content.RoutingKey);
        Connection.Outbox.Send(Number, consumer is null ? method.Count(queue.ReadyAfterHead) : method, properties, content.Body);
        if (needsAck)
        {
            Unacked.Add(new(_lastTag, queue, message, consumer));
            CountUnacked(1);
            CountPrefetched(consumer, 1);
        }

        queue.OnDelivered(message, needsAck);
    }

    private void CountUnacked(int change)
    {
        _unacked += change;
        _host.Budget.Unacked += change;
    }

    private void CountPrefetched(QueueConsumer? consumer, int change)
    {
        _unackedOfConsumers += consumer is null ? 0 : change;
        consumer?.Unacked += change;
    }

    private void CountConsumer(int change)
    {
        Connection.ConsumerCount += change;
        _host.Budget.ChannelsAndConsumers += change;
    }
}
