using System.Threading.RateLimiting;

namespace Bft.Gateway;

/// <summary>Shares a part of the key's calls at the witnesses. Callers get slots in order, and give them up on demand. Thread-safe.</summary>
internal sealed class CallSlots(int count, TimeProvider time) : IDisposable
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(20);

    private readonly ConcurrencyLimiter _limiter =
        new(new() { PermitLimit = count, QueueLimit = int.MaxValue }); // bound: the readers
    private readonly Signal _wanted = new();
    private int _shortage = -count; // those who hold or want a slot and are not leaving, less the slots

    public bool IsShort => Volatile.Read(ref _shortage) > 0;

    /// <summary>Runs work in a slot. Its token is cancelled when another caller waits and <paramref name="mayLeave"/> agrees.</summary>
    /// <returns>Whether the work came to its end.</returns>
    public async Task<bool> RunAsync(Func<CancellationToken, Task> work, Func<bool> mayLeave, CancellationToken cancellationToken)
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task<bool> leaving = Task.FromResult(false);
        if (Interlocked.Increment(ref _shortage) > 0)
        {
            _wanted.Set();
        }

        try
        {
            using RateLimitLease slot = await _limiter.AcquireAsync(1, cancellationToken);
            leaving = LeaveAsync(mayLeave, over);
            await work(over.Token);
            return true;
        }
        catch (OperationCanceledException) when (over.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            return false;
        }
        finally
        {
            await over.CancelAsync();
            Interlocked.Add(ref _shortage, await leaving ? 0 : -1);
        }
    }

    public void Dispose() => _limiter.Dispose();

    private async Task<bool> LeaveAsync(Func<bool> mayLeave, CancellationTokenSource over)
    {
        while (!over.IsCancellationRequested)
        {
            Task wanted = _wanted.Next;
            int shortage = Volatile.Read(ref _shortage);
            if (shortage > 0 && mayLeave() && Interlocked.CompareExchange(ref _shortage, shortage - 1, shortage) == shortage)
            {
                await over.CancelAsync();
                return true;
            }

            await (shortage > 0 ? Task.Delay(CheckInterval, time, over.Token) : wanted.WaitAsync(over.Token))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return false;
    }
}
