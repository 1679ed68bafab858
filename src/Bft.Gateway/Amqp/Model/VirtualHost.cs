using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway.Amqp;

/// <summary>What a virtual host tells its surroundings. The methods are called under the lock, and must only signal.</summary>
internal interface IHostEvents
{
    /// <summary>Milliseconds since 1970.</summary>
    long Now { get; }

    /// <summary>There is work left for <see cref="VirtualHost.Pump"/>, or its next timer is earlier.</summary>
    void OnWork();

    /// <summary>A queue has joined <see cref="VirtualHost.Starving"/>.</summary>
    void OnStarving();

    void OnDelivered();

    void OnExpired(MessageQueue queue);

    /// <summary>A queue's dead letters have begun to wait for room in another.</summary>
    void OnLettersHeld(MessageQueue queue, MessageQueue target);

    /// <summary>A queue has dropped so many messages, which may be none.</summary>
    void OnDropped(MessageQueue queue, long count, string why);

    /// <summary>Retention or a purge has deleted so many of a queue's messages, which may be none.</summary>
    void OnLost(MessageQueue queue, long count);
}

/// <summary>How the routing of one message ended.</summary>
internal enum Routing
{
    Queued,
    Unroutable,

    /// <summary>A full queue has rejected it.</summary>
    Rejected,
}

/// <summary>One broker's exchanges and queues over one topic. Callers must hold the state's lock.</summary>
/// <remarks>
/// The classes of this folder have no thread, socket or clock. An operation only schedules the queues that it affects,
/// and its caller runs <see cref="Pump"/> afterwards. So a reply comes before the deliveries that it causes.
/// </remarks>
internal sealed class VirtualHost
{
    private const int ListedMessagesMax = 65_536;

    private readonly SortedSet<MessageQueue> _timers = // bound: the queues
        new(Comparer<MessageQueue>.Create((left, right) => (left.DueAt, left.Number).CompareTo((right.DueAt, right.Number))));
    private readonly List<MessageQueue> _targets = [];

    /// <exception cref="FormatException">The saved state is damaged.</exception>
    public VirtualHost(string name, Topic topic, TopicStore changes, QueueBudget budget, IHostEvents events)
    {
        (Name, Budget, Events, Saved) = (name, budget, events, new SavedValues(changes, topic));
        Room = new HostRoom(budget, changes.BytesUnder(topic.Name));
        Streams = new StreamTable(Saved, topic);
        Topology = new Topology(this);
        Scheduler = new QueueScheduler(budget, Room, events);
        LargeBodies = new LargeBodies(this);
        SavedTopology.Restore(this);
        HasCrashed = !Saved.IsClean;
        foreach (MessageQueue queue in Topology.AllQueues)
        {
            queue.Limit.OnRestored();
        }

        Saved.Mark(Saved.HasPosition, isClean: false);
    }

    /// <summary>Its name, as a <see cref="WireText"/>.</summary>
    public string Name { get; }

    public QueueBudget Budget { get; }

    public HostRoom Room { get; }

    public IHostEvents Events { get; }

    public SavedValues Saved { get; }

    public StreamTable Streams { get; }

    public Topology Topology { get; }

    public QueueScheduler Scheduler { get; }

    public LargeBodies LargeBodies { get; }

    /// <summary>The queues that need contents from the witnesses, in the order in which they asked.</summary>
    public OrderedDictionary<MessageQueue, bool> Starving { get; } = []; // bound: the queues

    /// <summary>Whether it is still routing what was published before this start. It has no clients until then.</summary>
    public bool IsRecovering { get; private set; } = true;

    /// <summary>Whether the last run may have delivered messages without saving that.</summary>
    public bool HasCrashed { get; }

    /// <summary>Whether the gateway is closing its clients. That counts as no failed delivery.</summary>
    public bool IsStopping { get; set; }

    /// <summary>The dead letters of all queues that are not forwarded yet.</summary>
    public long WaitingLetters => Holders.Sum(queue => queue.DeadLetters.Store.Ready);

    public PendingRequests Pending { get; } = new();

    public long Now => Events.Now;

    /// <summary>When <see cref="FireTimers"/> has something to do.</summary>
    public long NextDue => _timers.Min?.DueAt ?? long.MaxValue;

    /// <summary>All queues that may hold messages.</summary>
    private IEnumerable<MessageQueue> Holders => Topology.AllQueues.Concat(Topology.DeletedQueues);

    /// <summary>Puts a certified message into the queues that its exchange leads to.</summary>
    /// <param name="origin">Its position and marks, of which each queue gets a copy.</param>
    /// <param name="content">Its content.</param>
    /// <param name="arrivedAt">The time from which it ages.</param>
    public Routing Route(QueuedMessage origin, Content content, long arrivedAt)
    {
        Routing routing = Reaches(content) ? Routing.Queued : Routing.Unroutable;
        bool isDelayed = content.DueAt != 0 && content.DueAt > Now;
#if PLANTED
        isDelayed &= !Crypto.Planted.Is("gateway-ignores-delay");
#endif
        foreach (MessageQueue queue in _targets)
        {
            QueuedMessage message = new(origin)
            {
                ExpiresAt = origin.ExpiresAt,
                IsRedelivered = origin.IsRedelivered || MayRepeat(origin),
            };
            if (isDelayed)
            {
                queue.Delayed.Add(message, content);
            }
            else if (!queue.Enqueue(message, content, Math.Max(arrivedAt, content.DueAt)))
            {
                routing = Routing.Rejected;
            }
        }

        return routing;
    }

