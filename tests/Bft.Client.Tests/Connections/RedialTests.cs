using Bft.Node.Tests.Support;

namespace Bft.Client.Tests.Connections;

public sealed class RedialTests
{
    [Fact]
    public async Task Sessions_that_end_at_once_follow_one_another_ever_more_slowly()
    {
        using CancellationTokenSource over = new(TimeSpan.FromMilliseconds(400));
        int sessions = 0;
        int ends = 0;

        await Redial.RunAsync(_ => Task.FromResult(++sessions), _ => ends++, TimeProvider.System, over.Token).WaitAsync(TimeSpan.FromMinutes(1));

        Assert.InRange(sessions, 1, 40); // 50 ms after the first one, and then more
        Assert.Equal(sessions, ends);
    }

    /// <summary>Else a witness that was away for a day would stay away for another.</summary>
    [Fact]
    public async Task No_pause_is_longer_than_two_seconds_and_after_a_good_session_they_begin_anew()
    {
        const int Good = 50;
        using CancellationTokenSource over = new();
        HastyClock clock = new();
        int sessions = 0;

        await Redial.RunAsync(SessionAsync, _ => { }, clock, over.Token).WaitAsync(LocalCluster.Patience);

        Assert.Equal(Good, clock.Pauses.Count); // none behind the good one
        Assert.InRange(clock.Pauses.Max(), TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(2));
        Assert.True(clock.Pauses[20..40].Distinct().Count() > 1, "The longest pauses have no jitter.");
        Assert.InRange(clock.Pauses[^1], TimeSpan.Zero, TimeSpan.FromMilliseconds(100));

        Task SessionAsync(CancellationToken cancellationToken)
        {
            sessions++;
            clock.Now += sessions == Good ? TimeSpan.FromSeconds(5) : TimeSpan.Zero;
            return sessions == Good + 2 ? over.CancelAsync() : Task.CompletedTask;
        }
    }

    /// <summary>Every pause is over at once.</summary>
    private sealed class HastyClock : TimeProvider
    {
        public TimeSpan Now { get; set; }

        public List<TimeSpan> Pauses { get; } = [];

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Now.Ticks;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            Pauses.Add(dueTime);
            return System.CreateTimer(callback, state, TimeSpan.Zero, period);
        }
    }
}
