namespace Bft.ServiceDefaults;

/// <summary>Makes a server's periodic work fall on common moments, because waking costs an idle process more than the work.</summary>
internal static class Polling
{
    private const int GridMs = 500;

    /// <summary>Returns a pause that differs from the interval by at most a quarter of a second.</summary>
    public static TimeSpan PauseFor(TimeSpan interval)
    {
        long now = Environment.TickCount64;
        long due = now + (long)interval.TotalMilliseconds;
        return interval.TotalMilliseconds < GridMs ? interval : TimeSpan.FromMilliseconds(((due + (GridMs / 2)) / GridMs * GridMs) - now);
    }
}
