namespace Bft;

/// <summary>Makes periodic work fall on common moments, because waking costs an idle process more than the work.</summary>
internal static class Polling
{
    private const int GridMs = 500;

    /// <summary>The runtime's timers follow a coarse clock, so they can fire this much too early.</summary>
    private const int EarlyMs = 10;

    /// <summary>Returns a pause of about the interval, or up to half a second less.</summary>
    public static TimeSpan PauseFor(TimeSpan interval, TimeProvider time)
    {
        if (interval.TotalMilliseconds < GridMs)
        {
            return interval;
        }

        long nowMs = (long)time.GetElapsedTime(0).TotalMilliseconds;
        long latestMs = nowMs + EarlyMs + (long)interval.TotalMilliseconds;
        return TimeSpan.FromMilliseconds((latestMs / GridMs * GridMs) - nowMs);
    }

    public static TimeSpan PauseFor(TimeSpan interval) => PauseFor(interval, TimeProvider.System);
}