    /// <summary>Tells whether a message would reach a queue now.</summary>
    public bool Reaches(Content content)
    {
        FindTargets(content);
        return _targets.Count > 0;
    }

    /// <summary>G3: tells whether a certified message may be confirmed before it is routed, because only one outcome is possible.</summary>
    /// <remarks>After a crash it may arrive only when the recovery is over, and that deletes the transient exchanges.</remarks>
    public bool IsSureToQueue(Content content)
    {
        bool isDurable = FindTargets(content);
#if PLANTED
        isDurable |= Crypto.Planted.Is("gateway-confirms-transient-route");
#endif
        return _targets.Count > 0 && !IsRecovering && !Room.IsNearlyFull
            && _targets.TrueForAll(queue => queue.SimplyAppends(content) && (isDurable || !queue.IsSaved));
    }

    /// <summary>Tells whether a run that crashed had the message, and may have passed it on.</summary>
    public bool MayRepeat(QueuedMessage message) =>
#if PLANTED
        !Crypto.Planted.Is("gateway-marks-no-repeats") &&
#endif
        ((HasCrashed && IsRecovering) || message.Sequence < message.Stream.RepeatsBelow);

    /// <summary>Lets clients in. That may have to happen before the end is reached, because only they can make room.</summary>
    /// <param name="end">The topic's end at this start.</param>
    public void FinishRecovery(Cursor end)
    {
        IsRecovering = false;
        if (HasCrashed)
        {
            Streams.MarkRepeats(end);
        }

        if (Streams.Position.Covers(end))
        {
            Topology.DeleteTransient();
        }

        Topology.AllQueues.ToList().ForEach(Schedule);
    }

    /// <summary>Marks the state as that of a clean stop. Call it when no client is left.</summary>
    public void OnStopped()
    {
        foreach (MessageQueue queue in Topology.DeletedQueues.Where(queue => !queue.IsSaved).ToList())
        {
            queue.DeadLetters.DropAll("it was deleted, and the gateway stopped before its last dead letters were forwarded");
        }

        Saved.Mark(Saved.HasPosition, isClean: !(HasCrashed && IsRecovering));
    }

    /// <inheritdoc cref="Topology.Route" path="/returns"/>
    private bool FindTargets(Content content)
    {
        _targets.Clear();
        if (Topology.FindQueueBehind(content.Exchange) is { } queue)
        {
            _targets.Add(queue);
            return true;
        }

        return Topology.FindExchange(content.Exchange) is { Settings.IsInternal: false } exchange && Topology.Route(exchange, content, _targets);
    }

    public void Schedule(MessageQueue queue) => Scheduler.Schedule(queue);

    /// <summary>Lets the scheduled queues work.</summary>
    public void Pump() => Scheduler.Pump();

    /// <summary>Makes a queue's timer fire at this time, unless it fires earlier.</summary>
    public void SetTimer(MessageQueue queue, long dueAt)
    {
        if (queue.DueAt == 0 || dueAt < queue.DueAt)
        {
            if (dueAt < NextDue)
            {
                Events.OnWork();
            }

            CancelTimer(queue);
            queue.DueAt = dueAt;
            _timers.Add(queue);
        }
    }

    public void CancelTimer(MessageQueue queue)
    {
        _timers.Remove(queue);
        queue.DueAt = 0;
    }

    public void FireTimers()
    {
        for (long now = Now; _timers.Min is { } queue && queue.DueAt <= now;)
        {
            CancelTimer(queue);
            queue.OnTimer();
        }
    }

    public void RequestContents(MessageQueue queue)
    {
        if (queue.NextFetchAt != 0 && queue.NextFetchAt > Now)
        {
            SetTimer(queue, queue.NextFetchAt);
        }
        else if (Starving.TryAdd(queue, true))
        {
            Events.OnStarving();
        }
    }

    /// <summary>U2: lists the messages of the short queues, which can be parked. A long one needs all from its oldest on.</summary>
    public void AddNeeds(TopicNeeds needs)
    {
        needs.AddFrom(Streams.Position);
        foreach (MessagePosition part in LargeBodies.Needed)
        {
            if (needs.Messages.Count < ListedMessagesMax / 2)
            {
                needs.Messages.Add(part);
            }
            else
            {
                needs.AddFrom(part.Stream, part.Sequence);
            }
        }

        foreach (MessageStore store in Holders.SelectMany(queue => queue.Stores)
            .Where(store => store.Ready + store.Taken > 0).OrderBy(store => store.Ready + store.Taken))
        {
            if (needs.Messages.Count + store.Ready + store.Taken <= ListedMessagesMax)
            {
                needs.Messages.AddRange(store.AllPages().SelectMany(page => page.Positions()));
                continue;
            }

            foreach (MessagePosition oldest in store.AllPages().SelectMany(page => page.OldestOfEachStream()))
            {
                needs.AddFrom(oldest.Stream, oldest.Sequence);
            }
        }
    }

    /// <summary>Drops the waiting messages that retention or a purge has deleted.</summary>
    public void DropLost()
    {
        foreach (MessageQueue queue in Holders)
        {
            Events.OnLost(queue, queue.Stores.Sum(store => store.DropLost()));
            Schedule(queue);
        }
    }

    /// <summary>When memory is short, frees that of the queues without consumers, so that the others can use it.</summary>
    public void EvictIdle()
    {
        foreach (MessageQueue queue in Topology.AllQueues.Where(
            queue => queue.Consumers.All.Count == 0 && queue.Store.CachedBytes > 0))
        {
            if (Budget.CachedBytes > Budget.Limits.CachedBytes * 3 / 4)
            {
                queue.Store.Evict();
            }
        }
    }
}
