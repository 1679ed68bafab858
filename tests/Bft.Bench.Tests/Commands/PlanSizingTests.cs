using System.Text.Json;
using Bft.Bench.Planning;
using Bft.Bench.Tests.Planning;
using Bft.Cli;
using Bft.Cli.Tests.Support;

namespace Bft.Bench.Tests.Commands;

/// <summary>Runs `bft plan` for object storage and for several clusters, with costs from a file.</summary>
public sealed class PlanSizingTests : IDisposable
{
    private const string Tiered = "--cores 2 --rate 1 --size 100 --retention 100 --local-bytes 80MiB";

    private readonly TemporaryDirectory _folder = new();

    public void Dispose() => _folder.Dispose();

    /// <summary>One batch of 1 MB a second is kept for 100 days, in 823,975 segments of 10 MiB.</summary>
    [Fact]
    public async Task Amounts_and_costs_are_given_for_a_witness_and_for_the_cluster()
    {
        double body = Given.Cluster(size: 900_000).BodyBytesPerMessage;
        StageCosts costs = Given.Costs with { DiskBytesPerByte = 1, DiskBytesPerBatch = 1_000_000 - body };
        BftResult result = await RunAsync(
            "--cores 2 --rate 1 --size 900000 --retention 100 --local-bytes 80MiB --read-back 1TB --outage 10h "
                + "--price-storage 0.02 --price-egress 10/TB --price-put 1 --json",
            costs);

        Assert.Equal((0, ""), (result.ExitCode, result.Error));
        JsonElement[] storage = [.. EventsOf(result, "objectStorage")];
        Assert.Equal(["witness", "cluster"], storage.Select(one => one.GetProperty("for").GetString()));
        Assert.Equal(8640e9, Number(storage[0], "storedBytes"), 1.0);
        Assert.Equal(172.8, Number(storage[0], "storageCostPerMonth"));
        Assert.Equal(88.9, Number(storage[0], "egressCostPerMonth")); // 8.64 TB for the scrub, and 0.25 TB read back
        Assert.Equal(247_192.38, Number(storage[0], "putsPerMonth"), 2); // 2,592 GB / 10 MiB
        Assert.Equal(593_280, Number(storage[0], "listsPerMonth")); // 720 · 824
        Assert.Equal(1102.17, Number(storage[0], "costPerMonth"), 2); // 172.80 + 88.90 + 840.47
        Assert.Equal(4408.69, Number(storage[1], "costPerMonth"), 2);
        Assert.Equal(JsonValueKind.Null, storage[0].GetProperty("getCostPerMonth").ValueKind);

        JsonElement tiering = Assert.Single(EventsOf(result, "tiering"));
        Assert.Equal(38_954_432, Number(tiering, "indexMemoryBytes"), 1.0); // 32 MiB, and 320 bytes for 512 of 8,640,000 batches
        Assert.Equal(982_446_080, Number(tiering, "diskBytes"), 1.0); // 80 MiB, and twice the index
        Assert.Equal(36_982_446_080, Number(tiering, "outageDiskBytes"), 1.0);
    }

    [Fact]
    public async Task Without_prices_there_are_only_amounts_and_the_other_output_stays_as_it_is()
    {
        BftResult plain = await RunAsync("--cores 2 --rate 1 --size 100 --retention 100");
        BftResult tiered = await RunAsync($"{Tiered} --scrub 0");

        Assert.StartsWith(plain.Output, tiered.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("clusters", plain.Output, StringComparison.Ordinal);
        string added = tiered.Output[plain.Output.Length..];
        Assert.Matches(@"GET requests +720 +2,880", added);
        Assert.DoesNotContain("total cost", added, StringComparison.Ordinal);
        Assert.All(added.Split('\n'), line => Assert.True(line.TrimEnd().Length <= 80, line));
    }

    [Fact]
    public async Task A_total_names_the_prices_that_it_lacks()
    {
        BftResult result = await RunAsync($"{Tiered} --price-storage 1 --price-put 1 --price-delete 0");

        Assert.Contains("The total lacks --price-get, --price-egress.", result.Output, StringComparison.Ordinal);
    }

    /// <summary>A witness needs just over 1 ms for a message, so two cores carry almost 2,000 a second.</summary>
    [Fact]
    public async Task A_rate_beyond_a_witness_s_processors_is_spread_over_clusters()
    {
        StageCosts costs = Given.Costs with { Witness = Given.Costs.Witness with { PerMessage = 1e-3 } };

        BftResult result = await RunAsync("--cores 2 --rate 4500 --json", costs);

        JsonElement clusters = Assert.Single(EventsOf(result, "clusters"));
        Assert.Equal((3.0, 5.0), (Number(clusters, "needed"), Number(clusters, "neededAtHalfLoad")));
        Assert.Equal("witness: processors", clusters.GetProperty("limit").GetString());
        Assert.Equal(JsonValueKind.Null, clusters.GetProperty("clientLimit").ValueKind);
    }

    [Theory]
    [InlineData("--local-bytes 1GB", "Add --retention")]
    [InlineData("--local-bytes 100", "--local-bytes: '100' is not a valid size. Write a size from 64MiB")]
    [InlineData("--local-bytes -1GB", "'-1GB' is not a valid size")]
    [InlineData("--local-bytes 1GB --read-back NaN", "--read-back: 'NaN' is not a valid size")]
    [InlineData("--local-bytes 1GB --read-back 1000001TB", "to 1000000TB")]
    [InlineData("--local-bytes 1GB --outage 50d", "at most 49d")]
    [InlineData("--local-bytes 1GB --scrub -1", "--scrub must not be negative")]
    [InlineData("--local-bytes 1GB --price-get 0,4", "--price-get: '0,4' is not a valid price")]
    [InlineData("--price-storage 0.02", "--price-storage is for object storage. Add --local-bytes")]
    public async Task Bad_input_is_refused_before_anything_is_planned(string arguments, string problem)
    {
        BftResult result = await RunAsync(arguments);

        Assert.Equal(((int)ExitCode.Usage, ""), (result.ExitCode, result.Output));
        Assert.Contains(problem, result.Error, StringComparison.Ordinal);
    }

    private async Task<BftResult> RunAsync(string arguments, StageCosts? costs = null)
    {
        await File.WriteAllTextAsync(_folder["costs.json"], (costs ?? Given.Costs).ToJson());
        return await BenchProgram.RunAsync(["plan", "--costs", _folder["costs.json"], .. arguments.Split(' ')]);
    }

    private static IEnumerable<JsonElement> EventsOf(BftResult result, string kind) =>
        result.Events.Where(one => one.GetProperty("event").GetString() == kind);

    private static double Number(JsonElement one, string name) => one.GetProperty(name).GetDouble();
}
