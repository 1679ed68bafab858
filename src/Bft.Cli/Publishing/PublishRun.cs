using System.Buffers;
using System.Threading.Channels;
using Bft.Cli.Files;
using Bft.Client;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receipts;

namespace Bft.Cli.Publishing;

/// <summary>Messages on their way: hands them to the publisher, and follows their batches until they are certified.</summary>
internal sealed class PublishRun : IAsyncDisposable
{
    /// <summary>Batches sent and not yet seen certified; beyond it sending waits, so that kept bodies are bounded.</summary>
    private const int BatchesMax = 64;

    /// <summary>Receipts of batches that are certified together share one flush, up to about this many bytes.</summary>
    private const int ReceiptBytesMax = 4 * 1024 * 1024;

    private readonly Publisher _publisher;
    private readonly PublishRoute _route;
    private readonly IRecordOutput? _receipts;
    private readonly ArrayBufferWriter<byte> _encoded = new();
#pragma warning disable CA2213 // It has no timer, and its token is still read after the run is disposed.
    private readonly CancellationTokenSource _failed = new();
#pragma warning restore CA2213
    private readonly Action<CertifiedBatch, OrderPosition?> _onCertified;
    private readonly Channel<(long First, Task<CertifiedBatch> Certifying)> _batches = Channel.CreateBounded<(long, Task<CertifiedBatch>)>(new BoundedChannelOptions(BatchesMax) { SingleReader = true, SingleWriter = true });
    private readonly Task _following;
    private readonly Task _watching;
    private readonly TimeProvider _time;
    private readonly long _begun;
    private long _sent;
    private long _certified;

    /// <param name="publisher">Keeps receipts if <paramref name="receipts"/> is given.</param>
    /// <param name="route">Sends through that publisher.</param>
    /// <param name="receipts">Gets each batch's receipt before the batch counts as certified; null for none.</param>
    /// <param name="time">Measures how long the run takes.</param>
    /// <param name="onCertified">Told of each batch, in order.</param>
    public PublishRun(
        Publisher publisher, PublishRoute route, IRecordOutput? receipts, TimeProvider time,
        Action<CertifiedBatch, OrderPosition?> onCertified)
    {
        _publisher = publisher;
        _route = route;
        _receipts = receipts;
        _time = time;
        _begun = time.GetTimestamp();
        _onCertified = onCertified;
        _following = Task.Run(FollowAsync);
        _watching = WatchAsync();
    }

    /// <summary>Messages handed over.</summary>
    public long Sent => Volatile.Read(ref _sent);

    /// <summary>Payload bytes handed over.</summary>
    public long Bytes { get; private set; }

    /// <summary>Messages certified; the first ones sent, since batches are certified in order.</summary>
    public long Certified => Volatile.Read(ref _certified);

    public long Batches { get; private set; }

    /// <summary>The fewest witnesses that signed for one batch.</summary>
    public int WitnessesMin { get; private set; } = int.MaxValue;

    public ulong LastSequence { get; private set; }

    public bool IsWaiting => Certified < Sent;

    /// <summary>After the end: of how many of the first messages the journal takes care, in the next run. Null when all is certified, or it is not known.</summary>
    public long? Kept { get; private set; }

    /// <summary>Adds a timestamp to a receipt, if the user has asked for that.</summary>
    public Func<Receipt, Task<Receipt>> Stamp { get; init; } = Task.FromResult;

    /// <summary>If it is set, a batch counts as certified only when it has its position too.</summary>
    public OrderWatch? Order { get; init; }

    /// <summary>The position of the last message that counts as certified.</summary>
    public OrderPosition? LastPosition { get; private set; }

    /// <summary>Messages after <see cref="Certified"/> that were certified too, but have no position yet.</summary>
    public long WithoutPosition { get; private set; }

    /// <summary>Whether the user has turned the journal off.</summary>
    public bool IsWithoutJournal { get; init; }

    /// <summary>Messages after <see cref="Certified"/> that were certified too, but whose receipts could not be saved.</summary>
    public long WithoutReceipt { get; private set; }

    /// <summary>Cancelled when the run has failed, so that nobody goes on waiting for input.</summary>
    public CancellationToken Failed => _failed.Token;

    /// <summary>Why the run failed. It is set before <see cref="Failed"/> is cancelled.</summary>
    public Exception? Failure { get; private set; }

    public TimeSpan Elapsed => _time.GetElapsedTime(_begun);

