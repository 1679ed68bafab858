using Bft.Bench.Floors;
using Bft.Bench.Load;
using Bft.Bench.Results;
using Bft.Bench.Running;
using Bft.Protocol.Model;

namespace Bft.Bench;

/// <summary>What <c>bft bench</c> runs by default: short cases of throughput and latency that share one warmed cluster.</summary>
internal static class OverviewWorkload
{
    private static readonly TimeSpan FirstWarmUp = TimeSpan.FromSeconds(14);

    public static async Task RunAsync(BenchOptions given, IBenchOutput output, CancellationToken cancellationToken)
    {
        BenchOptions options = given with
        {
            WarmUp = TimeSpan.FromSeconds(1),
            Time = TimeSpan.FromSeconds(given.IsDetailed ? 2.5 : 5),
            IsWarmedFirst = false,
            Loads = given.IsDetailed ? given.Loads : [0, 50],
        };
        if (given.IsDetailed)
        {
            output.Noted("The baselines of throughput are too brief to be warm here. `bft bench throughput` measures them fairly.");
        }

        output.Doing("starting the cluster");
        await using BenchCluster cluster = await BenchCluster.StartAsync(options.Witnesses, hasSlowLinks: false, cancellationToken, hasMetrics: true);
        await using LoadGroup small = await LoadGroup.OpenAsync(cluster, new Payloads(options.Seed, options.Size), cancellationToken);
        output.Doing("warming up", FirstWarmUp);
        await small.RunOpenLoopAsync(1000, TimeSpan.Zero, FirstWarmUp / 2, cancellationToken);
        await small.RunFastAsync(TimeSpan.Zero, FirstWarmUp / 2, cancellationToken);
        double rate = 0;
        foreach (int size in given.IsDetailed ? ClosedLoopWorkload.UsualSizes : [options.Size, 1024])
        {
            string name = ClosedLoopWorkload.SizeName(size);
            output.Doing($"throughput: {name}", options.RunTime);
            await using LoadGroup group = await LoadGroup.OpenAsync(
                cluster, new Payloads(options.Seed, size), cancellationToken, topic: new Topic(FormattableString.Invariant($"size-{size}")));
            Sustained run = await group.RunFastAsync(options.WarmUp, options.Time, cancellationToken);
            rate = size == options.Size ? Math.Min(run.CertifiedPerSecond, run.DeliveredPerSecond) : rate;
            IEnumerable<Figure> floors = [];
            if (given.IsDetailed)
            {
                BenchOptions brief = options with { Time = options.WarmUp };
                output.Doing($"throughput: {name}, the baselines", Floor.TimeOf(brief));
                floors = await Floor.MeasureAsync(cluster, run, 1, 1, brief, cancellationToken);
            }

            output.Measured(new BenchCase("throughput", name,
            [
                .. ClosedLoopWorkload.Describe(cluster, size), new("publishers", "publishers", 1), new("receivers", "receivers", 1),
                .. run.Rates(size), .. floors, .. run.Costs(),
            ]));
        }

        await LatencyWorkload.MeasureAsync(small, rate, options, output, cancellationToken);
        await HashWorkload.RunAsync(options, output, cancellationToken);
    }
}
