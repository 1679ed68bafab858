namespace Bft.Messaging;

/// <summary>A reading of both clocks. The monotonic one alone would stand still while the machine is suspended.</summary>
internal readonly record struct Moment(long MonotonicMs, long WallMs)
{
    /// <summary>Tells whether it lies before the end of a period, if there is one.</summary>
    public bool IsBeforeEndOf(Moment? start, long lengthMs) => start is (long monotonic, long wall)
        && (MonotonicMs < monotonic || (MonotonicMs - monotonic <= lengthMs && Math.Abs(WallMs - wall) <= lengthMs));
}

internal static class Moments
{
    extension(TimeProvider time)
    {
        public Moment Moment => new(time.MonotonicMs, time.WallMs);
    }
}
