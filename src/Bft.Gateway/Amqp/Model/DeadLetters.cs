namespace Bft.Gateway.Amqp;

/// <summary>Takes the messages that one queue gives up to its dead-letter exchange.</summary>
/// <remarks>
/// Routing needs a message's content, so one may have to wait here for the witnesses. It stays in its queue's saved
/// pages until the same commit has it in the next queue.
/// </remarks>
internal sealed class DeadLetters(VirtualHost host, MessageQueue queue)
{
    private const int WaitingMax = 16_384;
    private const int CycleLengthMax = 32;
    private const int ReportAgainMs = 60_000;
    private const int ReportOtherMs = 5000;

    private readonly Queue<(QueuedMessage Message, DeathCause Cause)> _waiting = new(); // bound: QueueBudget.IndexBytes
    private readonly DeadLetterRouter _router = new(host, queue);
    private MessageQueue? _heldFor;
    private (string? Target, long At) _reported;

    public bool HasRoom => _waiting.Count < (host.Budget.IsIndexShort ? Page.MessagesMax : WaitingMax);

    public bool IsEmpty => _waiting.Count == 0;

    /// <summary>Whether the oldest waits for room in its targets.</summary>
    public bool IsHeld => _heldFor is not null;

    /// <summary>Whether the queue must deliver nothing, because there is no room for what its consumers may reject.</summary>
    public bool StopsDeliveries => _waiting.Count >= Page.MessagesMax && host.Room.StopsRejections;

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

    /// <summary>Forwards the oldest message. Returns false if there is none, or if it lacks its content or room.</summary>
    public bool Step()
    {
        if (!_waiting.TryPeek(out (QueuedMessage Message, DeathCause Cause) next))
        {
            return false;
        }

        QueuedMessage message = next.Message;
        if (message.State == MessageState.Gone || message.IsLost)
        {
            host.Events.OnLost(queue, RemoveOldest());
            return true;
        }

        if (message.Content is not { } content)
        {
            host.LetterFetches.OnBegun(queue);
            host.RequestContents(queue);
            return false;
        }

        return TryForward(message, _router.Route(message.Deaths, content.Original ?? content, next.Cause));
    }

    public void DropAll(string why)
    {
        long count = 0;
        while (!IsEmpty)
        {
            count += RemoveOldest();
        }

        host.Events.OnDropped(queue, count, why);
    }

    /// <summary>Leaves the waiting letters of a queue that is being deleted to a hidden one, which ends with the last.</summary>
    /// <remarks>A letter's priority there is its cause, so that the saved pages keep the cause over a restart.</remarks>
    public void HandOver()
    {
        MessageQueue? hidden = null;
        while (_waiting.Count > 0)
        {
            (QueuedMessage message, DeathCause cause) = Dequeue();
            if (message.State == MessageState.Gone)
            {
                continue;
            }

            hidden ??= new(host, host.Saved.NextNumber(), queue.Name, queue.Settings, owner: null);
            QueuedMessage copy = new(message.Stream, message.Sequence, message.Index)
            {
                Magnitude = message.Magnitude,
                Deaths = message.Deaths,
            };
            hidden.Store.Add(copy, priority: (int)cause);
            if (message.Content is { } content)
            {
                hidden.Store.Attach(copy, content);
            }

            hidden.DeadLetters.Add(copy, cause);
        }

        if (hidden is not null)
        {
            host.Topology.AddDeleted(hidden);
        }
    }

    /// <summary>Makes dead letters again of the restored messages of a hidden queue.</summary>
    public void ResumeHandedOver()
    {
        while (queue.Store.Peek() is { } message)
        {
            Add(message, (DeathCause)message.Page.Lane.Priority);
        }

        host.Topology.ForgetIfFinished(queue);
    }

    private (QueuedMessage Message, DeathCause Cause) Dequeue()
    {
        host.WaitingLetters--;
        if (_waiting.Count == 1)
        {
            host.LetterFetches.OnEnded(queue);
        }

        _heldFor = null;
        return _waiting.Dequeue();
    }

    /// <summary>Returns 1, or 0 if the message was gone already.</summary>
    private int RemoveOldest()
    {
        QueuedMessage message = Dequeue().Message;
        host.Topology.ForgetIfFinished(queue);
        if (message.State == MessageState.Gone)
        {
            return 0;
        }

        queue.Store.SetState(message, MessageState.Gone);
        return 1;
    }

    private bool TryForward(QueuedMessage message, DeadLetterRoute route)
    {
        if (host.Budget.NeedsCommit && route.Targets.Exists(target => target.IsSaved))
        {
            host.Scheduler.Hold(queue);
            return false;
        }

        if (FindFull(route.Targets) is { } full)
        {
            WaitFor(full);
            return false;
        }

        if (IsHeld || _waiting.Count == 1)
        {
            // Other queues may have waited for the same room or commit.
            host.Scheduler.RetryNextHeld();
        }

        RemoveOldest();
        host.Events.OnDropped(queue, route.Omitted, "its dead letters multiply beyond --limit dead-letter-copies or index-bytes");
        host.Events.OnDropped(
            queue, route is { Targets: [], Omitted: 0 } ? 1 : 0, "its dead-letter exchange leads to no queue, or in a circle");
        foreach (MessageQueue target in route.Targets)
        {
            // After a crash, the same dead letter may have been delivered already.
            QueuedMessage copy = new(message.Stream, message.Sequence, message.Index)
            {
                Deaths = route.Deaths,
                IsRedelivered = host.MayRepeat(message),
            };
            target.Enqueue(copy, route.Letter, host.Now);
        }

        return true;
    }

    private void WaitFor(MessageQueue target)
    {
        _heldFor = target;
        if (Math.Abs(host.Now - _reported.At) >= (target.Name == _reported.Target ? ReportAgainMs : ReportOtherMs))
        {
            _reported = (target.Name, host.Now);
            host.Events.OnLettersHeld(queue, target);
        }

        host.Scheduler.Hold(queue);
    }

    /// <summary>Empty queues always get their copies, or the consumers might have no way to make room.</summary>
    /// <remarks>A single queue gets a page of them, or a retry queue would pass only one letter in each of its delays.</remarks>
    private MessageQueue? FindFull(List<MessageQueue> targets) => targets switch
    {
        _ when host.Budget.IsNearRetention =>
            targets.Find(target => target.Store.Ready + target.Store.Taken > (target == queue ? _waiting.Count : 0)),
        [var only] when host.Room.IsExhausted => BacklogOf(only) >= Page.MessagesMax ? only : null,
        [_, _, ..] when host.Room.IsOverfull => targets.Find(target => BacklogOf(target) > 0),
        _ => null,
    };

    /// <summary>A target that waits for this queue must take its letters once its deliveries have stopped.</summary>
    private long BacklogOf(MessageQueue target) => !IsAwaitedBy(target) ? target.Store.Ready + target.DeadLetters._waiting.Count
        : StopsDeliveries ? 0
        : target.Store.Ready;

    /// <summary>Tells whether a queue is this one or waits for it. A queue and its retry queue must not both wait.</summary>
    private bool IsAwaitedBy(MessageQueue other)
    {
        MessageQueue? next = other;
        for (int step = 0; step < CycleLengthMax && next is not null && next != queue; step++)
        {
            next = next.DeadLetters._heldFor;
        }

        return next == queue;
    }
}
