namespace Bft.Storage;

/// <summary>How long flushes of files (fdatasync) took since the process began: what says first that a disk is too slow. Thread-safe.</summary>
internal sealed class FlushTimes
{
    private readonly long[] _counts = new long[BoundMs.Count + 1];
    private long _ticks;

    /// <summary>Each count is of flushes that took at most so long, and longer than the bound before; one more is of all that took longer. Unit: milliseconds.</summary>
    public static IReadOnlyList<int> BoundMs { get; } = [.. Enumerable.Range(0, 14).Select(power => 1 << power)];

    public IReadOnlyList<long> Counts => [.. Enumerable.Range(0, _counts.Length).Select(bucket => Interlocked.Read(ref _counts[bucket]))];

    public long Count => Counts.Sum();

    /// <summary>Is raised after each flush with its duration, on the thread that flushed.</summary>
#pragma warning disable CA1003, MA0046 // A flush is frequent, so it allocates no event arguments.
    public event Action<TimeSpan>? Flushed;
#pragma warning restore CA1003, MA0046

    /// <summary>Of all together.</summary>
    public TimeSpan Total => TimeProvider.System.GetElapsedTime(0, Interlocked.Read(ref _ticks));

    /// <param name="ticks">How long one took.</param>
    internal void Add(long ticks)
    {
        double took = TimeProvider.System.GetElapsedTime(0, ticks).TotalMilliseconds;
        int bucket = 0;
        while (bucket < BoundMs.Count && took > BoundMs[bucket])
        {
            bucket++;
        }

        Interlocked.Increment(ref _counts[bucket]);
        Interlocked.Add(ref _ticks, ticks);
        Flushed?.Invoke(TimeSpan.FromMilliseconds(took));
    }
}
