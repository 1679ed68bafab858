using System.Runtime.CompilerServices;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>The one reader of a topic. It yields batches, gaps and purges in one order, and keeps the durable cursor.</summary>
/// <remarks>
/// Its source waits out lost witnesses and changes of committee. When the topic gets an order or loses it, another source goes on.
/// It tells nobody of what it yields. <see cref="Subscription"/> and every other way to read a topic filter its events.
/// One loop at a time may read it, and any thread may commit or dispose.
/// </remarks>
internal sealed class TopicReader : IAsyncDisposable
{
    /// <summary>In a long backlog, the cursor moves over batches without a match in steps of this many.</summary>
    private const int UnmatchedPerCommit = 256;

    private readonly BftClient _client;
    private readonly CursorFile? _cursor;
    private readonly SourceOpener _opener;
    private readonly Cursor? _read; // what was yielded; null if the source never changes
    private readonly bool _isContiguous; // whether no batch is left out before an end
    private readonly CursorReader _positions;
    private readonly SubjectFilter? _filter;
    private readonly UnmatchedBatches? _unmatched;
    private readonly KnownEndWatch? _knownEnd;
    private readonly DirectoryFollower? _names;
    private readonly Lazy<Task> _end;
    private readonly Lock _lock = new();
    private volatile bool _isClosed; // what is taken after the cursor's end would not be in it
    private volatile IDeliverySource _source;
    private volatile CursorMark? _mark;
    private DeliveredBatch? _current;
    private bool _hasYieldedBatch;

    private TopicReader(BftClient client, Topic topic, SubscriptionOptions options, CursorFile? cursor, SourceOpener opener, IDeliverySource source)
    {
        Topic = topic;
        Start = source.Start;
        _source = source;
        _opener = opener;
        _read = opener.FollowsOrder ? source.Start.Copy() : null;
        _isContiguous = options.Until is null;
        _client = client;
        _cursor = cursor;
        _positions = new CursorReader(cursor?.Store, source.Start);
        _filter = options.ToFilter();
        _unmatched = cursor is null || _filter is null ? null : new UnmatchedBatches();
        _knownEnd = options.KnownEnd is { } end ? new KnownEndWatch(source.Start, end) : null;
        _names = topic == ClusterDirectory.Topic ? null : client.Committees.Directory;
        _end = new Lazy<Task>(EndAsync);
        _mark = NewMark();
    }

    public Topic Topic { get; }

    public Cursor Start { get; }

    /// <inheritdoc cref="SourceOpener.DemandsOrder"/>
    public bool DemandsOrder => _opener.DemandsOrder;

    public IDeliverySource Source => _source;

    public bool HasCursor => _cursor is not null;

    public bool IsNewCursor => _cursor is { Store.IsNew: true };

    public bool HasBatchWaiting => Source.Deliveries.TryPeek(out DeliveryInOrder next) && next.IsBatch;

    /// <summary>Is asked at the end, when no further batch is yielded. It returns the first message of the last one that nobody has seen.</summary>
    public Func<(StreamId Stream, CursorPosition Position)?>? OnClosing { get; set; }

    /// <summary>Returns a reader that knows its start. The client disposes it, unless the caller has.</summary>
    public static async Task<TopicReader> OpenAsync(BftClient client, Topic topic, SubscriptionOptions options, CancellationToken cancellationToken)
    {
        BftClient.ThrowIfIllegal(options.WhyIllegal(), nameof(options));
        await client.RequireReadableAsync(topic, cancellationToken, options.StartAt, options.Until, options.KnownEnd).ConfigureAwait(false);
        TopicReader reader = await client.UnlessDisposedAsync(OpenCursorAsync, cancellationToken).ConfigureAwait(false);
        return await client.KeepAsync(reader).ConfigureAwait(false);

        async Task<TopicReader> OpenCursorAsync(CancellationToken token)
        {
            CursorFile? cursor = options.CursorName is { } name
                ? await Task.Run(() => client.Cursors.Open(topic, name, options.ToFilter()), token).ConfigureAwait(false)
                : null;
            try
            {
                SourceOpener opener = new(client, topic, options, cursor);
                return new TopicReader(client, topic, options, cursor, opener, await opener.OpenAsync(token).ConfigureAwait(false));
            }
            catch
            {
                cursor?.Dispose();
                throw;
            }
        }
    }

