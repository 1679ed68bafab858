namespace Bft.Wire.Tests.Dialing;

/// <summary>A clock with one timer, which fires only when the test says so.</summary>
internal sealed class ManualTime : TimeProvider
{
    private Timer? _timer;

    public TimeSpan Now { get; set; }

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override long GetTimestamp() => Now.Ticks;

    /// <summary>Does nothing unless the timer is set.</summary>
    public void Fire() => _timer?.Fire();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        _timer = new Timer(() => callback(state));
        _timer.Change(dueTime, period);
        return _timer;
    }

    private sealed class Timer(Action callback) : ITimer
    {
        private TimeSpan _due;
        private TimeSpan _period;

        public void Fire()
        {
            if (_due != Timeout.InfiniteTimeSpan)
            {
                _due = _period;
                callback();
            }
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            (_due, _period) = (dueTime, period);
            return true;
        }

        public void Dispose() => _due = Timeout.InfiniteTimeSpan;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
