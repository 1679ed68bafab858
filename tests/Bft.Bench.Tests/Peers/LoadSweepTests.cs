using Bft.Bench.Peers;

namespace Bft.Bench.Tests.Peers;

public sealed class LoadSweepTests
{
    [Theory]
    [InlineData(null, new[] { 1, 9, 80, 500, 900, 1000 })]
    [InlineData(null, new[] { 50, 10, 0, 500, 480, 1000 })] // Early dips and small losses do not count.
    [InlineData(1000, new[] { 1, 9, 80, 60, 50, 40 })]
    [InlineData(10_000, new[] { 1, 9, 100, 94, 88, 82 })] // Small losses add up.
    [InlineData(1000, new[] { 0, 0, 0, 0, 0, 0 })]
    public void The_load_rises_until_the_system_gets_slower(int? lastWindow, int[] rates)
    {
        LoadSweep sweep = new();

        IEnumerable<int?> slower = LoadSweep.Windows.Where((window, at) => !sweep.ContinuesAfter(window, rates[at])).Cast<int?>();

        Assert.Equal(lastWindow, slower.FirstOrDefault());
    }
}
