using System.Threading.Channels;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Runs a reader of a topic's order and queues what it delivers. It says why when the order is stalled.</summary>
/// <remarks>
/// A reader that demands the order has a position in it, and reports the positions that it skips (O7). Any other keeps its
/// positions in the streams (O13). That one outlives the order: its source ends, and <see cref="TopicReader"/> takes another.
/// </remarks>
internal sealed class OrderedSource : IDeliverySource
{
    private readonly Channel<DeliveryInOrder> _deliveries = Channel.CreateBounded<DeliveryInOrder>(4);
#pragma warning disable CA2213 // It has no timer, and a second disposal cancels it again.
    private readonly CancellationTokenSource _ending = new();
#pragma warning restore CA2213
    private readonly BftClient _client;
    private readonly ReadPlan _plan;
    private readonly CursorStore? _cursor;
    private readonly OrderHost _host;
    private readonly CutReader _cuts;
    private readonly OrderedReader _reader;
    private readonly PositionGuard _guard;
    private readonly StallWatch _stall;
    private Task _running = Task.CompletedTask;
    private long _waitingBytes;
    private ulong _reportedPurge;
    private bool _hasReportedLoss;

    private OrderedSource(BftClient client, OrderGenesis order, ReadPlan plan, CursorStore? cursor)
    {
        _client = client;
        _plan = plan;
        _cursor = cursor;
        _reportedPurge = cursor?.PurgedUpTo ?? 0;
        Start = plan.Options.CopyStart(plan.Topic, cursor);
        Cursor read = Start.Copy();
        read.Forget(new StreamId(order.Id));
        read.Mark = Start.Mark;
        _host = new OrderHost(client, order, plan.Options, _ending.Token);
        _cuts = new CutReader(_host, _host.Chain);
        _reader = new OrderedReader(_host, _cuts, 2 * plan.Options.QueueBytesMax) { EndsAtHead = plan.IsUntilEnd, Read = read };
        _guard = new PositionGuard(plan.Topic, plan.Options, cursor);
        _stall = new StallWatch(client, plan.Topic);
        End = plan.Options.Until;
        UnconfirmedTips = plan.FoundEnd?.Unconfirmed ?? [];
    }

    public ChannelReader<DeliveryInOrder> Deliveries => _deliveries.Reader;

    public Cursor Start { get; private set; }

    public Cursor? End { get; private set; }

    public IReadOnlyList<UnconfirmedTip> UnconfirmedTips { get; private set; }

    public bool HasReachedEnd { get; private set; }

    public bool IsOutdated { get; private set; }

    public long WaitingBytes => Volatile.Read(ref _waitingBytes);

    private StreamId OrderStream => new(_host.Chain.Genesis.Id);

    /// <summary>O13: begins to read from the plan's positions in the streams. It waits for nothing.</summary>
    public static OrderedSource Follow(BftClient client, OrderGenesis order, ReadPlan plan, CursorStore? cursor)
    {
        OrderedSource source = new(client, order, plan, cursor);
        source._running = Task.Run(() => source.RunAsync(source.ReadStreamsAsync, mayBeOutdated: true), CancellationToken.None);
        return source;
    }

