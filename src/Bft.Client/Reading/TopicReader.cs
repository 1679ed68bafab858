using System.Runtime.CompilerServices;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using CursorPosition = Bft.Protocol.Receiving.CursorPosition;

namespace Bft.Client;

/// <summary>The one reader of a topic. It yields batches, gaps and purges in one order, and keeps the durable cursor.</summary>
/// <remarks>
/// Its source waits out lost witnesses and changes of committee, and follows the topic's order if the options ask for that.
/// It tells nobody of what it yields. <see cref="Subscription"/> and every other way to read a topic filter its events.
/// One loop at a time may read it, and any thread may commit or dispose.
/// </remarks>
internal sealed class TopicReader : IAsyncDisposable
{
    /// <summary>In a long backlog, the cursor moves over batches without a match in steps of this many.</summary>
    private const int UnmatchedPerCommit = 256;

    private readonly BftClient _client;
    private readonly CursorFile? _cursor;
    private readonly CursorReader _positions;
    private readonly SubjectFilter? _filter;
    private readonly UnmatchedBatches? _unmatched;
    private readonly KnownEndWatch? _knownEnd;
    private readonly DirectoryFollower? _names;
    private readonly Lazy<Task> _end;
    private readonly Lock _lock = new();
    private volatile bool _isClosed; // what is taken after the cursor's end would not be in it
    private DeliveredBatch? _current;

    private TopicReader(BftClient client, Topic topic, SubscriptionOptions options, CursorFile? cursor, IDeliverySource source)
    {
        Topic = topic;
        Source = source;
        _client = client;
        _cursor = cursor;
        _positions = new CursorReader(cursor?.Store, source.Start);
        _filter = options.ToFilter();
        _unmatched = cursor is null || _filter is null ? null : new UnmatchedBatches();
        _knownEnd = options.KnownEnd is { } end ? new KnownEndWatch(source.Start, end) : null;
        _names = topic == ClusterDirectory.Topic ? null : client.Committees.Directory;
        _end = new Lazy<Task>(EndAsync);
    }

    public Topic Topic { get; }

    public IDeliverySource Source { get; }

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
                IDeliverySource source = await OpenSourceAsync(client, topic, options, cursor, token).ConfigureAwait(false);
                return new TopicReader(client, topic, options, cursor, source);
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

            if (!await Source.Deliveries.WaitToReadAsync(cancellationToken).ConfigureAwait(false) || _isClosed)
            {
                return null;
            }

            if (!Source.Deliveries.TryPeek(out DeliveryInOrder next))
            {
                continue;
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

    public async Task CommitAsync(StreamId stream, CursorPosition position, CancellationToken cancellationToken)
    {
        await _cursor!.CommitAsync(stream, position, cancellationToken).ConfigureAwait(false);
        _unmatched?.OnCommitted(stream, position);
    }

    public ValueTask DisposeAsync() => new(_end.Value);

    private static async Task<IDeliverySource> OpenSourceAsync(
        BftClient client, Topic topic, SubscriptionOptions options, CursorFile? cursor, CancellationToken cancellationToken)
    {
        CursorStore? saved = cursor is { Store.IsNew: false } ? cursor.Store : null;
        SavedCursors.RequireSameKind(saved, topic, options);
        if (cursor is { Store.IsNew: true })
        {
            await client.Cursors.AcceptEarlierGapsAsync(cursor.Store, topic, options, cancellationToken).ConfigureAwait(false);
        }

        if (options.Ordered)
        {
            return await OrderedSource.OpenAsync(client, topic, options, cursor, cancellationToken).ConfigureAwait(false);
        }

        ReadPlan plan = await client.History.ResolveAsync(topic, options, saved, cancellationToken).ConfigureAwait(false);
        return await WitnessSource.OpenAsync(client, plan, cursor, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns null if the reader was closed meanwhile.</summary>
    private async ValueTask<DeliveredBatch?> TakeBatchAsync(DeliveryInOrder next, CancellationToken cancellationToken)
    {
        if (_names?.WhenNamed(next.Covered.Batch.Statement.Statement.Header.Publisher) is { IsCompleted: false } named)
        {
            await named.WaitAsync(cancellationToken).ConfigureAwait(false);
        }

        (StreamId stream, Sequence sequence) = next.CursorSlot;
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
            DeliveredBatch batch = new(next.Covered, _positions.Take(stream, sequence), next.IsPossibleRepeat, _client.Cluster.Limits, _filter)
            {
                Placement = next.Placement,
            };
            next.Covered.Batch.BodyOwner?.Dispose();
            _knownEnd?.OnPassed(stream, sequence.Following);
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

    /// <summary>Retention often deletes in many streams at once, and a reader may have to ask the witnesses about each event.</summary>
    private List<SlotsSkipped> TakeGaps()
    {
        List<SlotsSkipped> gaps = [];
        while (Source.Deliveries.TryPeek(out DeliveryInOrder next) && next.Gap is { } queued && Source.Deliveries.TryRead(out _))
        {
            SlotsSkipped gap = queued.Take();
            _knownEnd?.OnPassed(gap.Stream, gap.Floor);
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

    private Task CommitUnmatchedAsync() => _unmatched?.Take() is { Count: > 0 } due ? _cursor!.TryCommitAsync(due) : Task.CompletedTask;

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
