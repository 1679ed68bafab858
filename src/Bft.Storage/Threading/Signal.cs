using System.Runtime.CompilerServices;

namespace Bft;

/// <summary>Wakes the tasks that wait for a change of some state. Thread-safe.</summary>
/// <remarks>A waiter never runs inside <see cref="Set"/>. It may wake without a change, so it must check the state.</remarks>
internal sealed class Signal
{
    private TaskCompletionSource? _waiters;
    private bool _isSet;

    /// <summary>
    /// Completes at the next <see cref="Set"/>, for any number of waiters. To miss no change, take it before you read
    /// the state, or under the state's lock.
    /// </summary>
    public Task Next
    {
        get
        {
            if (Volatile.Read(ref _waiters) is { } waiters)
            {
                return waiters.Task;
            }

            TaskCompletionSource made = new(TaskCreationOptions.RunContinuationsAsynchronously);
            return (Interlocked.CompareExchange(ref _waiters, made, null) ?? made).Task;
        }
    }

    public void Set()
    {
        Volatile.Write(ref _isSet, true);
        Interlocked.Exchange(ref _waiters, null)?.SetResult();
    }

    /// <summary>Waits until a condition holds. It is checked under the lock of its state, at first and after each change.</summary>
    public async Task WaitUntilAsync(Lock state, Func<bool> isMet, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task changed;
            lock (state)
            {
                if (isMet())
                {
                    return;
                }

                changed = Next;
            }

            await changed.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Waits unless the signal was set since the last wait. Only one loop may call this.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    public async ValueTask WaitAsync(CancellationToken cancellationToken)
    {
        // The second check notices a Set that came before Next was taken.
        if (!Volatile.Read(ref _isSet) && Next is var next && !Volatile.Read(ref _isSet))
        {
            // Task.WaitAsync would allocate another task for each wait.
            using (cancellationToken.UnsafeRegister(static signal => ((Signal)signal!).Set(), this))
            {
                await next.ConfigureAwait(false);
            }
        }

        Interlocked.Exchange(ref _isSet, false);
        cancellationToken.ThrowIfCancellationRequested();
    }
}
