using System.Globalization;
using Bft.Bench.Floors;
using Bft.Bench.Load;
using Bft.Bench.Measuring;
using Bft.Bench.Results;
using Bft.Bench.Running;

namespace Bft.Bench;

/// <summary>How long a message takes: alone, and in open loops at shares of saturation.</summary>
internal static class LatencyWorkload
{
    private const string Name = "latency";

    public static async Task RunAsync(BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        int size = options.Size;
        output.Doing($"{Name}: starting the cluster");
        await using BenchCluster cluster = await BenchCluster.StartAsync(options.Witnesses, hasSlowLinks: false, cancellationToken, hasMetrics: true);
        await using LoadGroup group = await LoadGroup.OpenAsync(cluster, new Payloads(options.Seed, size), cancellationToken);
        double saturation = await BenchRun.SaturationAsync(Name, group, options, output, cancellationToken);
        await MeasureAsync(group, saturation, options, output, cancellationToken);
    }

    /// <summary>Measures each load on a warm cluster that serves its metrics.</summary>
    public static async Task MeasureAsync(LoadGroup group, double saturation, BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        (BenchCluster cluster, int size) = (group.Cluster, options.Size);

        foreach (int load in options.Loads)
        {
            if (load == 0)
            {
                output.Doing($"{Name}: one message in flight", options.RunTime);
                using Timeline timeline = new(cluster.Metrics);
                (LatencyProbe alone, Sustained work) = await RunAloneAsync(group, options, cancellationToken, timeline);
                IReadOnlyList<Figure> stages = await timeline.EndAsync(alone.Certified, alone.Delivered, cancellationToken);
                output.Doing($"{Name}: the floor of one message", (2 * options.WarmUp) + options.Time);
                LatencyProbe floor = await LatencyFloor.MeasureAsync(cluster, size, 2 * options.WarmUp, options.Time, cancellationToken);
                output.Measured(new BenchCase(Name, "one in flight",
                [
                    .. ClosedLoopWorkload.Describe(cluster, size), .. Quantiles(alone),
                    .. Beside("certified", alone.Certified, floor.Certified), .. Beside("delivered", alone.Delivered, floor.Delivered),
                    .. stages, .. work.Costs(),
                ]));
                continue;
            }

            double rate = saturation * load / 100;
            string name = string.Create(CultureInfo.InvariantCulture, $"{load / 100.0:P0} load");
            output.Doing($"{Name}: {name}", options.RunTime);
            (LatencyProbe latency, Sustained use) = await group.RunOpenLoopAsync(rate, options.WarmUp, options.Time, cancellationToken);
            output.Measured(new BenchCase(Name, name, [.. ClosedLoopWorkload.Describe(cluster, size), .. OpenLoop(rate, latency), .. use.Costs()]));
        }
    }

    /// <summary>What every open loop says.</summary>
    public static IEnumerable<Figure> OpenLoop(double rate, LatencyProbe latency) => [new("ratePerSecond", "sent/s, on schedule", rate), .. Quantiles(latency)];

    private static IEnumerable<Figure> Beside(string name, Histogram measured, Histogram floor) =>
    [
        new($"{name}FloorMilliseconds", $"{name} p50 of the floor (ms)", floor.Quantile(0.5) / 1e6, "N2"),
        new($"{name}OverFloor", $"{name} p50, times the floor", (double)measured.Quantile(0.5) / floor.Quantile(0.5), "N2"),
    ];

    private static IEnumerable<Figure> Quantiles(LatencyProbe latency) =>
    [
        new("messages", "messages measured", latency.Delivered.Count),
        .. Sustained.Latency("certified", "certified", latency.Certified),
        .. Sustained.Latency("delivered", "delivered", latency.Delivered),
    ];

    /// <summary>One message in flight: the next one goes when the last is certified and delivered.</summary>
    public static async Task<(LatencyProbe Latency, Sustained Use)> RunAloneAsync(
        LoadGroup group, BenchOptions options, CancellationToken cancellationToken, Timeline? timeline = null)
    {
        long sentAt = 0;
        await SendOneByOneAsync(options.WarmUp);
        await (timeline?.BeginAsync(cancellationToken) ?? Task.CompletedTask);
        Usage before = await Usage.TakeAsync(group, cancellationToken);
        LatencyProbe probe = new(group.Publisher.Sent, long.MaxValue / 2, _ => Volatile.Read(ref sentAt));
        (group.Publisher.Probe, group.Receiver.Probe) = (probe, probe);
        await SendOneByOneAsync(options.Time);
        (group.Publisher.Probe, group.Receiver.Probe) = (null, null);
        return (probe, new Sustained(before, await Usage.TakeAsync(group, cancellationToken)));

        async Task SendOneByOneAsync(TimeSpan time)
        {
            long end = Monotonic.In(time);
            while (Monotonic.Now < end)
            {
                Volatile.Write(ref sentAt, Monotonic.Now);
                await group.Publisher.SendOneAsync();

                // The next one waits for the receiver, too: alone is alone.
                while (group.Receiver.Delivered < group.Publisher.Sent || group.Publisher.Certified < group.Publisher.Sent)
                {
                    await group.DelayAsync(TimeSpan.FromMilliseconds(1), cancellationToken);
                }
            }
        }
    }
}
