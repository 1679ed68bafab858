using Bft.Storage;

namespace Bft.Node;

/// <summary>Runs the reads that wait for the object store on a few threads of their own, and never on the thread pool.</summary>
#pragma warning disable CA1001 // A semaphore holds nothing unless its wait handle is used.
internal sealed class WaitingReads
#pragma warning restore CA1001
{
    private const int ThreadsMax = 8;

    private static readonly TimeSpan QueueTimeout = TimeSpan.FromSeconds(10);

    private readonly SemaphoreSlim _threads = new(ThreadsMax); // bound: one waiter for each open call

    /// <exception cref="ObjectStoreException">The store is too slow for the number of readers.</exception>
    public async Task RunAsync(Action read)
    {
        if (!await _threads.WaitAsync(QueueTimeout))
        {
            throw new ObjectStoreException("Too many readers are waiting for the object store.");
        }

        try
        {
            await Task.Factory.StartNew(
                read,
                CancellationToken.None,
                TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously,
                TaskScheduler.Default);
        }
        finally
        {
            _threads.Release();
        }
    }
}
