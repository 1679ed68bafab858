namespace Bft.Gateway.Amqp;

/// <summary>G7: keeps the delayed jobs that have reached one queue out of it until they are due.</summary>
/// <remarks>
/// A job first waits in <see cref="Later"/>, with its due time in the place of its expiry and without its content. It then
/// waits in <see cref="Due"/> until that is fetched, and enters the queue as if it had just arrived.
/// </remarks>
internal sealed class DelayedJobs(VirtualHost host, MessageQueue queue)
{
    /// <summary>These name the pages in the saved state. No message has such a priority.</summary>
    public const int LaterPriority = 257;
    public const int DuePriority = 258;

    private long _nextDueAt; // No job is due before this.

    public MessageStore Later { get; } = new(host, queue.Number, queue.IsSaved);

    public MessageStore Due { get; } = new(host, queue.Number, queue.IsSaved);

    public long Count => Later.Ready + Due.Ready;

    public void Add(QueuedMessage job, Content content)
    {
        host.Scheduler.Effort++;
        job.ExpiresAt = content.DueAt;
        job.Magnitude = content.Magnitude;
        Later.Add(job, LaterPriority);
        _nextDueAt = Math.Min(_nextDueAt, content.DueAt);
        host.Schedule(queue);
    }

    /// <summary>Does one piece of work, and returns whether there may be more.</summary>
    public bool Step() => TryEnqueueDue() || TryFindDue();

    public void Clear()
    {
        Later.Clear(includesTaken: true);
        Due.Clear(includesTaken: true);
    }

    private static QueuedMessage CopyOf(QueuedMessage job) => new(job)
    {
        Magnitude = job.Magnitude,
        IsRedelivered = job.IsRedelivered,
    };

    private bool TryEnqueueDue()
    {
        if (Due.Peek() is not { } job)
        {
            return false;
        }

        if (job.IsLost)
        {
            host.Events.OnLost(queue, 1);
        }
        else if (job.Content is { } content)
        {
            QueuedMessage message = CopyOf(job);
            message.ExpiresAt = content.ExpiresAt;
            queue.Enqueue(message, content, host.Now);
        }
        else
        {
            host.RequestContents(queue);
            return false;
        }

        Due.SetState(job, MessageState.Gone);
        return true;
    }

    /// <summary>Moves the due jobs of one page, so that a step stays short.</summary>
    private bool TryFindDue()
    {
        if (Later.Ready == 0)
        {
            return false;
        }

        long now = host.Now;
        if (_nextDueAt <= now)
        {
            Page page = Later.AllPages().MinBy(one => one.EarliestExpiry)!;
            _nextDueAt = page.EarliestExpiry;
            if (_nextDueAt <= now)
            {
                MoveDue(page, now);
                return true;
            }
        }

        host.SetTimer(queue, _nextDueAt);
        return false;
    }

    private void MoveDue(Page page, long now)
    {
        List<QueuedMessage> due = page.Messages.FindAll(job => job.State != MessageState.Gone && job.ExpiresAt <= now);
        foreach (QueuedMessage job in due.OrderBy(one => one.ExpiresAt))
        {
            Due.Add(CopyOf(job), DuePriority);
            Later.SetState(job, MessageState.Gone);
        }

        host.Scheduler.Effort += Page.MessagesMax;
        if (page.Count > 0)
        {
            page.Lane.TryEncode(page);
        }
    }
}
