using System.Runtime.CompilerServices;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Cursor = Bft.Protocol.Receiving.Cursor;
using CursorPosition = Bft.Protocol.Receiving.CursorPosition;

namespace Bft.Client;

/// <inheritdoc cref="ISubscription"/>
public sealed class Subscription : ISubscription
{
    /// <summary>In a long backlog, the cursor moves over batches without a match in steps of this many.</summary>
    private const int UnmatchedPerCommit = 256;

    private readonly ClusterLimits _limits;
    private readonly UnmatchedBatches? _unmatched;
    private readonly IDeliverySource _loop;
    private readonly CursorFile? _cursor;
    private readonly CursorReader _reader;
    private readonly Action<Subscription> _onDisposed;
    private readonly CancellationTokenSource _ending;
    private readonly Task _running;
    private readonly Lazy<Task> _end;
    private readonly Lock _gate = new();
    private bool _isClosed; // guarded: what is taken after the cursor's end would not be in it
    private int _loops; // guarded: a running loop may still take the rest of its batch
    private DeliveredBatch? _current;
    private DecodedMessage[]? _messages; // of the current batch; pooled, because each delivery takes a copy of its entry
    private TopicEvent? _news; // a purge or gaps that a follower has yet to get
    private int _taken;

    internal Subscription(
        Topic topic, ClusterLimits limits, IDeliverySource loop, CursorFile? cursor, Cursor start,
        CancellationTokenSource ending, Task running, Action<Subscription> onDisposed)
    {
        Topic = topic;
        Start = start;
        _limits = limits;
        _loop = loop;
        _cursor = cursor;
        _unmatched = cursor is null || loop.Filter is null ? null : new UnmatchedBatches();
        _reader = new CursorReader(cursor?.Store, start);
        _ending = ending;
        _running = running;
        _onDisposed = onDisposed;
        _end = new Lazy<Task>(EndAsync);
    }

    /// <inheritdoc/>
    public Topic Topic { get; }

    /// <inheritdoc/>
    public long WaitingBytes => _loop.WaitingBytes;

    /// <summary>Whether this subscription created its named cursor, because no position was saved under that name.</summary>
    public bool IsNewCursor => _cursor is { Store.IsNew: true };

    internal bool HasBatchWaiting => _loop.Deliveries.TryPeek(out DeliveryInOrder next) && next.Purge is null;

    /// <summary>Whether a loop has ended because the subscription was disposed.</summary>
    internal bool IsCutShort => _ending.IsCancellationRequested || !_loop.HasReachedEnd;

    /// <summary>Knows the names of publishers and admins. The directory's own subscription has none.</summary>
    internal DirectoryFollower? Directory { get; init; }

    internal Action<TopicPurged, bool>? OnPurged { get; init; }

    /// <summary>Where the subscription began. Do not change it.</summary>
    public Cursor Start { get; }

    /// <summary>Where its loop ends, or null if it follows the topic for ever. Do not change it.</summary>
    public Cursor? End { get; internal init; }

    /// <summary>
    /// With <see cref="SubscriptionOptions.UntilEnd"/> or <see cref="SubscriptionOptions.Tail"/>, what single witnesses
    /// claimed beyond the topic's end and did not deliver. The end may be short unless this list is empty.
    /// </summary>
    public IReadOnlyList<UnconfirmedTip> UnconfirmedTips { get; internal init; } = [];

    /// <summary>For the readers of an order, which take the batches without a loop.</summary>
    internal IDeliverySource Source => _loop;

    internal TopicEnd? FoundEnd => _loop is SubscriberLoop { Driver: { FoundEnd: { } end } driver }
        ? end with { PurgedUpTo = driver.Purges.Counter, IsAfterRestore = driver.IsAfterRestore }
        : null;

