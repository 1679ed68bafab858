using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway.Amqp;

/// <summary>
/// Runs a virtual host: it routes the topic's messages, and fires the timers. Callers must hold the state's lock.
/// </summary>
internal sealed class HostFeed : IHostEvents
{
    /// <summary>Names it among the recipients of undelivered messages. A topic has one virtual host.</summary>
    public const string Recipient = "amqp";

    private const int EntriesPerLock = 256;
    private const int EffortPerLock = 2 * QueueScheduler.EffortPerPump;
    private const int TickMs = 1000;
    private const int StartPollMs = 20;
    private const string KeyTooLong = "its exchange or routing key is too long";

    private readonly MessageMapping _mapping;
    private readonly TopicSet _feeds;
    private readonly TopicSource _source;
    private readonly UndeliveredMessages _undelivered;
    private readonly BftClient _client;
    private readonly StateLock _stateLock;
    private readonly Monitoring _monitoring;
    private readonly TimeProvider _time;
    private readonly Signal _work = new();

    // bound: the messages in flight, since it is emptied whenever there are none
    private readonly Dictionary<MessagePosition, Routing> _outcomes = [];
    private TopicFeed? _feed;
    private FeedReader? _reader;
    private Cursor? _end; // of the topic at this start
    private long _tickAt;

    /// <exception cref="FormatException">The saved state is damaged.</exception>
    public HostFeed(
        VirtualHostOptions options, MessageMapping mapping, QueueBudget budget, TopicSet feeds, TopicSource source,
        UndeliveredMessages undelivered, BftClient client, TopicStore store, StateLock stateLock, Monitoring monitoring, TimeProvider time)
    {
        _mapping = mapping;
        _feeds = feeds;
        _source = source;
        _undelivered = undelivered;
        _client = client;
        _stateLock = stateLock;
        _monitoring = monitoring;
        _time = time;
        Options = options;
        Host = new VirtualHost(WireText.FromUnicode(options.Name), Topic, store, budget, this);
        EarlyConfirms = new EarlyConfirms(this, stateLock, time);
        _source.RequireQuorum(Topic);
        _feeds.OnPurged += (kept, _) =>
        {
            if (kept.Topic == Topic)
            {
                DropPurged();
            }
        };
    }

    public VirtualHostOptions Options { get; }

    public Topic Topic => Options.Topic;

    public VirtualHost Host { get; }

    /// <summary>Is set when a queue lacks the contents of its next messages.</summary>
    public Signal Starving { get; } = new();

    public EarlyConfirms EarlyConfirms { get; }

    /// <summary>Is set after each round of work, for those who wait for a queue or for the end of the recovery.</summary>
    public Signal Progress { get; } = new();

    /// <summary>The connections whose certified messages wait to be routed.</summary>
    public HashSet<PublishTracker> Trackers { get; } = []; // bound: the connections

    /// <summary>The messages of the gateway's clients that are not settled yet.</summary>
    public int InFlight { get; set; }

    /// <summary>Whether the gateway's key may read the topic. Without that right, its clients can only publish.</summary>
    public bool MayRead => _feeds.MayRead(Topic);

    /// <summary>In an ordered topic, a confirm says that the message has its position.</summary>
    public bool MayConfirmEarly => _client.Cluster.OrderOf(Topic) is null;

    private bool HasRoutedAllOrdered => _feed is { IsStalled: true } && Host.Streams.Position.Covers(_feed.Head);

    public long Now => _time.WallMs;

    /// <summary>Tells whether a certified message is in its queues, or will not get there for now.</summary>
    public bool HasRouted(CertifiedBatch batch, int index) =>
        Host.Streams.Position.Covers(batch.Header.Id, new CursorPosition(batch.Sequence, MessagesTaken: index + 1))
        || (_feed is null ? !MayRead : _feed.IsBarred || batch.Header.Incarnation.Counter <= _feed.PurgedUpTo);

    public Routing TakeOutcome(CertifiedBatch batch, int index) =>
        _outcomes.Count > 0 && _outcomes.Remove(new(batch.Header.Id, batch.Sequence, index), out Routing outcome)
            ? outcome
            : Routing.Queued;

