using Bft.Storage;

namespace Bft.Node;

/// <summary>Runs the reads that wait for the object store on a few threads of their own, and never on the thread pool.</summary>
/// <param name="progress">Changes while the store sends data.</param>
/// <param name="queueTimeout">How long a read waits for a thread while the store sends nothing.</param>
/// <param name="time">The clock.</param>
#pragma warning disable CA1001 // A semaphore holds nothing unless its wait handle is used.
internal sealed class WaitingReads(Func<long> progress, TimeSpan queueTimeout, TimeProvider time)
#pragma warning restore CA1001
{
    public const int ThreadsMax = 8;

    private readonly SemaphoreSlim _threads = new(ThreadsMax); // bound: one waiter for each open call

    /// <exception cref="ObjectStoreException">All threads wait for a store that sends nothing.</exception>
    public async Task RunAsync(Action read)
    {
        // The read keeps its place in the queue from one timeout to the next.
        using CancellationTokenSource leave = new();
        Task permit = _threads.WaitAsync(leave.Token);
        for (long before = -1, now; !permit.IsCompleted && (now = progress()) != before; before = now)
        {
            await permit.WaitAsync(queueTimeout, time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await leave.CancelAsync();
        await permit.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (permit.IsCanceled)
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
