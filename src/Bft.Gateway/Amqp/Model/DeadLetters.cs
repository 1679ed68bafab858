namespace Bft.Gateway.Amqp;

/// <summary>Takes the messages that one queue gives up to its dead-letter exchange.</summary>
/// <remarks>
/// A dead letter waits for its content, which routing needs, and for room. It waits in pages of its own, where it is no
/// larger than its message was. So a queue can always give a message up, and no queue's deliveries depend on another queue.
/// </remarks>
internal sealed class DeadLetters(VirtualHost host, MessageQueue queue)
{
    /// <summary>Names the pages of waiting dead letters in the saved state. No message has such a priority.</summary>
    public const int Priority = 256;

    private const int ReportAgainMs = 60_000;
    private const int ReportOtherMs = 5000;

    private readonly DeadLetterRouter _router = new(host, queue);
    private (string? Target, long At) _reported;

    /// <summary>The waiting dead letters, in the order of their deaths.</summary>
    public MessageStore Store { get; } = new(host, queue.Number, queue.IsSaved);

    public bool IsEmpty => Store.Ready == 0;

    /// <summary>Whether the oldest waits for room in its targets.</summary>
    public bool IsHeld { get => field && !IsEmpty; private set; }

    /// <summary>Takes a message out of the queue.</summary>
    public void Add(QueuedMessage message, DeathCause cause, bool mayForward = true)
    {
        if (mayForward && queue.Settings.DeadLetterExchange is not null)
        {
            Keep(message, cause);
        }
        else if (cause == DeathCause.Expired)
        {
            host.Events.OnExpired(queue);
        }
        else if (cause != DeathCause.Rejected)
        {
            host.Events.OnDropped(
                queue, 1, cause == DeathCause.TooLong ? "the queue is full" : "it has reached x-delivery-limit");
        }

        queue.Store.SetState(message, MessageState.Gone);
    }

    /// <summary>Forwards the oldest dead letter. Returns false if there is none, or if it lacks its content or room.</summary>
    public bool Step()
    {
        bool wasHeld = IsHeld;
        IsHeld = false;
        if (Store.Peek() is not { } letter)
        {
            host.Topology.ForgetIfFinished(queue);
            return false;
        }

        if (letter.IsLost)
        {
            Store.SetState(letter, MessageState.Gone);
            host.Events.OnLost(queue, 1);
            return true;
        }

        if (letter.Content is not { } content)
        {
            host.RequestContents(queue);
            return false;
        }

        bool isForwarded = TryForward(letter, _router.Route(letter.Deaths, content.Original ?? content, letter.Cause));
        if (isForwarded && (wasHeld || IsEmpty))
        {
            // Other queues may have waited for the same room or commit.
            host.Scheduler.RetryNextHeld();
        }

        return isForwarded;
    }

    public void DropAll(string why)
    {
        host.Events.OnDropped(queue, Store.Ready, why);
        Store.Clear(includesTaken: true);
    }

    private void Keep(QueuedMessage message, DeathCause cause)
    {
        QueuedMessage letter = new(message)
        {
            Magnitude = message.Magnitude,
            IsDeleted = message.IsDeleted,
            Deaths = message.Deaths,
            Cause = cause,
        };
        Store.Add(letter, Priority);
        if (message.Content is { } content && (Store.Ready == 1 || !Store.IsOverShare))
        {
            Store.Attach(letter, content);
        }

        host.Schedule(queue);
    }

    private bool TryForward(QueuedMessage letter, DeadLetterRoute route)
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

        Store.SetState(letter, MessageState.Gone);
        host.Events.OnDropped(queue, route.Omitted, "its dead letters multiply beyond --limit dead-letter-copies or index-bytes");
        host.Events.OnDropped(
            queue, route is { Targets: [], Omitted: 0 } ? 1 : 0, "its dead-letter exchange leads to no queue, or in a circle");
        foreach (MessageQueue target in route.Targets)
        {
            // After a crash, the same dead letter may have been delivered already.
            QueuedMessage copy = new(letter)
            {
                Deaths = route.Deaths,
                IsRedelivered = host.MayRepeat(letter),
            };
            target.Enqueue(copy, route.Letter, host.Now);
        }

        return true;
    }

    private void WaitFor(MessageQueue target)
    {
        IsHeld = true;
        if (Math.Abs(host.Now - _reported.At) >= (target.Name == _reported.Target ? ReportAgainMs : ReportOtherMs))
        {
            _reported = (target.Name, host.Now);
            host.Events.OnLettersHeld(queue, target);
        }

        host.Scheduler.Hold(queue);
    }

    /// <summary>Returns a target that must be drained first. Consumers can always do that, so no circle of queues waits for ever.</summary>
    /// <remarks>The targets get a page of dead letters, or a retry queue would pass only one in each of its delays.</remarks>
    private MessageQueue? FindFull(List<MessageQueue> targets)
    {
        if (host.Budget.IsExhausted)
        {
            return targets.Find(target => target.Store.Ready + target.Unacked > (target == queue ? Store.Ready : 0));
        }

        return host.Room.IsFull && targets.Sum(target => target.Store.Ready) >= Page.MessagesMax
            ? targets.MaxBy(target => target.Store.Ready)
            : null;
    }
}