    /// <summary>Hands a message over; its bytes are free again when this completes.</summary>
    /// <exception cref="ArgumentException">No batch of this cluster can hold it.</exception>
    /// <exception cref="ChannelClosedException">A batch before failed; the inner exception says why.</exception>
    public ValueTask SendAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken)
    {
        // A million lines must not cost a state machine each.
        ValueTask<PublishTicket> sending = _route.SendAsync(payload, cancellationToken);
        if (!sending.IsCompletedSuccessfully)
        {
            return new ValueTask(AcceptAsync(sending, payload.Length, cancellationToken));
        }

        PublishTicket ticket = sending.Result;
        return Accept(ticket, payload.Length) || _batches.Writer.TryWrite(BatchOf(ticket)) ? ValueTask.CompletedTask : _batches.Writer.WriteAsync(BatchOf(ticket), cancellationToken);
    }

    /// <summary>Waits until all that was sent is certified and its receipts are written.</summary>
    public async Task CompleteAsync(CancellationToken cancellationToken)
    {
        _batches.Writer.TryComplete();
        await _following.WaitAsync(cancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        _batches.Writer.TryComplete();
        await _publisher.DisposeAsync();
        if (Order is not null)
        {
            await Order.DisposeAsync();
        }

        await _following.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _watching;
    }

    private async Task AcceptAsync(ValueTask<PublishTicket> sending, int length, CancellationToken cancellationToken)
    {
        PublishTicket ticket = await sending;
        if (!Accept(ticket, length))
        {
            await _batches.Writer.WriteAsync(BatchOf(ticket), cancellationToken);
        }
    }

    /// <summary>Counts it; false when it is the first message of a batch that is yet to be followed.</summary>
    private bool Accept(in PublishTicket ticket, int length)
    {
        Volatile.Write(ref _sent, _sent + 1);
        Bytes += length;
        return ticket.Position != 0;
    }

    private (long First, Task<CertifiedBatch> Certifying) BatchOf(in PublishTicket ticket) => (_sent - 1, ticket.Certified);

    private async Task FollowAsync()
    {
        long first = 0;
        try
        {
            await foreach ((long begin, Task<CertifiedBatch> certifying) in _batches.Reader.ReadAllAsync())
            {
                first = begin;
                List<(CertifiedBatch Batch, OrderedBatch? Placed)> group = [await PlaceAsync(await certifying)];
                await SaveReceiptsAsync(group);
                foreach ((CertifiedBatch batch, OrderedBatch? placed) in group)
                {
                    Batches++;
                    WitnessesMin = Math.Min(WitnessesMin, batch.Certificate.WitnessCount);
                    LastSequence = batch.Sequence.Value;
                    LastPosition = placed?.PositionOf(batch.MessageCount - 1);
                    Volatile.Write(ref _certified, _certified + batch.MessageCount);
                }

                group.ForEach(one => _onCertified(one.Batch, one.Placed?.PositionOf(0)));
            }
        }
        catch (Exception error)
        {
            // Whoever sends on is told why.
            _batches.Writer.TryComplete(error);
            await FailAsync(error);
            Kept = await KeptAsync(first, error);
            throw;
        }
    }

    /// <summary>A publisher can fail with no message in flight, for example over a batch that an earlier run left.</summary>
    private async Task WatchAsync()
    {
        await _publisher.Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_publisher.Completion.Exception?.InnerException is { } error)
        {
            await FailAsync(error);
        }
    }

    private Task FailAsync(Exception error)
    {
        Failure ??= error;
        return _failed.CancelAsync();
    }

    private async Task<(CertifiedBatch Batch, OrderedBatch? Placed)> PlaceAsync(CertifiedBatch batch)
    {
        WithoutPosition = batch.MessageCount;
        OrderedBatch? placed = Order is null ? null : await Order.WaitAsync(batch);
        WithoutPosition = 0;
        return (batch, placed);
    }

    /// <summary>Writes the receipt of the group's first batch, and adds the following batches that are already certified.</summary>
    private async Task SaveReceiptsAsync(List<(CertifiedBatch Batch, OrderedBatch? Placed)> group)
    {
        if (_receipts is null)
        {
            return;
        }

        _encoded.ResetWrittenCount();
        _encoded.Write((await Stamp(group[0].Placed?.ToReceipt() ?? group[0].Batch.ToReceipt())).Encode());
        while (Order is null && _encoded.WrittenCount < ReceiptBytesMax && group.Count <= BatchesMax
            && _batches.Reader.TryPeek(out (long First, Task<CertifiedBatch> Certifying) next)
            && next.Certifying.IsCompletedSuccessfully)
        {
            _batches.Reader.TryRead(out _);
            group.Add((next.Certifying.Result, null));
            _encoded.Write((await Stamp(group[^1].Batch.ToReceipt())).Encode());
        }

        WithoutReceipt = group.Sum(one => (long)one.Batch.MessageCount);
        _receipts.Write(_encoded.WrittenSpan);
        WithoutReceipt = 0;
    }

    /// <summary>What is in the journal was signed first.</summary>
    /// <param name="first">The number of the first message of a batch that failed.</param>
    /// <param name="error">Why it did.</param>
    private async Task<long?> KeptAsync(long first, Exception? error)
    {
        while (error is PublisherClosedException { IsKept: true })
        {
            if (!_batches.Reader.TryRead(out (long First, Task<CertifiedBatch> Certifying) next))
            {
                return Sent;
            }

            await ((Task)next.Certifying).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            (first, error) = (next.First, next.Certifying.Exception?.InnerException);
        }

        return error is PublisherClosedException ? first : null;
    }
}
