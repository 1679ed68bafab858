namespace Bft.Gateway;

/// <summary>Waits between two questions to the witnesses, and several times as long while no client uses the gateway.</summary>
internal sealed class PollPause(RunLifetime lifetime, Monitoring monitoring, TimeProvider time)
{
    private const int UnusedAfterMs = 10_000;
    private const int UnusedPauses = 6;

    private readonly Lock _lock = new();
    private long _usedAtMs;

    public async Task WaitAsync(TimeSpan interval)
    {
        int pauses = 0;
        do
        {
            await time.PauseAboutAsync(interval, lifetime.Stopping);
        }
        while (++pauses < UnusedPauses && IsUnused());
    }

    private bool IsUnused()
    {
        lock (_lock)
        {
            if (monitoring.TakeUse())
            {
                _usedAtMs = time.MonotonicMs;
            }

            return time.MonotonicMs - _usedAtMs >= UnusedAfterMs;
        }
    }
}
