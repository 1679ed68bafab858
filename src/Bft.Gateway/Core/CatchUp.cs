using System.Threading.Channels;
using System.Threading.RateLimiting;
using Bft.Client;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>Reads from the witnesses what a reader has missed. It runs for one turn, so that slow readers cannot take the pool.</summary>
#pragma warning disable CA1001 // End disposes the token source.
internal sealed class CatchUp
#pragma warning restore CA1001
{
    private const int BufferBytes = 256 * 1024;
    private static readonly TimeSpan Turn = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(2);

    private readonly Channel<Queue<Entry>> _parts = Channel.CreateBounded<Queue<Entry>>(1);
    private readonly CancellationTokenSource _over;
    private Queue<Entry> _part = new();

    public CatchUp(Hub hub, Cursor from, Cursor until, Action wake)
    {
        Until = until;
        _over = CancellationTokenSource.CreateLinkedTokenSource(hub.Stopping);
        CancellationToken token = _over.Token;
        _ = Task.Run(() => RunAsync(hub, from, wake, token), CancellationToken.None);
    }

    public Cursor Until { get; }

    public bool IsOver => _part.Count == 0 && _parts.Reader.Completion.IsCompleted;

    /// <summary>Whether the witnesses gave all that they keep before <see cref="Until"/>.</summary>
    public bool IsComplete { get; private set; }

    public Entry? TryRead()
    {
        if (_part.Count == 0 && _parts.Reader.TryRead(out Queue<Entry>? next))
        {
            _part = next;
        }

        return _part.TryDequeue(out Entry? entry) ? entry : null;
    }

    public void End()
    {
        // The caller may hold a lock, under which the cancelled task must not go on.
        _ = _over.CancelAsync().ContinueWith(_ => _over.Dispose(), TaskScheduler.Default);
    }

    private async Task RunAsync(Hub hub, Cursor from, Action wake, CancellationToken cancellationToken)
    {
        try
        {
            using RateLimitLease permit = await hub.CatchUps.AcquireAsync(1, cancellationToken);
            await ReadAsync(hub, from, wake, cancellationToken);
            IsComplete = true;
        }
        catch (Exception error) when (error is OperationCanceledException or ObjectDisposedException)
        {
            // The turn is over, or the reader has gone.
        }
        catch (BftException error)
        {
            hub.Monitoring.Log.ReadFailed(from.Topic.Name, error.Message);
            await Task.Delay(RetryDelay, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        finally
        {
            _parts.Writer.Complete();
            wake();
        }
    }

    private async Task ReadAsync(Hub hub, Cursor from, Action wake, CancellationToken cancellationToken)
    {
        using CancellationTokenSource turn = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        SubscriptionOptions options = new() { StartAt = from, Until = Until, KnownEnd = Until, QueueBytesMax = 2 << 20 };
        await using Subscription subscription = await hub.Client.SubscribeAsync(from.Topic, options, cancellationToken);
        bool hasBegun = false;
        await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(cancellationToken))
        {
            for (int next = batch.FirstPosition; next < batch.Count;)
            {
                Queue<Entry> part = new();
                for (int bytes = 0; next < batch.Count && bytes < BufferBytes; next++)
                {
                    Entry entry = Entry.Of(batch[next], hub.Bus, hub.Names);
                    part.Enqueue(entry);
                    bytes += entry.Bytes;
                }

                await _parts.Writer.WriteAsync(part, turn.Token);
                wake();
                if (!hasBegun)
                {
                    hasBegun = true;
                    turn.CancelAfter(Turn);
                }
            }
        }
    }
}
