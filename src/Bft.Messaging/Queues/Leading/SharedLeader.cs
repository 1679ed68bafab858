namespace Bft.Messaging;

/// <summary>Lets the tasks that read and write for a <see cref="Leader"/> use it under its member's lock, and wait for its changes.</summary>
internal sealed class SharedLeader(SharedMember member, Leader leader)
{
    private readonly Signal _changed = new();

    public long NowMs => member.NowMs;

    /// <summary>Uses the leader, and wakes nobody.</summary>
    public T Use<T>(Func<Leader, T> use)
    {
        lock (member.Gate)
        {
            member.Now();
            return use(leader);
        }
    }

    /// <summary>Changes the leader, and makes the member's loop take a turn.</summary>
    public T Change<T>(Func<Leader, T> change)
    {
        T result = Use(change);
        Wake();
        return result;
    }

    public void Change(Action<Leader> change) => Change(one =>
    {
        change(one);
        return true;
    });

    public void Wake() => member.Changed.Set();

    /// <summary>Makes the waiting tasks look again.</summary>
    public void OnAdvanced() => _changed.Set();

    /// <summary>Calls <paramref name="take"/> under the lock after the leader's steps, until it returns something.</summary>
    public async Task<T> WhenAsync<T>(Func<Leader, T?> take, CancellationToken cancellationToken)
        where T : class
    {
        T? taken = null;
        await _changed.WaitUntilAsync(member.Gate, TryTake, cancellationToken).ConfigureAwait(false);
        return taken!;

        bool TryTake()
        {
            cancellationToken.ThrowIfCancellationRequested();
            taken = take(leader);
            return taken is not null;
        }
    }

    /// <inheritdoc cref="WhenAsync"/>
    public Task UntilAsync(Predicate<Leader> isMet, CancellationToken cancellationToken) =>
        WhenAsync(one => isMet(one) ? one : null, cancellationToken);
}
