using System.Globalization;
using Bft.Bench.Load;
using Bft.Bench.Results;
using Bft.Bench.Running;

namespace Bft.Bench;

/// <summary>Measures throughput and latency across distance, beside the same proxies without delay.</summary>
internal static class WanWorkload
{
    public const string Name = "wan";

    public static async Task RunAsync(BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        await MeasureAsync($"{Name}, all apart", isAllApart: true, options, output, cancellationToken);
        await MeasureAsync($"{Name}, one distant witness", isAllApart: false, options, output, cancellationToken);
    }

    private static async Task MeasureAsync(
        string workload, bool isAllApart, BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        int size = options.Sizes.Count > 0 ? options.Size : 1024;
        output.Doing($"{workload}: starting the cluster");
        await using BenchCluster cluster = await BenchCluster.StartAsync(options.Witnesses, hasSlowLinks: true, cancellationToken, isAllApart: isAllApart);
        double? near = null;
        foreach (int roundTrip in options.RoundTrips.Prepend(0).Distinct())
        {
            // A witness measures the distance when a session opens, so each case has its own publisher.
            string name = string.Create(CultureInfo.InvariantCulture, $"{roundTrip} ms");
            cluster.SetDelay(TimeSpan.FromMilliseconds(roundTrip / 2.0));
            await using LoadGroup group = await LoadGroup.OpenAsync(
                cluster, new Payloads(options.Seed, size), cancellationToken, topic: new(string.Create(CultureInfo.InvariantCulture, $"wan-{roundTrip}")));
            if (near is null)
            {
                await BenchRun.WarmUpAsync(workload, group, options, output, cancellationToken);
            }

            output.Doing($"{workload}: {name}, at full speed", options.RunTime);
            Sustained fast = await group.RunFastAsync(options.WarmUp, options.Time, cancellationToken);
            await cluster.WhenLevelAsync(group.Control, cancellationToken);
            BenchOptions brief = options with { WarmUp = options.WarmUp / 3, Time = options.Time / 3 };
            output.Doing($"{workload}: {name}, one message in flight", brief.RunTime);
            (LatencyProbe alone, _) = await LatencyWorkload.RunAloneAsync(group, brief, cancellationToken);
            near ??= fast.DeliveredPerSecond;
            double certified = alone.Certified.Quantile(0.5) / 1e6;
            output.Measured(new BenchCase(workload, name,
            [
                .. ClosedLoopWorkload.Describe(cluster, size),
                new("roundTripMilliseconds", "round trip (ms)", roundTrip),
                .. fast.Rates(size),
                new("ofNoDelay", "delivered/s, of that without delay", fast.DeliveredPerSecond / near.Value, "P0"),
                new("certifiedMillisecondsP50", "one message, certified p50 (ms)", certified, "N1"),
                new("deliveredMillisecondsP50", "one message, delivered p50 (ms)", alone.Delivered.Quantile(0.5) / 1e6, "N1"),
                new("certifiedRoundTrips", "one message, certified (round trips)", certified / roundTrip, "N2"),
                new("peakMebibytesWitness", "peak memory of a witness (MiB)", fast.WitnessPeakMebibytes),
            ]));
        }
    }
}
