namespace Bft.Gateway.Amqp;

/// <summary>Gives the queues of a virtual host their turns, and bounds the work of one call under the lock.</summary>
/// <remarks>
/// An operation usually finishes all the work that it causes. Once that is too much, the queues with dead letters move to
/// the background. An operation then does only a little of their work, and <see cref="PumpBackground"/> does the rest.
/// </remarks>
internal sealed class QueueScheduler(QueueBudget budget, HostRoom room, IHostEvents events)
{
    public const int EffortPerPump = 4096;

    /// <summary>This slows down a publisher whose messages push out dead letters faster than they are forwarded.</summary>
    private const int BackgroundEffortPerPump = 64;

    private readonly Queue<MessageQueue> _foreground = new(); // bound: the queues
    private readonly Queue<MessageQueue> _background = new(); // bound: the queues
    private readonly OrderedDictionary<MessageQueue, bool> _held = []; // bound: the queues
    private bool _isBehind;
    private long _backgroundDebt;

    /// <summary>The work so far. A queue's step, a binding and a copy of a message each count 1.</summary>
    public long Effort { get; set; }

    public bool HasWork => _foreground.Count + _background.Count > 0;

    public bool HasBackgroundWork => _background.Count > 0;

    public void Schedule(MessageQueue queue)
    {
        if (!queue.IsScheduled)
        {
            queue.IsScheduled = true;
            (_isBehind && !queue.DeadLetters.IsEmpty ? _background : _foreground).Enqueue(queue);
        }
    }

    /// <summary>Lets a queue whose dead letters wait for room or a commit try again in later pumps.</summary>
    public void Hold(MessageQueue queue) => _held.TryAdd(queue, true);

    public void RetryNextHeld()
    {
        // A purge or a deletion may have taken a queue's letters meanwhile.
        for (bool hasLetters = false; !hasLetters && _held.Count > 0; _held.RemoveAt(0))
        {
            MessageQueue queue = _held.GetAt(0).Key;
            hasLetters = !queue.DeadLetters.IsEmpty;
            Schedule(queue);
        }
    }

    public void Pump() => Pump(BackgroundEffortPerPump);

    public void PumpBackground() => Pump(EffortPerPump);

    private void Pump(int backgroundEffort)
    {
        RetryHeld();
        Run(_foreground, EffortPerPump);
        _backgroundDebt = Run(_background, backgroundEffort - _backgroundDebt);
        _isBehind = HasWork;
        if (_isBehind)
        {
            events.OnWork();
        }
    }

    /// <summary>Returns by how much the last step has exceeded the effort.</summary>
    /// <remarks>Queues take turns by the message, so that none starves another's consumers.</remarks>
    private long Run(Queue<MessageQueue> scheduled, long effort)
    {
        long end = Effort + effort;
        for (; Effort < end && scheduled.TryDequeue(out MessageQueue? queue); Effort++)
        {
            queue.IsScheduled = false;
            if (queue.Step())
            {
                Schedule(queue);
            }
        }

        return Math.Max(0, Effort - end);
    }

    private void RetryHeld()
    {
        if (_held.Count == 0 || budget.NeedsCommit)
        {
            return;
        }

        if (!room.IsFull && !budget.IsExhausted)
        {
            _held.Keys.ToList().ForEach(Schedule);
            _held.Clear();
        }
        else if (!_isBehind)
        {
            // Its targets may be empty by now. Trying all queues in each pump would slow down the consumers.
            RetryNextHeld();
        }
    }
}
