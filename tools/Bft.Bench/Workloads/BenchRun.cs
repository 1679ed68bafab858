using Bft.Bench.Faults;
using Bft.Bench.Features;
using Bft.Bench.Load;
using Bft.Bench.Results;

namespace Bft.Bench;

/// <summary>Measures. Each workload starts clusters of its own and leaves nothing behind.</summary>
public static class BenchRun
{
    private static readonly (string Name, Func<BenchOptions, IBenchOutput, CancellationToken, Task> Run)[] All =
    [
        ("throughput", ClosedLoopWorkload.ThroughputAsync),
        ("latency", LatencyWorkload.RunAsync),
        ("faulty", FaultyWorkload.RunAsync),
        ("catchup", CatchUpWorkload.RunAsync),
        ("fanout", ClosedLoopWorkload.FanoutAsync),
        ("publishers", ClosedLoopWorkload.PublishersAsync),
        ("size", ClosedLoopWorkload.SizeAsync),
        ("replay", ReplayWorkload.RunAsync),
        ("recovery", RecoveryWorkload.RunAsync),
        ("receipt", ReceiptWorkload.RunAsync),
        ("transport", TransportWorkload.RunAsync),
        ("idle-streams", IdleStreamsWorkload.RunAsync),
        (HeadsWorkload.Name, HeadsWorkload.RunAsync),
        ("messaging", MessagingWorkload.RunAsync),
        (QueuesWorkload.Name, QueuesWorkload.RunAsync),
        (WanWorkload.Name, WanWorkload.RunAsync),
        (HashWorkload.Name, HashWorkload.RunAsync),
        (GatewayWorkload.Name, GatewayWorkload.RunAsync),
        (AmqpWorkload.Name, AmqpWorkload.RunAsync),
        (OrderWorkload.Name, OrderWorkload.RunAsync),
        (FeaturesWorkload.Name, FeaturesWorkload.RunAsync),
    ];

    public static IReadOnlyList<string> Workloads { get; } = [.. All.Select(workload => workload.Name)];

    /// <summary>Those that can go through peers, too.</summary>
    public static IReadOnlyList<string> WorkloadsOfPeers { get; } =
        [PeersWorkload.Throughput, PeersWorkload.Latency, QueuesWorkload.Name, GatewayWorkload.Name, AmqpWorkload.Name];

    public static IReadOnlyList<string> Faults { get; } = [.. Fault.All.Select(fault => fault.Name)];

    public static IReadOnlyList<string> Features { get; } = [.. Feature.All.Select(feature => feature.Name)];

    /// <exception cref="LoadFailedException">The cluster lost, doubled or changed a message, or came to a halt.</exception>
    public static async Task RunAsync(BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(output);
        if (options.HasPeers)
        {
            string[] own = [.. options.Workloads.Where(name => name is QueuesWorkload.Name or GatewayWorkload.Name or AmqpWorkload.Name)];
            if (options.Workloads.Count > own.Length)
            {
                await PeersWorkload.RunAsync(options, output, cancellationToken);
            }

            foreach (string name in own.Distinct(StringComparer.Ordinal))
            {
                await All.Single(workload => workload.Name == name).Run(options, output, cancellationToken);
                output.EndTables();
            }

            return;
        }

        if (options.Workloads.Count == 0)
        {
            await OverviewWorkload.RunAsync(options, output, cancellationToken);
        }

        foreach (string name in options.Workloads)
        {
            await All.Single(workload => workload.Name == name).Run(options, output, cancellationToken);
            output.EndTables();
        }
    }

    /// <summary>As <see cref="BenchOptions.IsWarmedFirst"/> says.</summary>
    internal static async Task WarmUpAsync(string what, LoadGroup group, BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        if (options.IsWarmedFirst)
        {
            output.Doing($"{what}: warming up");
            await group.WarmUpAsync(cancellationToken);
        }
    }

    /// <summary>The rate given, or what the cluster takes in a closed loop.</summary>
    internal static async Task<double> SaturationAsync(string what, LoadGroup group, BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        await WarmUpAsync(what, group, options, output, cancellationToken);
        if (options.Rate is { } given)
        {
            if (!options.IsWarmedFirst)
            {
                // Open loops begin with compiled code, too.
                output.Doing($"{what}: warming up", options.WarmUp);
                await group.RunOpenLoopAsync(given / 10, TimeSpan.Zero, options.WarmUp, cancellationToken);
            }

            return given;
        }

        output.Doing($"{what}: measuring saturation", options.RunTime);
        Sustained fast = await group.RunFastAsync(options.WarmUp, options.Time, cancellationToken);
        await group.Cluster.WhenLevelAsync(group.Control, cancellationToken);
        return Math.Min(fast.CertifiedPerSecond, fast.DeliveredPerSecond);
    }
}
