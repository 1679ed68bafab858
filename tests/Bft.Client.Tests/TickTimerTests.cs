using Bft.Protocol.Model;
using Microsoft.Extensions.Time.Testing;

namespace Bft.Client.Tests;

public sealed class TickTimerTests : IDisposable
{
    private readonly FakeTimeProvider _clock = new();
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
        Pass(TickSchedule.TickMs);
        _turns = 0;
        _ticks = 0;

        Pass(10_000);

        Assert.Equal(turns, _turns);
        Assert.Equal(500, _ticks + _timer.Take());
    }

    [Fact]
    public void An_input_gets_the_missed_ticks_first_and_its_own_timers_do_not_wait_for_the_end_of_the_sleep()
    {
        _ticksUntilDue = TickSchedule.Idle;
        Pass(310);
        _ticksUntilDue = 1;

        Turn();
        Assert.Equal(15, _ticks);

        Pass(10);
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
        FakeTimeProvider clock = new();
        int wakeUps = 0;
        using TickTimer timer = new(clock, () => wakeUps++);
        timer.Take();
        timer.Plan(1);

        timer.Take();
        clock.Advance(TimeSpan.FromMilliseconds(TickSchedule.TickMs));
        timer.Plan(1);
        clock.Advance(TimeSpan.FromMilliseconds(1));

        Assert.Equal(2, wakeUps);
    }

    private void Turn()
    {
        _turns++;
        _ticks += _timer.Take();
        _timer.Plan(_ticksUntilDue);
    }

    /// <summary>Whoever waits for a moment runs at that moment.</summary>
    private void Pass(int milliseconds)
    {
        for (int i = 0; i < milliseconds; i++)
        {
            _clock.Advance(TimeSpan.FromMilliseconds(1));
        }
    }
}
