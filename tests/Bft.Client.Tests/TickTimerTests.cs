using Bft.Protocol.Model;

namespace Bft.Client.Tests;

public sealed class TickTimerTests : IDisposable
{
    private readonly ManualClock _clock = new();
    private readonly TickTimer _timer;
    private int _ticksUntilDue = 1;
    private int _turns;
    private int _ticks;

    public TickTimerTests()
    {
        _timer = new TickTimer(_clock, Turn);
        Turn();
        _turns = 0;
        _ticks = 0;
    }

    public void Dispose() => _timer.Dispose();

    [Theory]
    [InlineData(1, 500)]
    [InlineData(10, 50)]
    [InlineData(TickSchedule.Idle, 10)]
    public void A_driver_that_sleeps_is_woken_less_often_and_gets_every_tick(int ticksUntilDue, int turns)
    {
        _ticksUntilDue = ticksUntilDue;
        _clock.Pass(TickSchedule.TickMs);
        _turns = 0;
        _ticks = 0;

        _clock.Pass(10_000);

        Assert.Equal(turns, _turns);
        Assert.Equal(500, _ticks + _timer.Take());
    }

    [Fact]
    public void An_input_gets_the_missed_ticks_first_and_its_own_timers_do_not_wait_for_the_end_of_the_sleep()
    {
        _ticksUntilDue = TickSchedule.Idle;
        _clock.Pass(310);
        _ticksUntilDue = 1;

        Turn();
        Assert.Equal(15, _ticks);

        _clock.Pass(10);
        Assert.Equal(16, _ticks);
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(TickSchedule.Idle, 50)]
    public void A_frozen_process_gets_only_the_ticks_that_it_meant_to_sleep_through(int ticksUntilDue, int ticks)
    {
        TickSchedule schedule = new();
        schedule.Take(0);
        schedule.Plan(ticksUntilDue);

        Assert.Equal(ticks, schedule.Take(60_000));
        Assert.Equal(0, schedule.Take(60_000));
    }

    [Fact]
    public void A_timer_that_fires_in_the_middle_of_a_turn_is_set_again()
    {
        ManualClock clock = new();
        int wakeUps = 0;
        using TickTimer timer = new(clock, () => wakeUps++);
        timer.Take();
        timer.Plan(1);

        timer.Take();
        clock.Pass(TickSchedule.TickMs);
        timer.Plan(1);
        clock.Pass(1);

        Assert.Equal(2, wakeUps);
    }

    private void Turn()
    {
        _turns++;
        _ticks += _timer.Take();
        _timer.Plan(_ticksUntilDue);
    }

    /// <summary>Time passes when the test says so, and whoever waits for it runs at once.</summary>
    private sealed class ManualClock : TimeProvider
    {
        private readonly List<Timer> _timers = [];
        private long _nowMs;

        public override long TimestampFrequency => 1000;

        public override long GetTimestamp() => _nowMs;

        public void Pass(int milliseconds)
        {
            for (long end = _nowMs + milliseconds; _nowMs < end;)
            {
                _nowMs++;
                _timers.ForEach(timer => timer.OnTime(_nowMs));
            }
        }

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            Timer timer = new(this, () => callback(state));
            timer.Change(dueTime, period);
            _timers.Add(timer);
            return timer;
        }

        private sealed class Timer(ManualClock clock, Action callback) : ITimer
        {
            private long _dueMs;

            public void OnTime(long nowMs)
            {
                if (nowMs >= _dueMs)
                {
                    _dueMs = long.MaxValue;
                    callback();
                }
            }

            public bool Change(TimeSpan dueTime, TimeSpan period)
            {
                _dueMs = dueTime == Timeout.InfiniteTimeSpan ? long.MaxValue : clock._nowMs + (long)dueTime.TotalMilliseconds;
                return true;
            }

            public void Dispose() => _dueMs = long.MaxValue;

            public ValueTask DisposeAsync()
            {
                Dispose();
                return ValueTask.CompletedTask;
            }
        }
    }
}