    /// <summary>O7: begins to read from a position in the order. A new cursor has saved its start when this returns.</summary>
    public static async Task<IDeliverySource> OpenAsync(
        BftClient client, OrderGenesis order, ReadPlan plan, CursorFile? cursor, CancellationToken cancellationToken)
    {
        OrderedSource source = new(client, order, plan, cursor?.Store);
        try
        {
            using CancellationTokenRegistration whileOpening = cancellationToken.Register(source._ending.Cancel);
            await source.OpenAtPositionAsync(cursor).ConfigureAwait(false);
            source._running = Task.Run(() => source.RunAsync(source.ReadPositionsAsync, mayBeOutdated: false), CancellationToken.None);
            return source;
        }
        catch
        {
            await source._reader.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    public void OnTaken(long bytes) => Interlocked.Add(ref _waitingBytes, -bytes);

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
    }

    private async Task OpenAtPositionAsync(CursorFile? cursor)
    {
        OrderPosition? position = await FindPositionAsync().ConfigureAwait(false);
        await _reader.OpenAsync(position?.Batch).ConfigureAwait(false);
        position ??= new OrderPosition(_reader.Position);
        Start.Set(OrderStream, new CursorPosition(new Sequence((ulong)position.Value.Batch), MessagesTaken: position.Value.Index));
        if (cursor is { Store.IsOrdered: false })
        {
            await cursor.BeginAsync(Start, isOrdered: true).ConfigureAwait(false);
        }

        if (_plan.IsUntilEnd)
        {
            End = _reader.Head.Positions;
            UnconfirmedTips = _reader.Head.Unconfirmed;
        }
    }

    /// <summary>Returns null for the order's present end.</summary>
    private async Task<OrderPosition?> FindPositionAsync()
    {
        if (_cursor is not { IsNew: false })
        {
            return _plan.Options.From == StartFrom.Latest ? null : _plan.Options.StartAtPosition ?? default;
        }

        if (_cursor.IsOrdered)
        {
            return Start.Positions.TryGetValue(OrderStream, out CursorPosition at) || Start.Positions.Values.All(one => one == default)
                ? new OrderPosition((long)at.Next.Value, at.MessagesTaken)
                : throw new OrderException(
                    _plan.Topic, $"the cursor '{_plan.Options.CursorName}' belongs to an earlier order of it. Reset the cursor, or delete it.");
        }

        // The cursor was used without this demand so far. It keeps its positions in the streams, so nothing comes twice.
        (List<SlotsSkipped> gaps, long first) = await new CursorOrder(_host, _cuts, _reader).FindStartAsync().ConfigureAwait(false);
        foreach (SlotsSkipped gap in gaps)
        {
            Guard(gap);
        }

        return new OrderPosition(first);
    }

    private async Task RunAsync(Func<Task> read, bool mayBeOutdated)
    {
        Exception? failure = null;
        try
        {
            await read().ConfigureAwait(false);
            HasReachedEnd = true;
        }
        catch (Exception error) when (error is OperationCanceledException or ObjectDisposedException)
        {
            // The subscription or its client was disposed.
        }
        catch (Exception error)
        {
            // The end of an order also ends the right to read its records.
            if (mayBeOutdated && error is SubscriptionRefusedException)
            {
                await ((Task)_client.Directory.RefreshAsync(_ending.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            bool mayBeOver = error is OrderException { IsFork: false } or SubscriptionRefusedException;
            IsOutdated = mayBeOutdated && mayBeOver && _host.WhyOver() is not null;
            failure = IsOutdated ? null : error;
        }

        _stall.Dispose();
        _deliveries.Writer.TryComplete(failure);
        await _reader.DisposeAsync().ConfigureAwait(false);
    }

    private async Task ReadPositionsAsync()
    {
        while (await _reader.NextAsync().ConfigureAwait(false) is { } next)
        {
            if (next.Cause is not { } cause)
            {
                await QueueAsync(next).ConfigureAwait(false);
            }
            else if (_guard.IsOn && !(cause.IsOfOrder && await IsPurgedAsync((long)cause.Floor.Value).ConfigureAwait(false)))
            {
                Guard(cause);
            }
        }
    }

    private async Task ReadStreamsAsync()
    {
        ReadingEnd? until = _plan is { IsUntilEnd: false, Options.Until: { } end } ? new ReadingEnd(Start, end) : null;
        if (until is { IsReached: true })
        {
            return;
        }

        bool isChecked = _plan.FoundEnd is not null;
        await foreach (OrderedItem next in new CursorOrder(_host, _cuts, _reader).ReadAsync().ConfigureAwait(false))
        {
            if (!isChecked && _reader.IsOpen)
            {
                isChecked = true;
                _client.History.CheckPosition(Start, _reader.Head, _cursor, _plan.Options);
            }

            if (next.Item?.Gap is { } gap)
            {
                Guard(gap);
                until?.OnSkipped(gap);
            }
            else if (next.Item?.Purge is { } purge)
            {
                until?.OnPurged(purge);
            }

            if (next.Item?.Batch is { } batch && until?.Admit(batch.Batch.Statement.Statement) == false)
            {
                next.Item.Release();
            }
            else
            {
                await QueueAsync(next).ConfigureAwait(false);
            }

            if (until is { IsReached: true })
            {
                return;
            }
        }
    }

    /// <summary>X6: a purge is no gap. It takes the order's records too, and leaves no slot that was ordered before.</summary>
    private async Task<bool> IsPurgedAsync(long position)
    {
        Cut top = _cuts.Cuts.Top!.Cut;
        return top.SlotsBefore(position) <= 0 || (await _host.GetHeadAsync(_plan.Topic).ConfigureAwait(false)).PurgedUpTo > top.PurgedUpTo;
    }

    /// <exception cref="CursorGapException">A saved position must not pass the gap (R12).</exception>
    private void Guard(SlotsSkipped gap)
    {
        if (gap.IsWithheld)
        {
            _guard.OnWithheld(gap);
        }
        else
        {
            _guard.OnGap(gap, _client.Cluster.Committee.Restores.Count);
        }

        if (_guard.TakeNewStop() is { } stop)
        {
            throw stop;
        }
    }

    private async ValueTask QueueAsync(OrderedItem next)
    {
        OrderStalled? stall = null;
        if (next.HasWaited || next.Placement is not null)
        {
            stall = await _stall.CheckAsync(next.HasWaited && _reader.HasUnordered, next.HasWaited && _reader.LacksCut, _ending.Token)
                .ConfigureAwait(false);
        }

        DeliveryInOrder? delivery = next.Item switch
        {
            { Batch: not null } batch => DeliveryOf(batch, next.Placement),
            { Gap: { } gap } => new DeliveryInOrder { Gap = new QueuedGap(gap) },
            { Purge: { } purge } => DeliveryOf(purge),
            _ => stall is null ? null : new DeliveryInOrder { Stall = stall },
        };
        if (delivery is not null)
        {
            await _deliveries.Writer.WriteAsync(delivery.Value, _ending.Token).ConfigureAwait(false);
        }
    }

    private DeliveryInOrder DeliveryOf(FeedItem batch, Placement? placement)
    {
        Interlocked.Add(ref _waitingBytes, batch.Bytes);
        _guard.OnDelivered(batch.Slot.Stream);
        _guard.OnDelivered(OrderStream);
        if (placement is null && !_hasReportedLoss)
        {
            _hasReportedLoss = true;
            _client.Notify(new PositionsLost(_plan.Topic));
        }

        // A cursor may have been used with and without the demand for the order. B6: a restore may have brought purged streams back.
        bool mayBeRepeat = _cursor is not null && (_cursor.MayBeRepeat(batch.Slot.Stream, batch.Slot.Sequence)
            || (placement is not null && _cursor.MayBeRepeat(OrderStream, placement.CursorSlot.Sequence))
            || SlotRun.IsPurged(batch.Stream!, _cursor.PurgedUpTo));
        return new DeliveryInOrder(batch.Batch!.Value, mayBeRepeat) { Placement = placement };
    }

    /// <summary>The reader's subscriptions know nothing of each other or of the cursor, so each would call a purge news.</summary>
    private DeliveryInOrder DeliveryOf(Purge purge)
    {
        bool isNews = purge.Counter > _reportedPurge && (purge.IsNews || _cursor is { IsNew: false });
        if (isNews)
        {
            _reportedPurge = purge.Counter;
        }

        return new DeliveryInOrder { Purge = purge with { IsNews = isNews } };
    }
}
