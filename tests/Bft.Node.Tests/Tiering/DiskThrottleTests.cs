namespace Bft.Node.Tests.Tiering;

public sealed class DiskThrottleTests
{
    private const long Segment = 64 << 20;

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 16)]
    [InlineData(true, 0)] // A full disk refuses batches instead.
    public void Nothing_is_limited_while_uploads_keep_up_or_the_disk_has_room(bool isBehind, int freeSegments)
    {
        DiskThrottle throttle = new(Segment, TimeProvider.System);
        throttle.Update(isBehind, freeSegments * Segment, TimeSpan.FromHours(1));

        throttle.Take(100 * Segment);

        Assert.True(throttle.IsOpen);
    }

    /// <summary>Space returns only when a round of four uploads ends, which takes twelve minutes at 2.8 Mbit/s.</summary>
    [Theory]
    [InlineData(3)]
    [InlineData(720)]
    public void A_greedy_publisher_gets_the_rate_of_the_uploads_without_long_pauses(int roundSeconds)
    {
        const long Frame = 256 << 10;
        DiskThrottle throttle = new(Segment, TimeProvider.System);
        (long free, long taken, int pause, int longestPause) = (throttle.StartBytes - 1, 0, 0, 0);
        int roundTicks = (int)(TimeSpan.FromSeconds(roundSeconds) / DiskThrottle.Interval);

        for (int tick = 1; tick <= 20 * roundTicks; tick++)
        {
            throttle.Update(isBehind: true, free, TimeSpan.FromSeconds(roundSeconds));
            for (pause++; throttle.IsOpen && free < throttle.StartBytes; pause = 0)
            {
                throttle.Take(Frame);
                (free, taken) = (free - Frame, taken + Frame);
            }

            longestPause = Math.Max(longestPause, pause);
            Assert.True(free > 0);
            free += tick % roundTicks == 0 ? 4 * Segment : 0;
        }

        Assert.InRange(taken, 20 * 4 * Segment, 23 * 4 * Segment);
        Assert.InRange(longestPause * DiskThrottle.Interval, TimeSpan.Zero, TimeSpan.FromSeconds(3));
    }
}
