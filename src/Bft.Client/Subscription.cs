using System.Runtime.CompilerServices;
using Bft.Protocol;
using Bft.Protocol.Model;
using Cursor = Bft.Protocol.Receiving.Cursor;

namespace Bft.Client;

/// <summary>Reads one topic: history and live as one ordered path (R7). Made by <see cref="BftClient.SubscribeAsync"/>; one reader at a time.</summary>
/// <remarks>It goes on by itself, with another witness, whatever happens to one of them; what ends it is an exception from the enumeration that says why.</remarks>
public sealed class Subscription : IAsyncEnumerable<Delivery>, IAsyncDisposable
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

    public Topic Topic { get; }

    /// <summary>Bodies received and not yet taken, the one in hand included, and 1 KiB for each batch that waits. Unit: bytes.</summary>
    public long WaitingBytes => _loop.Driver.Credit.Bytes;

    /// <summary>Message by message. Each is valid until the enumeration moves on; copy what is kept longer. An enumeration goes on where the last one was left.</summary>
    /// <exception cref="SubscriptionException">Why the subscription cannot go on.</exception>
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

    /// <summary>Batch by batch: the fast way. Each is valid until the enumeration moves on. Where messages were read one by one before, the first batch begins behind the last of them (<see cref="DeliveredBatch.FirstPosition"/>).</summary>
    /// <exception cref="SubscriptionException">Why the subscription cannot go on.</exception>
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

    /// <summary>R3: makes durable that this message, and all before it in its stream, are done. A commit below an earlier one changes nothing.</summary>
    /// <remarks>Without <see cref="SubscriptionOptions.CursorName"/> there is nothing to do.</remarks>
    /// <exception cref="Bft.Storage.DiskException">The cursor's disk refused; nothing more is committed.</exception>
    /// <exception cref="ObjectDisposedException">The subscription was disposed; it comes again, marked.</exception>
    public Task CommitAsync(Delivery delivery, CancellationToken cancellationToken = default) =>
        _cursor?.CommitAsync(delivery.Stream, delivery.Batch.PositionAfter(delivery.Position), cancellationToken) ?? Task.CompletedTask;

    /// <inheritdoc cref="CommitAsync(Delivery, CancellationToken)"/>
    public Task CommitAsync(DeliveredBatch batch, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(batch);
        return _cursor?.CommitAsync(batch.Header.Id, batch.PositionAfter(batch.Count - 1), cancellationToken) ?? Task.CompletedTask;
    }

    /// <summary>Ends the subscription, also while it is read: the enumeration ends behind the batch in hand, which stays valid. What was delivered and not committed comes again, marked.</summary>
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
