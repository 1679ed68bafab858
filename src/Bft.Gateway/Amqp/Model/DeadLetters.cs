namespace Bft.Gateway.Amqp;

/// <summary>Takes the messages that one queue gives up to its dead-letter exchange.</summary>
/// <remarks>
/// Routing needs a message's content, so one may have to wait here for the witnesses. It stays in its queue's saved
/// pages until the same commit has it in the next queue.
/// </remarks>
internal sealed class DeadLetters(VirtualHost host, MessageQueue queue)
{
    private const int WaitingMax = 16_384;

    private readonly Queue<(QueuedMessage Message, DeathCause Cause)> _waiting = new(); // bound: WaitingMax, and the unacked
    private (DeathHistory? Before, DeathCause Cause, long Time, DeathHistory After)? _last;

    public bool HasRoom => _waiting.Count < WaitingMax;

    public IEnumerable<QueuedMessage> Waiting => _waiting.Select(letter => letter.Message);

    public void Add(QueuedMessage message, DeathCause cause, bool mayForward = true)
    {
        if (mayForward && queue.Settings.DeadLetterExchange is not null)
        {
            queue.Store.SetState(message, MessageState.Taken);
            _waiting.Enqueue((message, cause));
            host.WaitingLetters++;
            host.Schedule(queue);
            return;
        }

        queue.Store.SetState(message, MessageState.Gone);
        if (cause == DeathCause.Expired)
        {
            host.Events.OnExpired(queue);
        }
        else if (cause != DeathCause.Rejected)
        {
            host.Events.OnDropped(
                queue, 1, cause == DeathCause.TooLong ? "the queue is full" : "it has reached x-delivery-limit");
        }
    }

    /// <summary>Forwards the oldest message. Returns false if there is none, or if its content must be fetched first.</summary>
    public bool Step()
    {
        if (!_waiting.TryPeek(out (QueuedMessage Message, DeathCause Cause) next))
        {
            return false;
        }

        (QueuedMessage message, Content? content, bool isLost) = (next.Message, next.Message.Content, next.Message.IsLost);
        if (message.State == MessageState.Gone)
        {
            Dequeue();
            return true;
        }

        if (content is null && !isLost)
        {
            host.RequestContents(queue);
            return false;
        }

        Dequeue();
        queue.Store.SetState(message, MessageState.Gone);
        if (isLost)
        {
            host.Events.OnLost(queue, 1);
        }
        else
        {
            Forward(message, content!.Original ?? content, next.Cause);
        }

        return true;
    }

    /// <summary>Leaves the waiting letters of a queue that is being deleted to a hidden one, which ends with the last.</summary>
    public void HandOver()
    {
        MessageQueue? heir = null;
        while (_waiting.Count > 0)
        {
            (QueuedMessage message, DeathCause cause) = Dequeue();
            if (message.State == MessageState.Gone)
            {
                continue;
            }

            heir ??= new(host, host.Saved.NextNumber(), queue.Name, queue.Settings with { IsDurable = false }, owner: null);
            QueuedMessage copy = new(message.Stream, message.Sequence, message.Index)
            {
                Magnitude = message.Magnitude,
                Deaths = message.Deaths,
            };
            heir.Store.Add(copy, priority: 0);
            if (message.Content is { } content)
            {
                heir.Store.Attach(copy, content);
            }

            heir.DeadLetters.Add(copy, cause);
        }
    }

    private (QueuedMessage Message, DeathCause Cause) Dequeue()
    {
        host.WaitingLetters--;
        return _waiting.Dequeue();
    }

    private void Forward(QueuedMessage message, Content original, DeathCause cause)
    {
        long time = host.Now / 1000;
        if (_last is not { } last || !ReferenceEquals(last.Before, message.Deaths) || (last.Cause, last.Time) != (cause, time))
        {
            _last = last = (message.Deaths, cause, time, DeathHistory.After(message.Deaths, queue, cause, time));
        }

        (Content letter, List<MessageQueue> targets) = (last.After.ApplyTo(original), []);
        if (host.Topology.FindExchange(letter.Exchange) is { } exchange)
        {
            host.Topology.Route(exchange, letter, targets);
        }

        targets.RemoveAll(target => DeathHistory.IsCycle(letter, target.Name));
        host.Events.OnDropped(queue, targets.Count == 0 ? 1 : 0, "its dead-letter exchange leads to no queue, or in a circle");
        foreach (MessageQueue target in targets)
        {
            // After a crash, the same dead letter may have been delivered already.
            QueuedMessage copy = new(message.Stream, message.Sequence, message.Index)
            {
                Deaths = last.After,
                IsRedelivered = host.MayRepeat(message),
            };
            target.Enqueue(copy, letter, host.Now);
        }
    }
}
