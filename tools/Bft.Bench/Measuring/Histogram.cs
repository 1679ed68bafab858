using HdrHistogram;

namespace Bft.Bench.Measuring;

/// <summary>An HdrHistogram that also keeps the exact maximum. Quantiles are at most 1 % too high. Not thread-safe.</summary>
public sealed class Histogram
{
    private const long Highest = long.MaxValue / 2;

    private readonly LongHistogram _counts = new(Highest, numberOfSignificantValueDigits: 2);

    public long Count => _counts.TotalCount;

    /// <summary>The largest value recorded, or 0 if there is none.</summary>
    public long Max { get; private set; }

    /// <summary>Records a value <paramref name="count"/> times. A negative value counts as 0.</summary>
    public void Record(long value, long count = 1)
    {
        if (count > 0)
        {
            long recorded = Math.Clamp(value, 0, Highest);
            _counts.RecordValueWithCount(recorded, count);
            Max = Math.Max(Max, recorded);
        }
    }

    /// <summary>The value that the given share of all values does not exceed, or 0 if there is none.</summary>
    /// <param name="share">From 0 to 1.</param>
    public long Quantile(double share)
    {
        if (Count == 0)
        {
            return 0;
        }

        // HdrHistogram rounds the rank to the nearest value, which can hide the slowest value of a small sample.
        double rank = Math.Ceiling(share * Count);
        return Math.Min(_counts.GetValueAtPercentile(100 * rank / Count), Max);
    }
}
