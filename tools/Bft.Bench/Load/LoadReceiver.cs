using Bft.Bench.Measuring;
using Bft.Bench.Running;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Bench.Load;

/// <summary>One receiver that checks every message: its bytes, its place, that none is missing and none comes twice.</summary>
internal sealed class LoadReceiver : IAsyncDisposable
{
    private readonly Subscription _subscription;
    private readonly Payloads _payloads;
    private readonly TaskCompletionSource _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Task _reading;
    private readonly Dictionary<StreamId, long> _next = []; // bound: the publishers of the run
    private long _delivered;
    private volatile LatencyProbe? _probe;

    public LoadReceiver(Subscription subscription, Payloads payloads)
    {
        _subscription = subscription;
        _payloads = payloads;
        _reading = Task.Run(ReadAsync);
    }

    /// <summary>Messages delivered and found right.</summary>
    public long Delivered => Volatile.Read(ref _delivered);

    /// <summary>Whether the last batch had a position in its topic's order.</summary>
    public bool IsOrdered { get; private set; }

    /// <summary>Is told of every batch.</summary>
    public LatencyProbe? Probe
    {
        get => _probe;
        set => _probe = value;
    }

    /// <summary>Never completes, but fails when the receiver does.</summary>
    public Task Failed => _failed.Task;

    /// <summary>Waits for so many messages in all, and fails when the receiver does.</summary>
    public async Task WhenDeliveredAsync(long messages, CancellationToken cancellationToken)
    {
        while (Delivered < messages)
        {
            await await Task.WhenAny(Task.Delay(TimeSpan.FromMilliseconds(5), Monotonic.Time, cancellationToken), Failed);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _subscription.DisposeAsync();
        await _reading;
        _ = _failed.Task.Exception;
    }

    private async Task ReadAsync()
    {
        try
        {
            await foreach (DeliveredBatch batch in _subscription.ReadBatchesAsync())
            {
                long now = Monotonic.Now;
                long first = _next.GetValueOrDefault(batch.Header.Id);
                Check(batch, first);
                _probe?.OnDelivered(first, batch.Count, now);
                _next[batch.Header.Id] = first + batch.Count;
                IsOrdered = batch.OrderPosition is not null;
                Volatile.Write(ref _delivered, _delivered + batch.Count);
            }
        }
        catch (Exception error)
        {
            _failed.TrySetException(error);
        }
    }

    private void Check(DeliveredBatch batch, long first)
    {
        for (int i = 0; i < batch.Count; i++)
        {
            ReadOnlySpan<byte> payload = batch[i].Message.Payload.Span;
            if (Payloads.NumberOf(payload) != first + i)
            {
                throw new LoadFailedException($"Expected message {first + i} but received message {Payloads.NumberOf(payload)}. The witnesses keep only {BenchCluster.RetainBytes >> 30} GiB, so the receiver may have fallen too far behind. Try fewer publishers.");
            }

            if (!_payloads.IsWhole(payload))
            {
                throw new LoadFailedException($"Message {first + i} differs from what was sent.");
            }
        }
    }
}
