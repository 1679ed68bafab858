namespace Bft.Gateway.Amqp;

/// <summary>One basic.consume of a channel.</summary>
internal sealed class QueueConsumer
{
    public QueueConsumer(ChannelState channel, MessageQueue queue, string tag) =>
        (Channel, Queue, Tag, Node) = (channel, queue, tag, new(this));

    public ChannelState Channel { get; }

    public MessageQueue Queue { get; }

    public string Tag { get; }

    /// <summary>Its place among the consumers that may get the next message.</summary>
    public LinkedListNode<QueueConsumer> Node { get; }

    public bool NeedsAck { get; init; }

    public bool IsExclusive { get; init; }

    public long Priority { get; init; }

    /// <summary>How many unacknowledged messages it may have. 0 means any number.</summary>
    public int Prefetch { get; set; }

    public int Unacked { get; set; }

    /// <summary>Orders the consumers of a channel that have lost their turn. It is 0 for the others.</summary>
    public long PausedAt { get; set; }

    public bool IsCancelled { get; set; }

    public bool HasCredit => !NeedsAck || Prefetch == 0 || Unacked < Prefetch;
}

/// <summary>The consumers of one queue. They take turns, and those with a higher priority come first.</summary>
internal sealed class Consumers(bool isSingle)
{
    private readonly List<QueueConsumer> _all = []; // bound: the limit on subscriptions
    private readonly LinkedList<QueueConsumer> _turns = []; // those that have not been found unable to take a message

    public IReadOnlyList<QueueConsumer> All => _all;

    /// <summary>Whether a consumer may be able to take a message.</summary>
    public bool MayTake => _turns.Count > 0;

    public bool Admits(bool isExclusive) => isExclusive ? !isSingle && _all.Count == 0 : _all is not [{ IsExclusive: true }];

    public void Add(QueueConsumer consumer)
    {
        _all.Add(consumer);
        Resume(consumer);
    }

    public void Remove(QueueConsumer consumer)
    {
        bool wasActive = isSingle && _all[0] == consumer;
        consumer.IsCancelled = true;
        _all.Remove(consumer);
        consumer.Node.List?.Remove(consumer.Node);
        if (wasActive && _all.MaxBy(waiting => waiting.Priority) is { } next)
        {
            // The active consumer stands first. As in RabbitMQ, the oldest of the highest priority follows it.
            _all.Remove(next);
            _all.Insert(0, next);
            Resume(next);
        }
    }

    /// <summary>Gives a consumer a turn after the others of its priority, unless it has one.</summary>
    public void Resume(QueueConsumer consumer)
    {
        if (consumer.IsCancelled || consumer.Node.List is not null || (isSingle && consumer != _all[0]))
        {
            return;
        }

        LinkedListNode<QueueConsumer>? before = _turns.Last;
        while (before?.Value.Priority < consumer.Priority)
        {
            before = before.Previous;
        }

        if (before is null)
        {
            _turns.AddFirst(consumer.Node);
        }
        else
        {
            _turns.AddAfter(before, consumer.Node);
        }
    }

    /// <summary>Returns the consumer whose turn it is. Those that cannot take a message lose theirs until they can.</summary>
    public QueueConsumer? Peek()
    {
        while (_turns.First?.Value is { } consumer && !consumer.Channel.CanDeliverTo(consumer))
        {
            _turns.RemoveFirst();
        }

        return _turns.First?.Value;
    }

    /// <summary>Tells what the consumers that have room for a message are waiting for, if it is only a body.</summary>
    /// <param name="isFetching">Whether the queue is held up by a fetch.</param>
    public BodyWait WaitFor(bool isFetching)
    {
        BodyWait wait = BodyWait.None;
        for (int i = 0; i < (isSingle ? Math.Min(1, _all.Count) : _all.Count); i++)
        {
            Outbox outbox = _all[i].Channel.Connection.Outbox;
            if (!_all[i].Channel.HasCreditFor(_all[i]))
            {
                continue;
            }

            if (isFetching && outbox.HasRoom)
            {
                return BodyWait.Fetching;
            }

            if (outbox.IsSendingLargeBody)
            {
                wait = BodyWait.Sending;
            }
        }

        return wait;
    }

    public void EndTurn(QueueConsumer consumer)
    {
        _turns.Remove(consumer.Node);
        Resume(consumer);
    }
}
