using System.Diagnostics;
using System.Globalization;

namespace Bft.Amqp.Tests.Differential;

/// <summary>Random scripts give each client the same from the gateway as from RabbitMQ.</summary>
/// <remarks>
/// BFT_AMQP_SEEDS chooses other seeds, as in 1..100,250. BFT_AMQP_REPORTS names a folder for the script of each failure.
/// </remarks>
public sealed class AmqpComparisonTests(Brokers brokers, ITestOutputHelper output) : BrokerTests(brokers)
{
    private const int ScriptsAtOnce = 100;

    [RabbitFact]
    public Task Clients_receive_the_same_as_from_RabbitMQ() =>
        CompareAsync(Brokers.GatewayAsync(), TestRun.Size("1..10,634,846", "1..2000"));

    /// <summary>A difference here is a race in the scripts, and no fault of the gateway.</summary>
    [RabbitFact]
    [Trait("Category", "Long")]
    public Task RabbitMQ_plays_a_script_alike_twice() => CompareAsync(Brokers.RabbitAsync(), "1..200");

    private static Task PlayAsync(Comparison[] batch, IBroker broker, Func<Comparison, IBroker, SharedRestarts, Task> play)
    {
        SharedRestarts restarts = new(broker, batch.Length);
        return Task.WhenAll(batch.Select(comparison => Task.Run(() => play(comparison, broker, restarts))));
    }

    private static IEnumerable<int> Range(string text)
    {
        int[] ends = [.. text.Split("..").Select(seed => int.Parse(seed, CultureInfo.InvariantCulture))];
        return Enumerable.Range(ends[0], ends[^1] - ends[0] + 1);
    }

    private async Task CompareAsync<T>(Task<T> second, string defaultSeeds)
        where T : IBroker
    {
        int[] chosen = [.. (Environment.GetEnvironmentVariable("BFT_AMQP_SEEDS") ?? defaultSeeds).Split(',').SelectMany(Range)];
        (int seeds, List<(int Seed, string Report)> failures) = (chosen.Length, []);
        RabbitServer rabbit = await Brokers.RabbitAsync();
        SortedDictionary<string, int> counts = new(StringComparer.Ordinal);
        foreach (Comparison[] batch in chosen.Select(seed => new Comparison(seed)).Chunk(ScriptsAtOnce))
        {
            Stopwatch watch = Stopwatch.StartNew();
            await PlayAsync(batch, rabbit, (comparison, broker, restarts) => comparison.RecordAsync(broker, restarts));
            TimeSpan recorded = watch.Elapsed;
            await PlayAsync(batch, await second, (comparison, broker, restarts) => comparison.ReplayAsync(broker, restarts));
            output.WriteLine(
                $"From seed {batch[0].Seed}: {recorded.TotalSeconds:F1} s and {(watch.Elapsed - recorded).TotalSeconds:F1} s");
            foreach (Comparison failed in batch.Where(comparison => comparison.Failure is not null))
            {
                failures.Add((failed.Seed, failed.Failure!));
                if (Environment.GetEnvironmentVariable("BFT_AMQP_REPORTS") is { } folder)
                {
                    await File.WriteAllTextAsync(Path.Combine(folder, $"{failed.Seed}.txt"), failed.Failure);
                }
            }

            foreach ((string what, int count) in batch.SelectMany(Events).CountBy(what => what))
            {
                counts[what] = counts.GetValueOrDefault(what) + count;
            }
        }

        output.WriteLine(string.Join('\n', counts.Select(count => $"{count.Value,8} {count.Key}")));
        Assert.True(failures.Count == 0, $"These seeds fail: {string.Join(',', failures.Select(failure => failure.Seed))}\n"
            + failures.Select(failure => failure.Report).MinBy(report => report.Length));
        Assert.True(seeds < 20 || counts["basic.deliver"] > 30 * seeds, "The scripts deliver too little to show anything.");
        Assert.True(seeds < 20 || counts["dead letter"] > seeds, "The scripts have too few dead letters to show anything.");
        Assert.True(counts.GetValueOrDefault("script cut short") <= 1 + (seeds / 10), "Too many scripts end early.");
    }

    /// <summary>Names what has happened in a script, for the counts that show how much the scripts cover.</summary>
    private static IEnumerable<string> Events(Comparison comparison)
    {
        Command[] received = [.. comparison.Steps.SelectMany(step => step.Outcome.Received).Select(one => one.Command)];
        return
        [
            .. comparison.Steps.Select(_ => "step"),
            .. comparison.IsCutShort ? ["script cut short"] : Array.Empty<string>(),
            .. received.Select(command => command.Arguments.Has("class-id") ? $"{command}" : command.Name),
            .. received.Where(command => command.Arguments.Is("redelivered")).Select(_ => "redelivery"),
            .. received.Where(command => command.Properties.Nested("headers").Has("x-death")).Select(_ => "dead letter"),
            .. received.Where(command => command.Name == "basic.deliver" && command.Arguments.Number("delivery-tag") == 0)
                .Select(_ => "direct reply"),
        ];
    }
}
