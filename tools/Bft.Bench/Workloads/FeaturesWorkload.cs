using System.Text;
using Bft.Bench.Features;
using Bft.Bench.Load;
using Bft.Bench.Measuring;
using Bft.Bench.Results;
using Bft.Cli.Output;

namespace Bft.Bench;

/// <summary>Measures what each feature costs through each interface, over all processes, and sorts by the ratio to the library.</summary>
internal static class FeaturesWorkload
{
    public const string Name = "features";

    /// <summary>A bulk run grows until it has this size or its feature's count, or lasts a fifth of the time for a figure.</summary>
    private const int BytesMax = 32_000_000;

    /// <summary>It also lasts so many times as long as a run with one message, so that it measures more than its start.</summary>
    private const int StartsMin = 10;

    private static readonly TimeSpan Slack = TimeSpan.FromMinutes(10);

    public static async Task RunAsync(BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        List<Row> rows = [];
        foreach (Feature feature in Feature.All.Where(feature => options.Features.Contains(feature.Name)))
        {
            output.Doing($"{Name}: {feature.Name}, starting the cluster");
            using CancellationTokenSource limit = Monotonic.Time.StartTimeout((10 * options.Time) + Slack, cancellationToken);
            try
            {
                await using Stage stage = await Stage.StartAsync(options.Witnesses, feature.IsOrdered, limit.Token);
                foreach (int size in options.Sizes.Count > 0 ? options.Sizes : [100, 1_000_000])
                {
                    rows.AddRange(await MeasureAsync(stage, feature, LineOf(size, options.Seed), options, output));
                }
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                throw new LoadFailedException($"The runs of the feature '{feature.Name}' came to a halt.");
            }
        }

        foreach (Row row in rows.OrderByDescending(row => row.Cost.Microseconds / row.Library.Microseconds))
        {
            output.Measured(new BenchCase(Name, row.Name,
            [
                new("cpuMicroseconds", "processor (µs)", row.Cost.Microseconds, "N1"),
                new("timesLibrary", "times the library", row.Cost.Microseconds / row.Library.Microseconds, "N1"),
                new("messagesPerSecond", "messages/s", row.Cost.PerSecond, "N1"),
            ]));
        }
    }

    private static byte[] LineOf(int size, int seed)
    {
        byte[] bytes = new byte[Math.Max(size, Payloads.SizeMin)];
        new Payloads(seed, bytes.Length).Write(0, bytes);
        return Encoding.ASCII.GetBytes(Convert.ToHexString(bytes)[^(size - 1)..] + "\n");
    }

    private static async Task<List<Row>> MeasureAsync(Stage stage, Feature feature, byte[] line, BenchOptions options, IBenchOutput output)
    {
        List<Row> rows = [];

        // The bulk runs come first, because they also compile the code.
        foreach (bool isBulk in (bool[])[true, false])
        {
            Cost? library = null;
            foreach (Use use in feature.Uses.Where(use => use.HasBulk || !isBulk))
            {
                string name = $"{feature.Name}, {use.Interface}, {Amounts.Size(line.Length)}, {(isBulk ? "in bulk" : "alone")}";
                output.Doing($"{Name}: {name}");
                Cost cost = isBulk
                    ? await InBulkAsync(stage, use, line, Math.Clamp(BytesMax / line.Length, 1, feature.CountMax), options.Time / 5)
                    : await AloneAsync(stage, use, line, options.Rounds);
                library ??= cost;
                rows.Add(new Row(name, cost, library));
            }
        }

        return rows;
    }

    private static async Task<Cost> InBulkAsync(Stage stage, Use use, byte[] line, int countMax, TimeSpan enough)
    {
        // The first run opens what the others keep, and may be slow for that.
        await CostOfAsync(stage, use, new Messages(line, 1));
        Cost start = await CostOfAsync(stage, use, new Messages(line, 1));
        double seconds = Math.Max(enough.TotalSeconds, StartsMin / start.PerSecond);
        for (int count = Math.Max(1, countMax / 1024); ; count = Math.Min(4 * count, countMax))
        {
            Cost cost = await CostOfAsync(stage, use, new Messages(line, count));
            if (count == countMax || count / cost.PerSecond >= seconds)
            {
                return cost;
            }
        }
    }

    private static async Task<Cost> AloneAsync(Stage stage, Use use, byte[] line, int rounds)
    {
        List<Cost> costs = [];
        for (int round = 0; round < rounds; round++)
        {
            costs.Add(await CostOfAsync(stage, use, new Messages(line, 1)));
        }

        return new Cost(FaultyWorkload.Median(costs.Select(cost => cost.Microseconds)), FaultyWorkload.Median(costs.Select(cost => cost.PerSecond)));
    }

    private static async Task<Cost> CostOfAsync(Stage stage, Use use, Messages messages)
    {
        Func<Task> run = await use.Prepare(stage, messages);
        double before = stage.CpuSeconds;
        long begun = Monotonic.Now;
        await run();
        double seconds = Monotonic.SecondsSince(begun);
        return new Cost((stage.CpuSeconds - before) * 1e6 / messages.Count, messages.Count / seconds);
    }

    /// <param name="Microseconds">The processor time for a message.</param>
    /// <param name="PerSecond">The messages in a second.</param>
    private sealed record Cost(double Microseconds, double PerSecond);

    private sealed record Row(string Name, Cost Cost, Cost Library);
}
