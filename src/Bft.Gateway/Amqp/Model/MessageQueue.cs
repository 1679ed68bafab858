namespace Bft.Gateway.Amqp;

/// <summary>A queue's rules: who gets which message, and which messages expire or make room.</summary>
internal sealed class MessageQueue : Declaration
{
    private const int WindowBytesMin = 64 * 1024;
    private const int FastDrainMs = 2000;
    private const int StoppedRecheckMs = 100;

    private readonly VirtualHost _host;
    private readonly UnsavedSettlements? _unsaved;
    private readonly QueueExpiry? _expiry;
    private readonly QueueClock _clock = new();
    private bool _hasLimits; // A queue that never drops a message need not watch its consumers for the clock.
    private long _windowBytes;
    private long _fetchedAt;
    private long _untilReadAhead;

    public MessageQueue(VirtualHost host, long number, string name, QueueSettings settings, ConnectionState? owner)
        : base(number, name)
    {
        _host = host;
        Settings = settings;
        Owner = owner;
        Store = new MessageStore(host, number, settings.IsDurable);
        Limit = new LengthLimit(host, Store, settings);
        Consumers = new Consumers(settings.HasSingleConsumer);
        DeadLetters = new DeadLetters(host, this);
        Delayed = new DelayedJobs(host, this);
        _hasLimits = settings is not { TimeToLiveMs: null, LengthMax: null, BytesMax: null };
        _unsaved = UnsavedSettlements.MatterFor(settings) ? new(Store, settings) : null;
        _expiry = settings.UnusedMs is { } unused ? new(host, this, unused) : null;
    }

    public QueueSettings Settings { get; }

    /// <summary>The connection of an exclusive queue.</summary>
    public ConnectionState? Owner { get; }

    public MessageStore Store { get; }

    public LengthLimit Limit { get; }

    public Consumers Consumers { get; }

    public DeadLetters DeadLetters { get; }

    public DelayedJobs Delayed { get; }

    /// <summary>Where it holds messages, including its waiting dead letters and delayed jobs.</summary>
    public MessageStore[] Stores => [Store, DeadLetters.Store, Delayed.Later, Delayed.Due];

    /// <summary>The messages that consumers have, and the dead letters that wait.</summary>
    public long Unacked => Store.Taken + DeadLetters.Store.Ready;

    public override bool IsSaved => Settings.IsDurable;

    public bool IsDeleted { get; private set; }

    /// <summary>Whether it stands in the virtual host's list of work.</summary>
    public bool IsScheduled { get; set; }

    /// <summary>When its timer fires, or 0.</summary>
    public long DueAt { get; set; }

    /// <summary>Before this time it asks for no contents, because the last fetch could not open one.</summary>
    public long NextFetchAt { get; set; }

    public int Bytes => 1536 + (2 * Name.Length) + Settings.Arguments.Bytes.Length;

    /// <summary>How many messages wait once the first is taken. The expired ones right behind it go with it.</summary>
    /// <remarks>It looks only one page ahead, because looking decodes the pages.</remarks>
    public long ReadyAfterHead => Store.Ready - 1 - Store.Waiting.Skip(1).Take(Page.MessagesMax).TakeWhile(IsDead).Count();

    /// <summary>Tells whether a message just joins the end of this queue, whatever it holds and whoever comes or goes.</summary>
    public bool SimplyAppends(Content content) => Owner is null && content.TimeToLiveMs != 0
        && Settings is { IsAutoDelete: false, LengthMax: null, BytesMax: null, PriorityMax: 0, TimeToLiveMs: not 0 };

    /// <summary>Takes a message. Returns false if the queue is full and rejects new ones.</summary>
    /// <param name="message">A new reference to it.</param>
    /// <param name="content">Its content.</param>
    /// <param name="arrivedAt">The time from which it ages.</param>
    public bool Enqueue(QueuedMessage message, Content content, long arrivedAt)
    {
        _host.Scheduler.Effort++;
        message.BodyBytes = Settings.BytesMax is null ? 0 : content.Body.Length + content.MissingBodyBytes;
        message.Magnitude = content.Magnitude;
        long timeToLive = Math.Min(Settings.TimeToLiveMs ?? long.MaxValue, content.TimeToLiveMs ?? long.MaxValue);
        if (timeToLive != long.MaxValue && (message.ExpiresAt == 0 || arrivedAt + timeToLive < message.ExpiresAt))
        {
            message.ExpiresAt = Math.Max(1, arrivedAt + timeToLive);
        }

        // After a crash the queue may seem fuller than it was when this message was confirmed.
        bool isRejected = Settings.Overflow != Overflow.DropHead && !_host.IsRecovering
            && (Store.Ready + 1 > Settings.LengthMax || Store.ReadyBytes + message.BodyBytes > Settings.BytesMax);
        _hasLimits |= message.ExpiresAt != 0;
        if (Store.Ready == 0)
        {
            _clock.Reset();
        }

        Store.Add(message, (int)Math.Min(content.Properties.Priority, Settings.PriorityMax));
        if (content.MissingBodyBytes == 0)
        {
            Store.Attach(message, content);
        }

        Limit.OnArrived(message);
        _unsaved?.SaveIfNeeded();
        if (isRejected)
        {
            DeadLetters.Add(message, DeathCause.TooLong, mayForward: Settings.Overflow == Overflow.RejectAndDeadLetter);
        }
        else if (Store.Ready == 1 && message.Content is not null && Consumers.Peek() is { } consumer)
        {
            // A message that goes straight to a consumer does not wait, so not even a TTL of 0 stops it.
            Deliver(consumer, message);
        }
        else
        {
            KeepContentIfRoom(message);
            SetClock();
            if (_clock.IsStopped && message.ExpiresAt != 0)
            {
                _clock.Spare(message.ExpiresAt);
            }

            DropOverflow();
            _host.Schedule(this);
        }

        return !isRejected;
    }

