namespace Bft.Gateway.Tests;

/// <summary>A clock that runs, and that a test can put forward instead of waiting.</summary>
internal sealed class SkippingClock : TimeProvider
{
    private long _skippedTicks;

    public void Skip(TimeSpan time) => Interlocked.Add(ref _skippedTicks, time.Ticks);

    public override DateTimeOffset GetUtcNow() => base.GetUtcNow().AddTicks(Volatile.Read(ref _skippedTicks));

    public override long GetTimestamp() =>
        base.GetTimestamp() + (Volatile.Read(ref _skippedTicks) * (TimestampFrequency / TimeSpan.TicksPerSecond));
}
