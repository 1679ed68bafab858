using Bft.Bench.Measuring;

namespace Bft.Bench.Tests.Measuring;

public sealed class HistogramTests
{
    [Fact]
    public void Quantiles_are_those_of_the_values_themselves_up_to_a_bucket()
    {
        Random random = new(2);
        long[] values = [.. Enumerable.Range(0, 20_001).Select(_ => (long)Math.Exp(random.NextDouble() * 25))];
        Histogram histogram = new();
        Array.ForEach(values, value => histogram.Record(value));
        Array.Sort(values);

        foreach (double share in new[] { 0, 0.001, 0.5, 0.9, 0.99, 0.999, 1 })
        {
            long exact = values[Math.Max(0, (int)Math.Ceiling(share * values.Length) - 1)];
            Assert.InRange(histogram.Quantile(share), exact, exact + (exact / 128) + 1);
        }

        Assert.Equal(values[^1], histogram.Max);
        Assert.Equal(values[^1], histogram.Quantile(1));
        Assert.Equal(values.Length, histogram.Count);
    }

    [Fact]
    public void One_slow_message_in_a_hundred_shows_above_p99_and_not_below()
    {
        Histogram histogram = new();
        histogram.Record(10, 99);
        histogram.Record(1_000_000, 1);

        Assert.Equal(10, histogram.Quantile(0.99));
        Assert.Equal(1_000_000, histogram.Quantile(0.991));
    }

    [Fact]
    public void Nothing_recorded_is_zero_and_a_value_below_zero_counts_as_zero()
    {
        Histogram histogram = new();
        Assert.Equal((0, 0), (histogram.Quantile(0.5), histogram.Max));

        histogram.Record(-7);
        Assert.Equal((0, 1), (histogram.Quantile(1), histogram.Count));
    }

    [Fact]
    public void Billions_of_values_can_be_recorded()
    {
        Histogram histogram = new();
        histogram.Record(10, 5_000_000_000);
        histogram.Record(200, 5_000_000_000);

        Assert.Equal((10, 200), (histogram.Quantile(0.4), histogram.Quantile(0.6)));
    }
}
