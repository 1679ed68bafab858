using System.Diagnostics;
using System.Globalization;
using Bft.Protocol.Model;

namespace Bft.Cluster.Tests.Fairness;

/// <summary>A publisher with a rate of its own, in a process of its own: where tests run, threads wait for the output of others.</summary>
internal static class ModestPublisher
{
    public static async Task<Latencies> RunAsync(ProcessCluster cluster, string name, Topic topic, double perSecond, TimeSpan time)
    {
        FormattableString arguments = $"modest {cluster.ClusterPath} {topic.Name} {GreedyProcess.MessageBytes} {perSecond} {time.TotalSeconds} {name}";
        using Process process = Process.Start(new ProcessStartInfo(Path.Combine(AppContext.BaseDirectory, "publishers"), arguments.ToString(CultureInfo.InvariantCulture)) { RedirectStandardOutput = true })!;
        string line = await process.StandardOutput.ReadToEndAsync(ProcessCluster.Deadline);
        double[] took = [.. line.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(ms => double.Parse(ms, CultureInfo.InvariantCulture))];
        Assert.Equal((int)(perSecond * time.TotalSeconds), took.Length);
        double lastSeconds = took.Select((ms, index) => (ms / 1000) + (index / perSecond)).Max();
        Array.Sort(took);
        return new Latencies(took, took.Length / lastSeconds / perSecond);
    }
}

/// <param name="Sorted">Unit: milliseconds.</param>
/// <param name="Met">Certified messages per second, as a part of what was wanted.</param>
internal sealed record Latencies(double[] Sorted, double Met)
{
    public double Median => Sorted[Sorted.Length / 2];

    public double P99 => Sorted[(int)(Sorted.Length * 0.99)];
}
