using Microsoft.Extensions.Time.Testing;

namespace Bft.Storage.Tests;

public sealed class PollingTests
{
    [Theory]
    [InlineData(7_000, 1_000, 1_000)]
    [InlineData(7_123, 1_000, 877)]
    [InlineData(7_623, 1_000, 877)]
    [InlineData(6_996, 1_000, 1_004)] // A timer that fired early must not make the next one fire half a second early.
    [InlineData(7_123, 500, 377)]
    [InlineData(7_123, 100, 100)]
    public void A_long_pause_ends_at_a_whole_or_half_second(long nowMs, int intervalMs, int pauseMs)
    {
        TimeSpan pause = Polling.PauseFor(TimeSpan.FromMilliseconds(intervalMs), new FakeTimeProvider(DateTimeOffset.MinValue.AddMilliseconds(nowMs)));

        Assert.Equal(TimeSpan.FromMilliseconds(pauseMs), pause);
    }
}
