using System.Runtime.CompilerServices;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Cursor = Bft.Protocol.Receiving.Cursor;
using CursorPosition = Bft.Protocol.Receiving.CursorPosition;

namespace Bft.Client;

/// <inheritdoc cref="ISubscription"/>
public sealed class Subscription : ISubscription
{
    private readonly TopicReader _reader;
    private readonly SubscriptionOptions _options;
    private readonly Action<ClientNotice> _notify;
    private readonly Lock _lock = new();
    private bool _isClosed; // guarded
    private int _loops; // guarded: a running loop may still take the rest of its batch
    private DeliveredBatch? _current;
    private DecodedMessage[]? _messages; // of the current batch; pooled, because each delivery takes a copy of its entry
    private int _taken;

    internal Subscription(TopicReader reader, SubscriptionOptions options, Action<ClientNotice> notify)
    {
        _reader = reader;
        _options = options;
        _notify = notify;
        reader.OnClosing = Close;
    }

    /// <inheritdoc/>
    public Topic Topic => _reader.Topic;

    /// <inheritdoc/>
    public long WaitingBytes => _reader.Source.WaitingBytes;

    /// <summary>Whether this subscription created its named cursor, because no position was saved under that name.</summary>
    public bool IsNewCursor => _reader.IsNewCursor;

    /// <summary>Where the subscription began. Do not change it.</summary>
    public Cursor Start => _reader.Start;

    /// <summary>Where its loop ends, or null if it follows the topic for ever. Do not change it.</summary>
    public Cursor? End => _reader.Source.End;

    /// <summary>
    /// With <see cref="SubscriptionOptions.UntilEnd"/> or <see cref="SubscriptionOptions.Tail"/>, what single witnesses
    /// claimed beyond the topic's end and did not deliver. The end may be short unless this list is empty.
    /// </summary>
    public IReadOnlyList<UnconfirmedTip> UnconfirmedTips => _reader.Source.UnconfirmedTips;

    internal bool DemandsOrder => _reader.DemandsOrder;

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

                EndBatch();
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

                EndBatch();
            }
        }
        finally
        {
            EndLoop();
        }
    }

    /// <inheritdoc/>
    public Task CommitAsync(Delivery delivery, CancellationToken cancellationToken = default) =>
        _reader.HasCursor ? _reader.CommitAsync(delivery.CommitPoint, cancellationToken) : Task.CompletedTask;

    /// <inheritdoc/>
    public Task CommitAsync(DeliveredBatch batch, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(batch);
        return CommitUpToAsync(batch.CommitPointAfter(batch.Count - 1), cancellationToken);
    }

    /// <inheritdoc cref="ISubscription.CommitAsync(Delivery, CancellationToken)"/>
    public Task CommitUpToAsync(CommitPoint point, CancellationToken cancellationToken = default) =>
        _reader.HasCursor ? _reader.CommitAsync(point, cancellationToken) : Task.CompletedTask;

    /// <summary>Ends the subscription. A running loop ends after its current batch.</summary>
    /// <remarks>
    /// Messages that were delivered and not committed come again next time, and their batch is marked as a redelivery.
    /// If the loop has ended and all that it delivered is committed, this run causes no mark.
    /// </remarks>
    public ValueTask DisposeAsync() => _reader.DisposeAsync();

    /// <summary>Makes the next batch the current one, and reports what comes before it. Returns false at the end.</summary>
    private async ValueTask<bool> MoveNextAsync(CancellationToken cancellationToken)
    {
        while (await _reader.NextAsync(cancellationToken).ConfigureAwait(false) is { } next)
        {
            if (next.Batch is { } batch)
            {
                _current = batch;
                _taken = batch.FirstPosition;
                return true;
            }

            next.Report(_notify, _options);
        }

        return false;
    }

    private void EndBatch()
    {
        if (_messages is { } messages)
        {
            _messages = null;
            _current!.ReturnMessages(messages);
        }

        _current = null;
    }

    /// <summary>Returns the first message of the current batch that no loop will see, if there is one.</summary>
    private (StreamId, CursorPosition)? Close()
    {
        lock (_lock)
        {
            _isClosed = true;
            return _loops == 0 && _current is { } batch && _taken < batch.Count
                ? (batch.CursorSlot.Stream, new CursorPosition(batch.CursorSlot.Sequence, MessagesTaken: _taken))
                : null;
        }
    }

    /// <summary>Returns false after the end, when the cursor may already say that the rest of the batch was not seen.</summary>
    private bool TryBeginLoop()
    {
        lock (_lock)
        {
            _loops += _isClosed ? 0 : 1;
            return !_isClosed;
        }
    }

    private void EndLoop()
    {
        lock (_lock)
        {
            _loops--;
        }
    }
}
