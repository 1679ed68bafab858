using Bft.Client;

namespace Bft.Gateway.Amqp;

/// <summary>Follows one connection's messages, and confirms each when a crash can no longer lose it.</summary>
/// <remarks>
/// G3: that is when it is certified and routed, and a fence after the routing is safe. The next run then finds it in a saved
/// queue, or routes it again in the same way. A lone message that is sure to be queued does not wait for its routing.
/// </remarks>
#pragma warning disable CA1001 // DrainAsync disposes the token source.
internal sealed class PublishTracker(
    AmqpClient client, TopicWriter writer, IFencing fencing, StateLock stateLock, RunLifetime lifetime,
    Monitoring monitoring, TimeProvider time, bool takesBlocked)
#pragma warning restore CA1001
{
    private const int BlockedAfterMs = 3000;
    private const int TicksPerProbe = 8;
    private static readonly TimeSpan LastConfirmsWait = TimeSpan.FromSeconds(1);

    private readonly Queue<OutgoingMessage> _certified = new(); // under the lock; bound: TopicWriter.ConnectionShare
    private readonly Queue<OutgoingMessage> _routed = new(); // under the lock; bound: TopicWriter.ConnectionShare
    private readonly Queue<PendingRequests.Request> _pending = new(); // under the lock; bound: the unsettled
    private readonly Signal _room = new();
    private CancellationTokenSource? _publishing;
    private PublishPipeline<OutgoingMessage>? _pipeline;
    private int _unsettled;
    private int _confirmedEarly; // of the unsettled, which they lead
    private string? _reason; // why it is blocked; under the lock
    private long _certifiedBytes;
    private long _progressAt;
    private volatile bool _isBlocked;
    private long _blockedTicks;
    private volatile bool _waitsForQueues;
    private volatile bool _hasFailed;

    public bool IsBlocked => _isBlocked;

    /// <summary>Only the connection's reader asks, and a stale answer costs it nothing but time.</summary>
    public bool IsAllConfirmed => Volatile.Read(ref _unsettled) <= Volatile.Read(ref _confirmedEarly);

    /// <inheritdoc cref="TopicWriter.LargeBytesMaxIn"/>
    public long? LargeBytesMax => writer.LargeBytesMaxIn(client.Feed.Topic);

    public bool HasRoomFor(OutgoingMessage message) =>
        _pipeline?.HasRoom != false && Volatile.Read(ref _certifiedBytes) < writer.ConnectionShare
        && (!message.IsLarge || writer.HasRoomForLarge) && !(_waitsForQueues = client.Host.Room.IsNearlyFull);

    public ValueTask WhenRoomAsync(OutgoingMessage message) => WaitAsync(() => HasRoomFor(message), client.Ended);

    /// <summary>Completes when all messages so far are confirmed, or would be on a channel with confirms.</summary>
    public ValueTask WhenSettledAsync() => WhenSettledAsync(client.Ended);

    /// <summary>Gives the last confirms a moment before an error closes their channel.</summary>
    public async Task TrySettleAsync()
    {
        using CancellationTokenSource limit = time.StartTimeout(_hasFailed ? TimeSpan.Zero : LastConfirmsWait);
        await WhenSettledAsync(limit.Token).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>A message that is not published only keeps its place among the confirms.</summary>
    /// <param name="message">The message.</param>
    /// <param name="isPublished">Whether it goes to the witnesses.</param>
    /// <param name="accepted">When the gateway took it, if it has had to wait for room since.</param>
    public void Add(OutgoingMessage message, bool isPublished, PendingRequests.Request? accepted)
    {
        _publishing ??= time.StartTimeout(Timeout.InfiniteTimeSpan, lifetime.Stopped);
        _pipeline ??= new(writer, monitoring, writer.Prepare(client.Feed.Topic), OnCertified, OnFailed, _room, _publishing.Token);
        using (stateLock.Enter())
        {
            _progressAt = _unsettled == 0 ? time.MonotonicMs : _progressAt;
            _pending.Enqueue(accepted?.Share() ?? client.Host.Pending.Begin(client.Host.Now));
            Count(1);
            client.State.Settlements.OnPublished();
        }

        _pipeline.Add(message.Item = new(message, isPublished ? message.TakePublication(client.Host.Now) : null));
    }

    /// <summary>Sends the confirms that are due, and returns whether certified messages still wait. Hold the lock.</summary>
    public bool Settle()
    {
        Fence fence = fencing.TakeFence();
        while (_certified.TryPeek(out OutgoingMessage? next) && TryRoute(next))
        {
            next.Fence = fence;
            _routed.Enqueue(_certified.Dequeue());
        }

        int settled = 0;
        for (int run = 0; _routed.TryPeek(out OutgoingMessage? next) && IsSafe(next); settled++)
        {
            CountCertified(-_routed.Dequeue().Bytes);
            if (next.IsConfirmed)
            {
                _confirmedEarly--;
                continue;
            }

            run++;
            if (!(_routed.TryPeek(out OutgoingMessage? after) && IsSafe(after)
                && after.Channel == next.Channel && after.IsRejected == next.IsRejected))
            {
                Confirm(next, isMultiple: run > 1);
                run = 0;
            }
        }

        // The count falls only now, so that the confirms are in the outbox before the answer to a later method.
        _progressAt = settled > 0 ? time.MonotonicMs : _progressAt;
        Count(-settled);
        _room.Set();
        return _certified.Count + _routed.Count > 0;
    }

    /// <summary>Tells the client whether the gateway has stopped taking its messages. Hold the lock.</summary>
    public void OnTick()
    {
        string? reason = _waitsForQueues || (_unsettled > 0 && client.Host.Room.IsFull)
            ? $"the queues are full ({client.Host.Room.Limit})"
            : _unsettled == 0 || time.MonotonicMs - _progressAt <= BlockedAfterMs ? null
            : _certified.Count == _unsettled ? "its messages are certified, but the gateway has not routed them yet"
            : writer.WhyWaiting(client.Feed.Topic) ?? "its messages are still on their way to the witnesses";
        if (reason is not null && reason != _reason)
        {
            monitoring.OnBlocked(client.Name, reason);
        }

        _reason = reason;
        if (_isBlocked != reason is not null)
        {
            _isBlocked = !_isBlocked;
            if (takesBlocked)
            {
                client.Outbox.Send(0, _isBlocked
                    ? Outbox.Begin(Method.ConnectionBlocked).ShortText(reason!)
                    : Outbox.Begin(Method.ConnectionUnblocked));
            }
        }

        // Other connections and the consumers may have made room.
        _room.Set();

        // Nothing is read from a blocked client, so only a write shows that it has gone.
        if (_isBlocked && ++_blockedTicks % TicksPerProbe == 0 && client.Outbox.Bytes == 0)
        {
            client.Outbox.SendHeartbeat();
        }
    }

    /// <summary>Publishes what a client that has gone has sent, and frees the rest.</summary>
    public async Task DrainAsync()
    {
        if (_pipeline is null)
        {
            return;
        }

        _publishing!.CancelAfter(Transport.StallTimeout);
        _pipeline.Complete();
        await _pipeline.Completion;
        _publishing.Dispose();
        using (stateLock.Enter())
        {
            client.Feed.Trackers.Remove(this);
            writer.CountBytes(-_certifiedBytes);
            Count(-_unsettled);
            client.State.Settlements.OnAbandoned();
            client.Host.Pump();
        }
    }

    private ValueTask WhenSettledAsync(CancellationToken cancellationToken) =>
        Volatile.Read(ref _unsettled) == 0
            ? ValueTask.CompletedTask
            : WaitAsync(() => Volatile.Read(ref _unsettled) == 0, cancellationToken);

    private async ValueTask WaitAsync(Func<bool> isMet, CancellationToken cancellationToken)
    {
        while (!isMet())
        {
            await _room.WaitAsync(cancellationToken);
        }
    }

    private void OnCertified(OutgoingMessage message)
    {
        using (stateLock.Enter())
        {
            _certified.Enqueue(message);
            CountCertified(message.Bytes);
            _progressAt = time.MonotonicMs;
            client.Feed.Trackers.Add(this);
            client.State.Settlements.OnCertified();
            TryConfirmEarly(message);
        }

        client.Feed.OnWork();
    }

    private void TryConfirmEarly(OutgoingMessage message)
    {
        Content? address = message.Address;
        message.Address = null;
        if (address is not null && client.Feed.MayConfirmEarly && !client.Feed.EarlyConfirms.IsPaused
            && _confirmedEarly == _certified.Count + _routed.Count - 1
            && message.Item.Certified?.Result is { } batch && !client.Feed.HasRouted(batch, message.Item.Index)
            && client.Host.IsSureToQueue(address) && fencing.IsSafe(fencing.TakeFence()))
        {
            client.Feed.EarlyConfirms.Add(batch, message.Item.Index);
            message.IsConfirmed = true;
            _confirmedEarly++;
            Confirm(message, isMultiple: false);
        }
    }

    private void OnFailed(Exception error)
    {
        _hasFailed = true;
        client.End(new(error is PublishRefusedException ? ReplyCode.AccessRefused : ReplyCode.InternalError,
            WireText.FromUnicode(error.Message)));
    }

    private bool TryRoute(OutgoingMessage message)
    {
        if (message.Item.Certified?.Result is not { } batch)
        {
            return true;
        }

        if (!client.Feed.HasRouted(batch, message.Item.Index))
        {
            return false;
        }

        // A binding may have gone while the message was being certified.
        Routing routing = client.Feed.TakeOutcome(batch, message.Item.Index);
        if (routing == Routing.Unroutable && !message.Channel.IsClosed && !message.IsConfirmed)
        {
            message.Return(client.Outbox);
        }

        message.IsRejected = routing == Routing.Rejected;
        return true;
    }

    private bool IsSafe(OutgoingMessage routed) => fencing.IsSafe(routed.Fence);

    private static void Confirm(OutgoingMessage last, bool isMultiple)
    {
        if (last is { Number: > 0, Channel.IsClosed: false })
        {
            last.Channel.Send(
                Outbox.Begin(last.IsRejected ? Method.BasicNack : Method.BasicAck).U64(last.Number).Flag(isMultiple));
        }
    }

    private void Count(int messages)
    {
        Volatile.Write(ref _unsettled, _unsettled + messages);
        client.Feed.InFlight += messages;
        while (_pending.Count > _unsettled)
        {
            client.Host.Pending.End(_pending.Dequeue());
        }
    }

    private void CountCertified(long bytes)
    {
        Volatile.Write(ref _certifiedBytes, _certifiedBytes + bytes);
        writer.CountBytes(bytes);
    }
}