    /// <summary>Yields the events up to the reader's end.</summary>
    /// <exception cref="ObjectDisposedException">The reader or its client was disposed, which must not look like the end.</exception>
    public async IAsyncEnumerable<TopicEvent> ReadAllAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        while (await NextAsync(cancellationToken).ConfigureAwait(false) is { } next)
        {
            yield return next;
        }

        ObjectDisposedException.ThrowIf(_isClosed || !Source.HasReachedEnd, _client);
    }

    /// <summary>Returns null at the end, and after disposal. The batch before counts as read from now on.</summary>
    /// <exception cref="SubscriptionException">The topic cannot be read any further.</exception>
    public async ValueTask<TopicEvent?> NextAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (_current is { } last)
            {
                _current = null;
                Source.OnTaken(last.Cost);
            }

            if (_knownEnd?.TakeReached() == true)
            {
                return new TopicEvent { IsKnownEndReached = true };
            }

            cancellationToken.ThrowIfCancellationRequested();
            if (_unmatched is not null && (_unmatched.Count >= UnmatchedPerCommit || !Source.Deliveries.TryPeek(out _)))
            {
                await CommitUnmatchedAsync().ConfigureAwait(false);
            }

            bool hasMore = await Source.Deliveries.WaitToReadAsync(cancellationToken).ConfigureAwait(false);
            if (_isClosed || !(hasMore || Source.IsOutdated))
            {
                return null;
            }

            if (!hasMore || await HasOrderChangedAsync(cancellationToken).ConfigureAwait(false))
            {
                await ChangeSourceAsync().ConfigureAwait(false);
                continue;
            }

            if (!Source.Deliveries.TryPeek(out DeliveryInOrder next))
            {
                continue;
            }

            if (next.Stall is { } stall)
            {
                Source.Deliveries.TryRead(out _);
                return new TopicEvent { Stall = stall };
            }

            if (next.Purge is { } purge)
            {
                return await TakePurgeAsync(purge, cancellationToken).ConfigureAwait(false);
            }

            if (next.Gap is not null)
            {
                return new TopicEvent { Gaps = TakeGaps() };
            }

            _current = await TakeBatchAsync(next, cancellationToken).ConfigureAwait(false);
            if (_current is null)
            {
                return null;
            }

            if (_current.FirstPosition < _current.Count)
            {
                ClientTelemetry.OnReceived(_current);
                return new TopicEvent { Batch = _current };
            }
        }
    }

    public async Task CommitAsync(CommitPoint point, CancellationToken cancellationToken)
    {
        await _cursor!.CommitAsync(point.Stream, point.Position, Mark, cancellationToken).ConfigureAwait(false);
        _unmatched?.OnCommitted(point.Stream, point.Position);

        OrderMark? Mark() => _mark?.OnCommitting(point.Stream, point.Position, point.OrderBatch);
    }

    public ValueTask DisposeAsync() => new(_end.Value);

    private CursorMark? NewMark() =>
        _cursor is not null && _isContiguous && _opener is { FollowsOrder: true, Order: { } order } ? new CursorMark(order) : null;

    /// <summary>An ordered source notices its end by itself, after all that it has queued.</summary>
    private async ValueTask<bool> HasOrderChangedAsync(CancellationToken cancellationToken)
    {
        if (!_opener.FollowsOrder || _opener.Order is not null)
        {
            return false;
        }

        // D9: the client's copy of the directory may be old, and the witnesses say so before they send a batch. Later
        // changes hold no reader up, or one busy admin could slow them all.
        if (!_hasYieldedBatch && _names is not null)
        {
            await _names.CatchUpAsync(isWanted: () => !_isClosed, cancellationToken).ConfigureAwait(false);
        }

        return _opener.HasOrderChanged;
    }

    private async Task ChangeSourceAsync()
    {
        await Source.DisposeAsync().ConfigureAwait(false);
        lock (_lock)
        {
            if (!_isClosed)
            {
                _source = _opener.Resume(_read!);

                // A batch that the last source has yielded may be uncommitted, and may have any position.
                _mark = _hasYieldedBatch ? null : NewMark();
            }
        }
    }

    /// <summary>Returns null if the reader was closed meanwhile.</summary>
    private async ValueTask<DeliveredBatch?> TakeBatchAsync(DeliveryInOrder next, CancellationToken cancellationToken)
    {
        if (_names?.WhenNamed(next.Covered.Batch.Statement.Statement.Header.Publisher) is { IsCompleted: false } named)
        {
            await named.WaitAsync(cancellationToken).ConfigureAwait(false);
        }

        BatchRef reference = next.Covered.Batch.Reference;
        (StreamId stream, Sequence sequence) = _opener.DemandsOrder ? next.Placement!.CursorSlot : reference.Slot;
        if (!_positions.IsLeased(stream, sequence) && !await TryLeaseAsync(stream, sequence, cancellationToken).ConfigureAwait(false))
        {
            return null;
        }

        lock (_lock)
        {
            if (_isClosed)
            {
                return null;
            }

            Source.Deliveries.TryRead(out _);
            int taken = Math.Max(_positions.Take(stream, sequence), _positions.TakenOf(reference.Stream, reference.Sequence));
            DeliveredBatch batch = new(next.Covered, taken, next.IsPossibleRepeat, _client.Cluster.Limits, _filter)
            {
                Placement = next.Placement,
                IsCommittedInOrder = _opener.DemandsOrder,
            };
            next.Covered.Batch.BodyOwner?.Dispose();
            OnYielded(reference, next.Placement);
            if (batch.FirstPosition < batch.Count)
            {
                _unmatched?.OnDelivered(stream, sequence);
            }
            else
            {
                _unmatched?.OnPassed(stream, batch.PositionAfter(batch.Count - 1));
            }

            return batch;
        }
    }

    private void OnYielded(BatchRef batch, Placement? placement)
    {
        _hasYieldedBatch = true;
        _knownEnd?.OnPassed(batch.Stream, batch.Sequence.Following);
        _read?.Advance(batch);
        if (placement is not null && _isContiguous)
        {
            _read?.Mark = new OrderMark(placement.Chain.Genesis.Id, placement.Position + 1);
            _mark?.OnDelivered(batch.Slot, placement.Position);
        }
    }

    /// <summary>Retention often deletes in many streams at once, and a reader may have to ask the witnesses about each event.</summary>
    private List<SlotsSkipped> TakeGaps()
    {
        List<SlotsSkipped> gaps = [];
        while (Source.Deliveries.TryPeek(out DeliveryInOrder next) && next.Gap is { } queued && Source.Deliveries.TryRead(out _))
        {
            SlotsSkipped gap = queued.Take();
            _knownEnd?.OnPassed(gap.Stream, gap.Floor);
            _read?.Set(gap.Stream, new CursorPosition(gap.Floor));
            gaps.Add(gap);
        }

        return gaps;
    }

    private async Task<TopicEvent> TakePurgeAsync(Purge purge, CancellationToken cancellationToken)
    {
        string? admin = purge.IsNews && _names is not null
            ? await _names.FindPurgerAsync(Topic, purge.Counter).WaitAsync(cancellationToken).ConfigureAwait(false)
            : null;
        lock (_lock)
        {
            Source.Deliveries.TryRead(out _);
            _positions.Forget(purge);
            foreach (StreamId stream in purge.Streams)
            {
                _read?.Forget(stream);
            }
        }

        await (_cursor?.ForgetAsync(purge) ?? Task.CompletedTask).ConfigureAwait(false);
        _knownEnd?.OnPurged(purge.Streams);
        return new TopicEvent { Purge = new TopicPurged(Topic, purge.Counter, purge.Streams) { Admin = admin }, IsNewPurge = purge.IsNews };
    }

    private Task<bool> TryLeaseAsync(StreamId stream, Sequence sequence, CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (_isClosed)
            {
                return Task.FromResult(false);
            }

            _positions.OnLeasing(stream, sequence);
        }

        return _cursor!.TryLeaseAsync(stream, sequence, cancellationToken);
    }

    private Task CommitUnmatchedAsync()
    {
        if (_unmatched?.Take() is not { Count: > 0 } due)
        {
            return Task.CompletedTask;
        }

        return _cursor!.TryCommitAsync(due, () =>
        {
            OrderMark? mark = null;
            foreach ((StreamId stream, CursorPosition position) in due)
            {
                mark = _mark?.OnCommitting(stream, position, null);
            }

            return mark;
        });
    }

    private async Task EndAsync()
    {
        Dictionary<StreamId, Sequence> delivered;
        lock (_lock)
        {
            _isClosed = true;
            delivered = new(_positions.Delivered);
        }

        await Source.DisposeAsync().ConfigureAwait(false);
        (StreamId, CursorPosition)? unfinished = OnClosing?.Invoke();
        if (_cursor is not null)
        {
            await CommitUnmatchedAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await _cursor.CloseAsync(delivered, unfinished).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _cursor.Dispose();
        }

        _client.Forget(this);
    }
}
