using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>Wakes a driver's loop when its <see cref="TickSchedule"/> says so. Only that loop calls it.</summary>
internal sealed class TickTimer : IDisposable
{
    private static readonly TimeSpan LongestSleep = TimeSpan.FromMilliseconds(TickSchedule.SleepMaxMs);

    private readonly TickSchedule _schedule = new();
    private readonly TimeProvider _time;
    private readonly long _origin;
    private readonly ITimer _timer;
    private long _setForMs = long.MaxValue;
    private long _reachedMs;
    private volatile bool _hasFired;

    /// <param name="time">The clock.</param>
    /// <param name="wake">Makes the loop take a turn. It runs on the timer's thread.</param>
    public TickTimer(TimeProvider time, Action wake)
    {
        _time = time;
        _origin = time.GetTimestamp();
        _timer = time.CreateTimer(OnFired, null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);

        void OnFired(object? state)
        {
            _hasFired = true;
            wake();
        }
    }

    /// <summary>A timer may fire a little early, which must not cost a second wake-up.</summary>
    private long NowMs => Math.Max(_reachedMs, (long)_time.GetElapsedTime(_origin).TotalMilliseconds);

    /// <summary>Returns the ticks that the driver must get before the next input.</summary>
    public int Take()
    {
        NoteFiring();
        return _schedule.Take(NowMs);
    }

    /// <summary>Call it at the end of each turn.</summary>
    /// <param name="ticksUntilDue">What the driver says.</param>
    /// <param name="within">A deadline of the loop itself.</param>
    public void Plan(int ticksUntilDue, TimeSpan? within = null)
    {
        // The turn may have consumed the wake-up of a timer that fired after Take.
        NoteFiring();
        _schedule.Plan(ticksUntilDue);
        long dueMs = _schedule.DueMs;
        if (ticksUntilDue == TickSchedule.Idle)
        {
            dueMs = NowMs + (long)Polling.PauseFor(LongestSleep, _time).TotalMilliseconds;
        }

        if (within is { } time)
        {
            dueMs = Math.Min(dueMs, NowMs + (long)time.TotalMilliseconds + 1);
        }

        // A timer that is set for an earlier time stays, because setting it after each input would cost more.
        if (dueMs < _setForMs)
        {
            _setForMs = Math.Max(dueMs, NowMs);
            _timer.Change(TimeSpan.FromMilliseconds(Math.Max(0, _setForMs - NowMs)), Timeout.InfiniteTimeSpan);
        }
    }

    public void Dispose() => _timer.Dispose();

    private void NoteFiring()
    {
        if (_hasFired)
        {
            _hasFired = false;
            _reachedMs = Math.Min(_setForMs, NowMs + (TickSchedule.TickMs / 4));
            _setForMs = long.MaxValue;
        }
    }
}