    /// <summary>Does one piece of work, and returns whether there may be more.</summary>
    public bool Step()
    {
        SetClock();
        if (DropOverflow() || DropDeadHead())
        {
            return true;
        }

        // The head may have expired a moment ago, and then its timer fires at once.
        QueuedMessage? head = Store.Peek();
        if (_clock.IsStopped)
        {
            _host.SetTimer(this, _host.Now + StoppedRecheckMs);
        }
        else if (head is { ExpiresAt: > 0 })
        {
            _host.SetTimer(this, head.ExpiresAt + _clock.LagMs);
        }

        // Deliveries come first, or a dead letter that returns to this queue could push out a message with a consumer.
        if (head is null || IsDead(head) || Consumers.Peek() is not { } consumer || !HasContent(head))
        {
            return DeadLetters.Step() || Delayed.Step();
        }

        Deliver(consumer, head);
        return true;
    }

    /// <summary>
    /// Finds the message for a basic.get. Returns false if the caller must wait for the virtual host's progress.
    /// </summary>
    public bool TryPeek(out QueuedMessage? head)
    {
        OnUsed();
        head = Store.Peek();
        _host.Schedule(this);
        return head is null || (!IsDead(head) && HasContent(head));
    }

    /// <summary>Notes that a message was sent to a client.</summary>
    public void OnDelivered(QueuedMessage message, bool needsAck)
    {
        Store.SetState(message, needsAck ? MessageState.Taken : MessageState.Gone);
        if (!needsAck)
        {
            _unsaved?.Add(message);
        }

        KeepContentIfRoom(message);
        _host.Events.OnDelivered();
        if (--_untilReadAhead == 0)
        {
            _host.RequestContents(this);
        }
    }

    /// <summary>Ends a delivery. The message may be gone with its queue.</summary>
    public void Settle(QueuedMessage message, Settlement settlement)
    {
        message.IsRejectionHeld = false;
        if (message.State != MessageState.Taken)
        {
            return;
        }

        if (settlement == Settlement.Requeue && Settings.IsQuorum && !_host.IsStopping && message.Returns < ushort.MaxValue)
        {
            message.Returns++;
        }

        if (settlement == Settlement.Ack)
        {
            Store.SetState(message, MessageState.Gone);
            _unsaved?.Add(message);
        }
        else if (settlement == Settlement.Reject || IsOverDeliveryLimit(message))
        {
            DeadLetters.Add(message, settlement == Settlement.Reject ? DeathCause.Rejected : DeathCause.DeliveryLimit);
            _unsaved?.Add(message);
        }
        else
        {
            message.IsRedelivered = true;
            Store.SetState(message, MessageState.Returned);
            _host.Schedule(this);
        }
    }

    /// <summary>Returns the next messages whose contents are only at the witnesses, up to about so many bytes.</summary>
    public List<QueuedMessage> FindMissing(long bytes)
    {
        // Only a queue that is drained quickly reads far ahead, so that slow consumers leave the memory to the others.
        _windowBytes = Math.Max(WindowBytesMin, _host.Now - _fetchedAt < FastDrainMs ? 4 * _windowBytes : _windowBytes / 2);
        (bytes, _fetchedAt) = (_windowBytes = Math.Min(bytes, _windowBytes), _host.Now);
        List<QueuedMessage> missing = [];
        if (!DeadLetters.IsHeld)
        {
            AddMissing(DeadLetters.Store, bytes, missing);
        }

        AddMissing(Delayed.Due, bytes, missing);

        // The next fetch begins when half of these are delivered, so that the consumers do not wait for it.
        _untilReadAhead = AddMissing(Store, bytes, missing) / 2;
        return missing;
    }

    /// <summary>Takes what a fetch has found. Null means that its sender has signed no valid content.</summary>
    public void OnFetched(QueuedMessage message, Content? content)
    {
        if (message is not { Content: null, State: not MessageState.Gone })
        {
            return;
        }

        if (content is null)
        {
            message.Page.Store.SetState(message, MessageState.Gone);
            _host.Events.OnDropped(this, 1, "its parts do not match their hashes");
        }
        else
        {
            message.Page.Store.Attach(message, message.Deaths?.ApplyTo(content) ?? content);
        }

        _host.Schedule(this);
    }