    /// <summary>The caller must not hold the lock.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await using ITimer timer = _time.SetEvery(Timeout.InfiniteTimeSpan, _work);
        for (long wakeAt = 0; !cancellationToken.IsCancellationRequested;)
        {
            bool isBusy;
            using (_stateLock.Enter())
            {
                Work();
                isBusy = Host.Scheduler.HasBackgroundWork;
                long due = Math.Min(Host.NextDue, _reader is null && _feed is { IsBarred: false } ? Now + StartPollMs : _tickAt);
                if (due != wakeAt || due <= Now)
                {
                    wakeAt = due;
                    timer.Change(TimeSpan.FromMilliseconds(Math.Clamp(due - Now, 1, TickMs)), TimeSpan.FromMilliseconds(TickMs));
                }
            }

            Progress.Set();
            await Task.Yield(); // Others get the lock and the thread between two rounds.
            if (isBusy)
            {
                // The lock is not fair, so a thread that sleeps on it would lose to the next round for up to 100 ms.
                await Task.Delay(TimeSpan.FromMilliseconds(1), _time, CancellationToken.None);
            }

            await _work.WaitAsync(cancellationToken).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    public void OnWork() => _work.Set();

    public void OnStarving() => Starving.Set();

    public void OnDelivered() => _monitoring.OnDelivered();

    public void OnExpired(MessageQueue queue) =>
        _monitoring.OnExpired(Topic.Name, $"the queue {WireText.ToUnicode(queue.Name)}");

    public void OnLettersHeld(MessageQueue queue, MessageQueue target) =>
        _monitoring.OnDeadLettersWaiting(Topic, WireText.ToUnicode(queue.Name), WireText.ToUnicode(target.Name));

    public void OnDropped(MessageQueue queue, long count, string why)
    {
        if (count > 0)
        {
            _monitoring.OnQueueDropped(Topic, WireText.ToUnicode(queue.Name), count, why);
        }
    }

    public void OnLost(MessageQueue queue, long count)
    {
        if (count > 0)
        {
            _monitoring.OnQueueLost(Topic, WireText.ToUnicode(queue.Name), count);
        }
    }

    /// <summary>Finds out where the recovery ends. The caller must not hold the lock.</summary>
    /// <remarks>The topic's feed has found its end before the last process stopped, so that end may be too early.</remarks>
    public Task FindEndAsync(CancellationToken cancellationToken) => _source.RetryFor(Topic).RunAsync(TryFindEndAsync, cancellationToken);

    /// <summary>G11: routes the messages that earlier runs could not. The caller must not hold the lock.</summary>
    public async Task RetryUndeliveredAsync(CancellationToken cancellationToken)
    {
        await _stateLock.WaitUntilAsync(Progress, () => _reader is not null && !Host.IsRecovering, cancellationToken);
        await _undelivered.RetryAsync(Topic, recipient => recipient is Recipient, Offer, cancellationToken);

        void Offer(string _, Entry entry)
        {
            Route(entry);
            Host.Pump();
        }
    }

    private async Task TryFindEndAsync(CancellationToken cancellationToken)
    {
        if (!_stateLock.Locked(() => Host.IsRecovering))
        {
            return;
        }

        Cursor end = _stateLock.Locked(() => MayRead) ? await _client.GetQuorumHeadAsync(Topic, cancellationToken) : new(Topic);
        using (_stateLock.Enter())
        {
            _end = end;
            if (_feeds.Find(Topic) is { } feed && !feed.Head.Covers(end))
            {
                feed.Loop.Restart();
            }

            _work.Set();
        }
    }

    private void Work()
    {
        OpenReader();
        Host.FireTimers();
        Host.Scheduler.PumpBackground();
        RouteSome();
        if (Host.IsRecovering && _end is not null
            && (!MayRead || (_reader is not null && (Host.Streams.Position.Covers(_end) || Host.Room.IsFull || HasRoutedAllOrdered))))
        {
            FinishRecovery(_end);
        }

        Trackers.RemoveWhere(tracker => !tracker.Settle());
        EarlyConfirms.ForgetRouted();

        // The clock may have been set back.
        if (_tickAt <= Now || _tickAt > Now + TickMs)
        {
            _tickAt = Now + TickMs;
            Host.EvictIdle();
            Host.LargeBodies.Prune();
            if (InFlight == 0)
            {
                _outcomes.Clear();
            }
        }
    }

    private void RouteSome()
    {
        long end = Host.Scheduler.Effort + EffortPerLock;
        for (int routed = 1; Host.Room.MayRoute && _reader?.TryRead() is { } entry; routed++)
        {
            Route(entry);
            Host.Pump();
            if (routed == EntriesPerLock || Host.Scheduler.Effort >= end)
            {
                _work.Set();
                break;
            }
        }

        _reader?.FreeRead();
    }

    private void FinishRecovery(Cursor end)
    {
        Host.FinishRecovery(end);
        Host.Pump();
        long messages = Host.Topology.AllQueues.Sum(queue => queue.Store.Ready);
        _monitoring.Log.HostRestored(Options.Name, Host.Topology.AllQueues.Count, messages);
        if (Host.HasCrashed && messages > 0)
        {
            _monitoring.Log.HostRecovered(Options.Name);
        }
    }

    private void OpenReader()
    {
        if (_reader is not null || _feeds.Find(Topic) is not { IsBarred: false } feed)
        {
            return;
        }

        _feed = feed;
        if (!feed.IsReady || !feed.HasPosition)
        {
            return;
        }

        if (!Host.Saved.HasPosition)
        {
            // What was published before the first start belongs to no queue.
            Host.Streams.Position.Raise(feed.Head).Positions.Keys.ToList().ForEach(stream => Host.Streams.OnMoved(stream));
            Host.Saved.Mark(hasPosition: true, isClean: false);
        }

        _reader = new FeedReader(feed, Host.Streams.Position, _work.Set, OnGap);
        DropPurged();
    }

    private void Route(Entry entry)
    {
        KnownStream stream = Host.Streams.OnMoved(entry.Position.Stream);
        stream.Counter = Math.Max(stream.Counter, entry.Counter);
        if (entry.Large is { } piece)
        {
            RouteLarge(entry, stream, piece);
        }
        else if (entry.IsPart)
        {
            Keep(entry, "it is both large and encrypted");
        }
        else if (!entry.IsInternal)
        {
            RouteWhole(entry, stream, missingBodyBytes: 0);
        }
    }

    /// <summary>A queue gets only the manifest, and fetches the parts when a consumer is ready for them.</summary>
    private void RouteLarge(Entry entry, KnownStream stream, LargePiece piece)
    {
        const string TooLarge = "it exceeds --limit message-bytes";
        QueuedMessage position = new(stream, entry.Position.Sequence.Value, entry.Position.Index);
        if (piece.Part is { } part)
        {
            if ((long)part * _mapping.PartBytes < _mapping.BodyBytesMax)
            {
                Host.LargeBodies.OnPart(entry.Publisher, piece.Transfer, part, (int)piece.Bytes, position);
            }
            else
            {
                Keep(entry, TooLarge);
            }

            return;
        }

        Entry whole = piece.Manifest is null ? entry : entry.WithBody(default);
        long? length = piece.Manifest is not null && piece.Bytes <= _mapping.BodyBytesMax ? piece.Bytes : null;
        bool isCarried = _mapping.ToContent(whole) is not null;
        if (Host.LargeBodies.TryComplete(entry.Publisher, piece.Transfer, isCarried ? length : null, position, out IList<QueuedMessage> parts))
        {
            RouteWhole(whole, stream, (int)piece.Bytes);
            return;
        }

        foreach (QueuedMessage earlier in parts.Where(one => !one.Stream.IsPurged))
        {
            _undelivered.Keep(Recipient, Topic, earlier.Position, earlier.Stream.Counter);
        }

        Keep(whole, !isCarried ? KeyTooLong : length is null ? TooLarge : "parts of it are missing");
        NoteOutcome(whole, Routing.Rejected);
    }

    private void RouteWhole(Entry entry, KnownStream stream, int missingBodyBytes)
    {
        Content? content = _mapping.ToContent(entry);
        if (entry.IsHidden(_time))
        {
            if (content is not null && Host.Reaches(content))
            {
                _monitoring.OnDropped(Topic, $"No queue gets {entry.Position} (Expired).");
            }
        }
        else if (entry.Error is not null || content is null)
        {
            Keep(entry, entry.Error ?? KeyTooLong);
        }
        else
        {
            content.MissingBodyBytes = missingBodyBytes;
            Enqueue(entry, stream, content);
        }
    }

    /// <summary>G11: the headers that route a message may be encrypted, so it is kept even if no binding seems to match.</summary>
    private void Keep(Entry entry, string reason) => _undelivered.Keep(Recipient, entry, reason);

    private void Enqueue(Entry entry, KnownStream stream, Content content)
    {
        QueuedMessage origin = new(stream, entry.Position.Sequence.Value, entry.Position.Index)
        {
            OrderBatch = entry.Place?.Position.Batch ?? -1,
            ExpiresAt = content.ExpiresAt,
            IsRedelivered = entry.IsPossibleRepeat,
        };

        // Another sender's clock may be wrong, so it counts only for a message that came while the gateway was down.
        long arrivedAt = (Host.IsRecovering || _mapping.IsFromOwnClient(entry)) && entry.Envelope.Time is { } sent
            ? Math.Min(Now, sent.ToUnixTimeMilliseconds())
            : Now;
        NoteOutcome(entry, Host.Route(origin, content, arrivedAt));
    }

    private void NoteOutcome(Entry entry, Routing routing)
    {
        if (routing != Routing.Queued && InFlight > 0
            && _mapping.FlagsOf(entry).HasFlag(routing == Routing.Rejected ? PublishFlags.Confirmed : PublishFlags.Mandatory))
        {
            _outcomes[entry.Position] = routing;
        }
    }

    private void OnGap(SlotsSkipped gap)
    {
        Host.Streams.OnMoved(gap.Stream);
        _monitoring.OnNotRouted(Topic, (long)(gap.Floor.Value - gap.First.Value));
    }

    private void DropPurged()
    {
        if (_reader is not null && Host.Streams.Purge(stream => !Host.Streams.Position.Positions.ContainsKey(stream.Id)
            || (stream.Counter != 0 && _feed!.IsPurged(stream.Counter))))
        {
            Host.DropLost();
        }

        // The end may name purged streams, which will never be read.
        if (_feed is { PurgedUpTo: > 0 } && Host.IsRecovering)
        {
            _end?.KeepOnly(_feed.Head);
        }

        _work.Set();
    }
}
