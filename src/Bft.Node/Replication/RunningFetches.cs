using System.Collections.Concurrent;
using Grpc.Core;

namespace Bft.Node;

/// <summary>Runs the core's orders to fetch in the background, cancels those that it abandons, and reports each end to it.</summary>
internal abstract class RunningFetches<TOrder>(CoreMailbox core, CancellationToken stopping)
    where TOrder : notnull
{
    // Whoever takes a source out disposes it. Until then, the stopping token keeps it alive.
    private readonly ConcurrentDictionary<TOrder, CancellationTokenSource> _running = []; // bound: the core's orders at a time

    protected bool IsStopping => stopping.IsCancellationRequested;

    public void Start(TOrder order)
    {
        CancellationTokenSource over = _running[order] = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        CancellationToken token = over.Token;
        _ = Task.Run(() => RunAsync(order, over, token), CancellationToken.None);
    }

    public void Abandon(TOrder order)
    {
        if (_running.TryRemove(order, out CancellationTokenSource? over))
        {
            _ = over.CancelAsync().ContinueWith(_ => over.Dispose(), TaskScheduler.Default);
        }
    }

    protected abstract Task FetchAsync(TOrder order, CancellationToken cancellationToken);

    protected abstract void OnFailed(TOrder order, Exception error, bool wasCancelled);

    protected abstract CoreInput EndOf(TOrder order);

    private async Task RunAsync(TOrder order, CancellationTokenSource over, CancellationToken token)
    {
        try
        {
            await FetchAsync(order, token);
        }
        catch (Exception error) when (error is RpcException or TimeoutException or OperationCanceledException)
        {
            OnFailed(order, error, token.IsCancellationRequested);
        }
        finally
        {
            if (_running.TryRemove(KeyValuePair.Create(order, over)))
            {
                over.Dispose();
            }

            core.Post(EndOf(order));
        }
    }
}
