namespace Bft.Node.Tests.Admission;

public sealed class RateLimiterTests
{
    private const long Second = 1_000_000;

    [Fact]
    public void What_was_taken_is_paid_for_with_time_less_what_a_pause_gave()
    {
        RateLimiter pace = default;
        pace.Take(200, perSecond: 100, 10 * Second);

        Assert.Equal((2 * Second) - RateLimiter.BurstMicroseconds, pace.Wait(10 * Second));
        Assert.Equal(0, pace.Wait(12 * Second));

        pace.Take(100, perSecond: 100, 10 * Second);
        Assert.Equal((3 * Second) - RateLimiter.BurstMicroseconds, pace.Wait(10 * Second));
    }

    [Fact]
    public void Nobody_waits_for_more_than_an_hour_whatever_was_taken()
    {
        RateLimiter pace = default;
        pace.Take(1_000_000, perSecond: 1, 10 * Second);

        Assert.Equal(3600 * Second, pace.Wait(10 * Second));
    }

    [Fact]
    public void Without_a_rate_nothing_is_owed_any_more()
    {
        RateLimiter pace = default;
        pace.Take(1000, perSecond: 1, 10 * Second);
        pace.Take(1000, perSecond: null, 10 * Second);

        Assert.Equal(0, pace.Wait(10 * Second));
    }
}
