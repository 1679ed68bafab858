using Bft.Bench.Load;
using Bft.Bench.Results;
using Bft.Bench.Running;
using Bft.Client;

namespace Bft.Bench;

/// <summary>Measures what one order for all readers costs, in throughput and in the latency of a lone message.</summary>
internal static class OrderWorkload
{
    public const string Name = "order";
    private const int Orderers = 4;

    public static async Task RunAsync(BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        List<Round> plain = [];
        List<Round> ordered = [];
        for (int round = 0; round < options.Rounds; round++)
        {
            plain.Add(await MeasureAsync(isOrdered: false, options, output, cancellationToken));
            ordered.Add(await MeasureAsync(isOrdered: true, options, output, cancellationToken));
        }

        Round without = MedianOf(plain);
        Round with = MedianOf(ordered);
        output.Measured(new BenchCase(Name, "plain", FiguresOf(without, orderers: 0, options)));
        output.Measured(new BenchCase(Name, "ordered",
        [
            .. FiguresOf(with, Orderers, options),
            new("deliveredOfPlain", "delivered/s, of the plain topic's", with.DeliveredPerSecond / without.DeliveredPerSecond, "P0"),
            new("latencyOverPlain", "lone message p50, times the plain topic's", with.MillisecondsP50 / without.MillisecondsP50, "N2"),
        ]));
    }

    /// <summary>Each measurement gets a fresh cluster, so that no orderer runs beside the plain topic.</summary>
    private static async Task<Round> MeasureAsync(bool isOrdered, BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        string what = $"{Name}: {(isOrdered ? "ordered" : "plain")}";
        output.Doing($"{what}, starting the cluster");
        await using BenchCluster cluster = await BenchCluster.StartAsync(
            options.Witnesses, hasSlowLinks: false, cancellationToken, orderers: isOrdered ? Orderers : 0);
        await using LoadGroup group = await LoadGroup.OpenAsync(
            cluster, new Payloads(options.Seed, options.Size), cancellationToken, reading: new SubscriptionOptions { Ordered = isOrdered });
        if (isOrdered && !group.Receiver.IsOrdered)
        {
            throw new LoadFailedException("The receiver got a message of the ordered topic without its position.");
        }

        await BenchRun.WarmUpAsync(what, group, options, output, cancellationToken);

        output.Doing($"{what}, the highest rate", options.RunTime);
        Sustained fast = await group.RunFastAsync(options.WarmUp, options.Time, cancellationToken);
        await cluster.WhenLevelAsync(group.Control, cancellationToken);

        output.Doing($"{what}, one message in flight", options.RunTime);
        (LatencyProbe alone, _) = await LatencyWorkload.RunAloneAsync(group, options, cancellationToken);
        return new Round(
            fast.CertifiedPerSecond, fast.DeliveredPerSecond, alone.Delivered.Quantile(0.5) / 1e6, alone.Delivered.Quantile(0.99) / 1e6);
    }

    private static Round MedianOf(List<Round> rounds) => new(
        FaultyWorkload.Median(rounds.Select(round => round.CertifiedPerSecond)),
        FaultyWorkload.Median(rounds.Select(round => round.DeliveredPerSecond)),
        FaultyWorkload.Median(rounds.Select(round => round.MillisecondsP50)),
        FaultyWorkload.Median(rounds.Select(round => round.MillisecondsP99)));

    private static Figure[] FiguresOf(Round median, int orderers, BenchOptions options) =>
    [
        new("witnesses", "witnesses (n)", options.Witnesses),
        new("orderers", "orderers", orderers),
        new("payloadBytes", "payload (bytes)", options.Size),
        new("rounds", "rounds", options.Rounds),
        new("certifiedPerSecond", "certified/s", median.CertifiedPerSecond),
        new("deliveredPerSecond", "delivered/s", median.DeliveredPerSecond),
        new("deliveredMillisecondsP50", "lone message delivered, p50 (ms)", median.MillisecondsP50, "N2"),
        new("deliveredMillisecondsP99", "lone message delivered, p99 (ms)", median.MillisecondsP99, "N2"),
    ];

    private sealed record Round(double CertifiedPerSecond, double DeliveredPerSecond, double MillisecondsP50, double MillisecondsP99);
}
