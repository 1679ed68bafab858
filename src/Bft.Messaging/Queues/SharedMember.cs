using System.Runtime.ExceptionServices;

namespace Bft.Messaging;

/// <summary>Lets a consumer's tasks share one <see cref="QueueMember"/>: its lock, its clock, and the wait for a change.</summary>
internal sealed class SharedMember
{
    private const int TickMs = 20;
    private const int IdleTickMs = 1000;

    private readonly QueueMember _member;
    private readonly TimeProvider _time;
    private readonly Lock _gate = new();
    private readonly Signal _changed = new();
    private readonly Signal _chores = new();
    private readonly Signal _woken = new();
    private readonly TimeProvider _steady;
    private readonly long _begun;
    private Exception? _failure;
    private bool _isAsleep;
    private long _wallMs;

    /// <param name="member">The state machine.</param>
    /// <param name="time">Dates the messages.</param>
    /// <param name="steady">Measures the timeouts.</param>
    public SharedMember(QueueMember member, TimeProvider time, TimeProvider steady)
    {
        _steady = steady;
        _begun = steady.GetTimestamp();
        (_member, _time, _wallMs) = (member, time, time.GetUtcNow().ToUnixTimeMilliseconds());
        member.SetTime(0, _wallMs);
    }

    /// <summary>Why the consumer cannot continue, or null.</summary>
    public Exception? Failure => Volatile.Read(ref _failure);

    /// <summary>How far the member's wall clock is behind. Read it under the lock.</summary>
    /// <remarks>That clock moves only with a tick, so that no job overtakes a delayed one which became due before it.</remarks>
    public long WallLagMs => Math.Max(0, _time.GetUtcNow().ToUnixTimeMilliseconds() - _wallMs);

    public long NowMs => (long)_steady.GetElapsedTime(_begun).TotalMilliseconds;

    public void Fail(Exception error) => Change(_ => _failure ??= error);

    public JobDelivery[] Tick() => Change(member =>
    {
        member.SetTime(NowMs, _wallMs = _time.GetUtcNow().ToUnixTimeMilliseconds());
        return member.OnTick();
    });

    /// <summary>Completes when the next tick is due. That takes a second while the member is idle.</summary>
    public async Task WhenTickIsDueAsync(CancellationToken cancellationToken)
    {
        Task woken;
        lock (_gate)
        {
            _isAsleep = _member.IsIdle;
            woken = _isAsleep ? _woken.Next : Task.CompletedTask;
        }

        // An exception for each timeout would cost more than the ticks that the sleep saves.
        if (!woken.IsCompleted)
        {
            await Task.WhenAny(woken, Task.Delay(TimeSpan.FromMilliseconds(IdleTickMs), _steady, cancellationToken)).ConfigureAwait(false);
        }

        await Task.Delay(TimeSpan.FromMilliseconds(woken.IsCompleted ? TickMs : 0), _steady, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Uses the member, and wakes no task that waits for it.</summary>
    public T Use<T>(Func<QueueMember, T> use)
    {
        lock (_gate)
        {
            return UseLocked(use);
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

            return (taken = UseLocked(take)) is not null;
        }
    }

    /// <inheritdoc cref="WhenAsync"/>
    public Task UntilAsync(Predicate<QueueMember> take, bool isChore, CancellationToken cancellationToken) =>
        WhenAsync(member => take(member) ? member : null, isChore, cancellationToken);

    private T UseLocked<T>(Func<QueueMember, T> use)
    {
        bool hasSlept = _isAsleep && WallLagMs > TickMs;
        if (hasSlept)
        {
            // An idle member runs no job, so this tick finds none that has overrun.
            _wallMs = _time.GetUtcNow().ToUnixTimeMilliseconds();
            _member.SetTime(NowMs, _wallMs);
            _member.OnTick();
        }

        _member.SetTime(NowMs, _wallMs);
        T result = use(_member);
        if (_isAsleep && !_member.IsIdle)
        {
            _isAsleep = false;
            _woken.Set();
        }

        return result;
    }
}