    /// <summary>Reads message by message. A new loop continues where the last one stopped.</summary>
    /// <exception cref="SubscriptionException">The subscription cannot continue.</exception>
    public async IAsyncEnumerator<Delivery> GetAsyncEnumerator(CancellationToken cancellationToken = default)
    {
        if (!TryBeginLoop())
        {
            yield break;
        }

        try
        {
            while (_current is not null || await MoveNextAsync(cancellationToken).ConfigureAwait(false))
            {
                while (_taken < _current!.Count)
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    _messages ??= _current.RentMessages();
                    Delivery next = new(_current, _taken, _messages[_taken]);
                    _taken = _current.NextSelected(_taken + 1);
                    yield return next;
                }

                GiveBack();
            }
        }
        finally
        {
            EndLoop();
        }
    }

    /// <inheritdoc/>
    public async IAsyncEnumerable<DeliveredBatch> ReadBatchesAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        if (!TryBeginLoop())
        {
            yield break;
        }

        try
        {
            while (_current is not null || await MoveNextAsync(cancellationToken).ConfigureAwait(false))
            {
                if (_taken < _current!.Count)
                {
                    _current.FirstPosition = _taken;
                    _taken = _current.Count;
                    yield return _current;
                }

                GiveBack();
            }
        }
        finally
        {
            EndLoop();
        }
    }

    /// <inheritdoc/>
    public Task CommitAsync(Delivery delivery, CancellationToken cancellationToken = default) =>
        _cursor is null ? Task.CompletedTask
            : CommitAsync(delivery.Batch.CursorSlot.Stream, delivery.Batch.PositionAfter(delivery.Position), cancellationToken);

    /// <inheritdoc/>
    public Task CommitAsync(DeliveredBatch batch, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(batch);
        return _cursor is null ? Task.CompletedTask : CommitAsync(batch.CursorSlot.Stream, batch.PositionAfter(batch.Count - 1), cancellationToken);
    }

    /// <inheritdoc cref="ISubscription.CommitAsync(Delivery, CancellationToken)"/>
    public Task CommitUpToAsync(CommitPoint point, CancellationToken cancellationToken = default) =>
        _cursor is null ? Task.CompletedTask : CommitAsync(point.Stream, point.Position, cancellationToken);

    /// <summary>Ends the subscription. A running loop ends after its current batch.</summary>
    /// <remarks>
    /// Messages that were delivered and not committed come again next time, and their batch is marked as a redelivery.
    /// If the loop has ended and all that it delivered is committed, this run causes no mark.
    /// </remarks>
    public ValueTask DisposeAsync() => new(_end.Value);

    /// <summary>Reads batch by batch, with the purges and gaps between them.</summary>
    internal async IAsyncEnumerable<TopicEvent> ReadEventsAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        if (!TryBeginLoop())
        {
            yield break;
        }

        try
        {
            while (await MoveNextAsync(cancellationToken).ConfigureAwait(false))
            {
                if (_news is { } news)
                {
                    _news = null;
                    yield return news;
                }
                else if (_taken < _current!.Count)
                {
                    _taken = _current.Count;
                    yield return new TopicEvent { Batch = _current };
                }

                GiveBack();
            }
        }
        finally
        {
            EndLoop();
        }
    }

    private async Task CommitAsync(StreamId stream, CursorPosition position, CancellationToken cancellationToken)
    {
        await _cursor!.CommitAsync(stream, position, cancellationToken).ConfigureAwait(false);
        _unmatched?.OnCommitted(stream, position);
    }

    private Task CommitUnmatchedAsync() => _unmatched?.Take() is { Count: > 0 } due ? _cursor!.TryCommitAsync(due) : Task.CompletedTask;

    private async Task EndAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);

        // Bodies that wait are left to the garbage collector: whoever reads on another thread may hold the first of them.
        Dictionary<StreamId, Sequence> delivered;
        (StreamId, CursorPosition)? unfinished = null;
        lock (_gate)
        {
            _isClosed = true;
            delivered = new(_reader.Delivered);
            if (_loops == 0 && _current is { } batch && _taken < batch.Count)
            {
                unfinished = (batch.CursorSlot.Stream, new CursorPosition(batch.CursorSlot.Sequence, MessagesTaken: _taken));
            }
        }

        if (_cursor is not null)
        {
            await CommitUnmatchedAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await _cursor.CloseAsync(delivered, unfinished).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _cursor.Dispose();
        }

        _ending.Dispose();
        _onDisposed(this);
    }

    /// <summary>Returns false after the end, when the cursor may already say that the rest of the batch was not seen.</summary>
    private bool TryBeginLoop()
    {
        lock (_gate)
        {
            _loops += _isClosed ? 0 : 1;
            return !_isClosed;
        }
    }

    private void EndLoop()
    {
        lock (_gate)
        {
            _loops--;
        }
    }

    /// <summary>Makes the next batch the current one, or finds news for a follower. Returns false at the end.</summary>
    private async ValueTask<bool> MoveNextAsync(CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (_unmatched is not null && (_unmatched.Count >= UnmatchedPerCommit || !_loop.Deliveries.TryPeek(out _)))
        {
            await CommitUnmatchedAsync().ConfigureAwait(false);
        }

        while (await _loop.Deliveries.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
        {
            if (_ending.IsCancellationRequested)
            {
                return false;
            }

            if (_loop.Deliveries.TryPeek(out DeliveryInOrder next))
            {
                if (next.Purge is { } purge)
                {
                    TopicPurged told = await ForgetAsync(purge, cancellationToken).ConfigureAwait(false);
                    if (!_loop.IsFollowed)
                    {
                        continue;
                    }

                    _news = new TopicEvent { Purge = told };
                    return true;
                }

                if (next.Gap is not null)
                {
                    _news = new TopicEvent { Gaps = TakeGaps() };
                    return true;
                }

                if (Directory?.WhenNamed(next.Covered.Batch.Statement.Statement.Header.Publisher) is { IsCompleted: false } named)
                {
                    await named.WaitAsync(cancellationToken).ConfigureAwait(false);
                }

                (StreamId stream, Sequence sequence) = next.CursorSlot;
                if (!_reader.IsLeased(stream, sequence) && !await TryLeaseAsync(stream, sequence, cancellationToken).ConfigureAwait(false))
                {
                    return false;
                }

                lock (_gate)
                {
                    if (_isClosed)
                    {
                        return false;
                    }

                    _loop.Deliveries.TryRead(out _);
                    _current = new DeliveredBatch(next.Covered, _reader.Take(stream, sequence), next.IsPossibleRepeat, _limits, _loop.Filter)
                    {
                        Placement = next.Placement,
                    };
                    next.Covered.Batch.BodyOwner?.Dispose();
                    _taken = _current.FirstPosition;
                    if (_taken < _current.Count)
                    {
                        _unmatched?.OnDelivered(stream, sequence);
                        ClientTelemetry.OnReceived(_current);
                    }
                    else
                    {
                        _unmatched?.OnPassed(stream, _current.PositionAfter(_current.Count - 1));
                    }

                    return true;
                }
            }
        }

        return false;
    }

    /// <summary>Retention often cuts many streams at once, and a reader may have to ask the witnesses about each event.</summary>
    private List<SlotsSkipped> TakeGaps()
    {
        List<SlotsSkipped> gaps = [];
        while (_loop.Deliveries.TryPeek(out DeliveryInOrder next) && next.Gap is { } gap && _loop.Deliveries.TryRead(out _))
        {
            gaps.Add(gap.Take());
        }

        return gaps;
    }

    private async Task<TopicPurged> ForgetAsync(Purge purge, CancellationToken cancellationToken)
    {
        string? admin = purge.IsNews && Directory is { } directory
            ? await directory.FindPurgerAsync(Topic, purge.Counter).WaitAsync(cancellationToken).ConfigureAwait(false)
            : null;
        lock (_gate)
        {
            _loop.Deliveries.TryRead(out _);
            _reader.Forget(purge);
        }

        await (_cursor?.ForgetAsync(purge) ?? Task.CompletedTask).ConfigureAwait(false);
        TopicPurged told = new(Topic, purge.Counter, purge.Streams) { Admin = admin };
        OnPurged?.Invoke(told, purge.IsNews);
        return told;
    }

    private Task<bool> TryLeaseAsync(StreamId stream, Sequence sequence, CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            if (_isClosed)
            {
                return Task.FromResult(false);
            }

            _reader.OnLeasing(stream, sequence);
        }

        return _cursor!.TryLeaseAsync(stream, sequence, cancellationToken);
    }

    private void GiveBack()
    {
        if (_current is { } batch)
        {
            _current = null;
            _loop.OnTaken(batch.Cost);
            if (_messages is { } messages)
            {
                _messages = null;
                batch.ReturnMessages(messages);
            }
        }
    }
}
