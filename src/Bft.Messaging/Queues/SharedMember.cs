using System.Diagnostics;
using System.Runtime.ExceptionServices;

namespace Bft.Messaging;

/// <summary>Lets a consumer's tasks share one <see cref="QueueMember"/>: its lock, its clock, and the wait for a change.</summary>
internal sealed class SharedMember
{
    private readonly QueueMember _member;
    private readonly TimeProvider _time;
    private readonly Lock _gate = new();
    private readonly Signal _changed = new();
    private readonly Signal _chores = new();
    private readonly long _begun = Stopwatch.GetTimestamp();
    private Exception? _failure;
    private long _wallMs;

    public SharedMember(QueueMember member, TimeProvider time)
    {
        (_member, _time, _wallMs) = (member, time, time.GetUtcNow().ToUnixTimeMilliseconds());
        member.SetTime(0, _wallMs);
    }

    /// <summary>Why the consumer cannot continue, or null.</summary>
    public Exception? Failure => Volatile.Read(ref _failure);

    /// <summary>How far the member's wall clock is behind. Read it under the lock.</summary>
    /// <remarks>That clock moves only with a tick, so that no job overtakes a delayed one which became due before it.</remarks>
    public long WallLagMs => Math.Max(0, _time.GetUtcNow().ToUnixTimeMilliseconds() - _wallMs);

    public long NowMs => (long)Stopwatch.GetElapsedTime(_begun).TotalMilliseconds;

    public void Fail(Exception error) => Change(_ => _failure ??= error);

    public JobDelivery[] Tick() => Change(member =>
    {
        member.SetTime(NowMs, _wallMs = _time.GetUtcNow().ToUnixTimeMilliseconds());
        return member.OnTick();
    });

    /// <summary>Uses the member, and wakes nobody.</summary>
    public T Use<T>(Func<QueueMember, T> use)
    {
        lock (_gate)
        {
            _member.SetTime(NowMs, _wallMs);
            return use(_member);
        }
    }

    /// <summary>Changes the member, and wakes every task that waits.</summary>
    public T Change<T>(Func<QueueMember, T> change)
    {
        T result = Use(change);
        _changed.Set();
        _chores.Set();
        return result;
    }

    public void Change(Action<QueueMember> change) => Change(member =>
    {
        change(member);
        return true;
    });

    /// <summary>Wakes only the tasks that every job concerns. The others look again after the next record or tick.</summary>
    public void Wake() => _changed.Set();

    /// <summary>Calls <paramref name="take"/> under the lock after each change, until it returns something.</summary>
    /// <param name="take">Returns null to wait on.</param>
    /// <param name="isChore">Whether the task can wait for the next record or tick.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task<T> WhenAsync<T>(Func<QueueMember, T?> take, bool isChore, CancellationToken cancellationToken)
        where T : class
    {
        T? taken = null;
        await (isChore ? _chores : _changed).WaitUntilAsync(_gate, TryTake, cancellationToken).ConfigureAwait(false);
        return taken!;

        bool TryTake()
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (_failure is not null)
            {
                ExceptionDispatchInfo.Throw(_failure);
            }

            _member.SetTime(NowMs, _wallMs);
            return (taken = take(_member)) is not null;
        }
    }

    /// <inheritdoc cref="WhenAsync"/>
    public Task UntilAsync(Predicate<QueueMember> take, bool isChore, CancellationToken cancellationToken) =>
        WhenAsync(member => take(member) ? member : null, isChore, cancellationToken);
}
