using System.Runtime.CompilerServices;
using Bft.Protocol;
using Bft.Protocol.Model;
using Cursor = Bft.Protocol.Receiving.Cursor;

namespace Bft.Client;

/// <inheritdoc cref="ISubscription"/>
public sealed class Subscription : ISubscription
{
    private readonly ClusterLimits _limits;
    private readonly SubscriberLoop _loop;
    private readonly CursorFile? _cursor;
    private readonly CursorReader _reader;
    private readonly Action<Subscription> _onDisposed;
    private readonly CancellationTokenSource _ending;
    private readonly Task _running;
    private readonly Lazy<Task> _end;
    private readonly Lock _gate = new();
    private bool _isClosed; // guarded: what is taken after the cursor's end would not be in it
    private DeliveredBatch? _current;
    private int _taken;

    internal Subscription(
        Topic topic, ClusterLimits limits, SubscriberLoop loop, CursorFile? cursor, Cursor start, CancellationTokenSource ending, Task running, Action<Subscription> onDisposed)
    {
        Topic = topic;
        _limits = limits;
        _loop = loop;
        _cursor = cursor;
        _reader = new CursorReader(cursor?.Store, start);
        _ending = ending;
        _running = running;
        _onDisposed = onDisposed;
        _end = new Lazy<Task>(EndAsync);
    }

    /// <inheritdoc/>
    public Topic Topic { get; }

    /// <inheritdoc/>
    public long WaitingBytes => _loop.Driver.Credit.Bytes;

    /// <summary>Reads message by message. A new loop continues where the last one stopped.</summary>
    /// <exception cref="SubscriptionException">The subscription cannot continue.</exception>
    public async IAsyncEnumerator<Delivery> GetAsyncEnumerator(CancellationToken cancellationToken = default)
    {
        while (_current is not null || await MoveNextAsync(cancellationToken).ConfigureAwait(false))
        {
            while (_taken < _current!.Count)
            {
                cancellationToken.ThrowIfCancellationRequested();
                yield return _current[_taken++];
            }

            GiveBack();
        }
    }

    /// <inheritdoc/>
    public async IAsyncEnumerable<DeliveredBatch> ReadBatchesAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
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

    /// <inheritdoc/>
    public Task CommitAsync(Delivery delivery, CancellationToken cancellationToken = default) =>
        _cursor?.CommitAsync(delivery.Stream, delivery.Batch.PositionAfter(delivery.Position), cancellationToken) ?? Task.CompletedTask;

    /// <inheritdoc/>
    public Task CommitAsync(DeliveredBatch batch, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(batch);
        return _cursor?.CommitAsync(batch.Header.Id, batch.PositionAfter(batch.Count - 1), cancellationToken) ?? Task.CompletedTask;
    }

    /// <summary>Ends the subscription. A running loop ends after its current batch, which stays valid.</summary>
    /// <remarks>Messages that were delivered and not committed come again next time, marked as redeliveries.</remarks>
    public ValueTask DisposeAsync() => new(_end.Value);

    private async Task EndAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);

        // Bodies that wait are left to the garbage collector: whoever reads on another thread may hold the first of them.
        Dictionary<StreamId, Sequence> delivered;
        lock (_gate)
        {
            _isClosed = true;
            delivered = new(_reader.Delivered);
        }

        if (_cursor is not null)
        {
            await _cursor.CloseAsync(delivered).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _cursor.Dispose();
        }

        _ending.Dispose();
        _onDisposed(this);
    }

    /// <summary>Makes the next batch the current one; false when the subscription was disposed.</summary>
    private async ValueTask<bool> MoveNextAsync(CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        while (await _loop.Deliveries.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
        {
            if (_ending.IsCancellationRequested)
            {
                return false;
            }

            if (_loop.Deliveries.TryPeek(out DeliveryInOrder next))
            {
                (StreamId stream, Sequence sequence) = (next.Covered.Batch.Reference.Stream, next.Covered.Batch.Sequence);
                if (!_reader.IsLeased(stream, sequence) && !await _cursor!.TryLeaseAsync(stream, sequence, cancellationToken).ConfigureAwait(false))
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
                    _current = new DeliveredBatch(next.Covered, _reader.Take(stream, sequence), next.IsPossibleRepeat, _limits);
                    _taken = _current.FirstPosition;
                    return true;
                }
            }
        }

        return false;
    }

    private void GiveBack()
    {
        if (_current is { } batch)
        {
            _current = null;
            _loop.Driver.OnTaken(batch.Cost);
            batch.GiveBack();
        }
    }
}
