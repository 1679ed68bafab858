namespace Bft.Gateway;

/// <summary>The one lock that guards all that is saved, and all that decides who gets a message.</summary>
/// <remarks>
/// Each type says whether it takes this lock or expects it. Code under the lock never waits for the disk or the network,
/// does a bounded amount of work, and only signals outwards.
/// </remarks>
internal sealed class StateLock
{
    private readonly Lock _lock = new();

    public Lock.Scope Enter() => _lock.EnterScope();

    public T Locked<T>(Func<T> work)
    {
        using (Enter())
        {
            return work();
        }
    }

    /// <summary>Waits until a condition holds. It is checked under the lock, at first and whenever the signal is set.</summary>
    public Task WaitUntilAsync(Signal changed, Func<bool> isMet, CancellationToken cancellationToken) =>
        changed.WaitUntilAsync(_lock, isMet, cancellationToken);

    /// <exception cref="InvalidOperationException">This thread does not hold the lock.</exception>
    public void AssertTaken()
    {
        if (!_lock.IsHeldByCurrentThread)
        {
            throw new InvalidOperationException("The gateway's state was changed without its lock.");
        }
    }
}
