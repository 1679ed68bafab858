using System.Collections.Concurrent;

namespace Bft.Client;

/// <summary>Limits how many of the whole process's clients do one thing at a time, for each witness or cluster.</summary>
internal sealed class ProcessPermits<TKey>(int atOnceMax)
    where TKey : notnull
{
    private readonly ConcurrentDictionary<TKey, SemaphoreSlim> _free = new(); // bound: the cluster files that the process has read

    public async Task<Permit> TakeAsync(TKey key, CancellationToken cancellationToken)
    {
        SemaphoreSlim free = FreeFor(key);
        await free.WaitAsync(cancellationToken).ConfigureAwait(false);
        return new Permit(free);
    }

    public Permit? TryTake(TKey key) => FreeFor(key) is var free && free.Wait(0) ? new Permit(free) : null;

    private SemaphoreSlim FreeFor(TKey key) => _free.GetOrAdd(key, static (_, count) => new SemaphoreSlim(count), atOnceMax);
}

internal readonly struct Permit(SemaphoreSlim free) : IDisposable
{
    public void Dispose() => free.Release();
}
