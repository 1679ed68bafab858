using Bft.Bench.Measuring;

namespace Bft.Bench.Running;

/// <summary>When processes that work have compiled what is hot.</summary>
internal static class Warmth
{
    /// <summary>Processor time by which a witness has; with 1.5 s it still takes twice the time for a batch.</summary>
    private const double CpuSeconds = 8;

    private static readonly TimeSpan TimeMax = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(20);

    /// <summary>Waits until each of them has had 8 s of processor time, or 90 s have passed: where many share the processors, time alone warms nothing up.</summary>
    /// <param name="processes">Under load meanwhile.</param>
    /// <param name="delay">Waits so long, and fails when one of them does.</param>
    public static async Task ReachAsync(IReadOnlyCollection<int> processes, Func<TimeSpan, Task> delay)
    {
        long end = Monotonic.In(TimeMax);
        while (Monotonic.Now < end && processes.Any(process => ProcessUsage.Of(process)?.CpuSeconds < CpuSeconds))
        {
            await delay(Look);
        }
    }
}