    public void Purge()
    {
        Store.Clear(includesTaken: false);
        Delayed.Clear();
        if (DeadLetters.IsHeld)
        {
            DeadLetters.DropAll("it was purged while its dead letters waited for room");
        }
    }

    public void RemoveConsumer(QueueConsumer consumer)
    {
        Consumers.Remove(consumer);
        OnUsed();
        _host.Schedule(this);
        if (Settings.IsAutoDelete && Consumers.All.Count == 0 && !IsDeleted)
        {
            // RabbitMQ deletes it at a clean stop too, but then no client has asked for the loss.
            long dropped = IsSaved && _host.IsStopping ? Store.Ready + Store.Taken + Delayed.Count : 0;
            _host.Events.OnDropped(this, dropped, "the queue is auto-delete, and the gateway's stop has ended its last consumer");
            _host.Topology.Delete(this);
        }
    }

    /// <summary>Begins the time anew after which x-expires deletes an unused queue.</summary>
    public void OnUsed()
    {
        if (!IsDeleted)
        {
            _expiry?.Restart();
        }
    }

    public void OnTimer()
    {
        _host.Schedule(this);
        if (Consumers.All.Count == 0 && !IsDeleted)
        {
            _expiry?.OnTimer();
        }
    }

    /// <summary>Drops all but the waiting dead letters, which the queue still forwards.</summary>
    public void OnDeleted()
    {
        IsDeleted = true;
        _host.CancelTimer(this);
        Consumers.All.Reverse().ToList().ForEach(consumer => consumer.Channel.OnQueueDeleted(consumer));
        Store.FindHeldRejections().ForEach(message => Settle(message, Settlement.Reject));
        Store.Clear(includesTaken: true);
        Delayed.Clear();
    }

    /// <summary>Returns how many messages fill the window of so many bytes, or 0 if the store ends within it.</summary>
    private long AddMissing(MessageStore store, long bytes, List<QueuedMessage> missing)
    {
        int before = missing.Count;
        long ahead = 0;
        foreach (QueuedMessage message in store.Waiting)
        {
            bytes -= 1L << message.Magnitude;
            if ((bytes < 0 && ahead > 0) || (missing.Count - before >= Page.MessagesMax && _host.Budget.IsIndexShort))
            {
                break;
            }

            ahead++;
            if (message is { Content: null, IsLost: false })
            {
                missing.Add(message);
            }
        }

        return bytes < 0 ? ahead : 0;
    }

    private void Deliver(QueueConsumer consumer, QueuedMessage message)
    {
        Consumers.EndTurn(consumer);
        consumer.Channel.Deliver(consumer, message);
    }

    private bool HasContent(QueuedMessage message)
    {
        if (message.Content is null)
        {
            _host.RequestContents(this);
        }

        return message.Content is not null;
    }

    private void KeepContentIfRoom(QueuedMessage message)
    {
        if (Store.IsOverShare)
        {
            Store.Detach(message);
        }
    }

    private bool IsDead(QueuedMessage message) =>
        message.IsLost || (message.ExpiresAt != 0 && message.ExpiresAt <= _clock.Read(_host.Now))
        || IsOverDeliveryLimit(message);

    /// <summary>G6: while a consumer waits only for a body, no message expires or makes room.</summary>
    private void SetClock()
    {
        if (Consumers.All.Count == 0 || Store.Peek() is not { } head)
        {
            _clock.Reset();
            return;
        }

        _hasLimits |= head.ExpiresAt != 0;
#if PLANTED
        _hasLimits &= !Crypto.Planted.Is("gateway-ages-behind-body");
#endif
        if (_hasLimits)
        {
            _clock.Set(Consumers.WaitFor(isFetching: head.Content is null || _clock.IsStopped), _host.Now);
        }
    }

    /// <summary>A waiting message can be so too, because earlier releases saved their waiting dead letters as messages.</summary>
    private bool IsOverDeliveryLimit(QueuedMessage message) => Settings.IsQuorum && message.Returns > Settings.ReturnsMax;

    private bool DropOverflow()
    {
        bool drops = Limit.MustDrop && !_clock.IsStopped;
        if (drops)
        {
            DeadLetters.Add(Store.Peek()!, DeathCause.TooLong);
        }

        return drops;
    }

    private bool DropDeadHead()
    {
        if (Store.Peek() is not { } head || !IsDead(head))
        {
            return false;
        }

        if (head.IsLost)
        {
            _host.Events.OnLost(this, Store.DropLost());
        }
        else
        {
            DeadLetters.Add(head, IsOverDeliveryLimit(head) ? DeathCause.DeliveryLimit : DeathCause.Expired);
        }

        return true;
    }
}
