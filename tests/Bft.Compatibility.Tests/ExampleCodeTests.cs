using System.Text.RegularExpressions;
using Bft.Client;

namespace Bft.Compatibility.Tests;

/// <summary>The C# code in a released README and docs/client.md compiles and runs with today's library.</summary>
public sealed partial class ExampleCodeTests
{
    private const string Rate = "EURUSD 1.0842";

    /// <summary>The examples of later releases name their receipt otherwise, and end with other messages.</summary>
    private const string FirstRelease = "94b9a2b";

    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public async Task The_README_publishes_proves_and_reads_a_message(string release)
    {
        await using ProcessCluster cluster = await StartNewClusterAsync();
        string source = await File.ReadAllTextAsync(new Fixture(release).PathOf("examples/readme.cs.txt"));

        await AssertPrintsAsync(cluster, source, [Rate]);

        string receipt = release == FirstRelease ? "rate.receipt" : "quote.receipt";
        await File.WriteAllTextAsync(cluster.Folder.PathOf("rate.txt"), Rate);
        await cluster.RunAsync(Programs.Bft, ["verify", receipt, "--payload", "rate.txt"]);
    }

    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public async Task The_client_guide_publishes_and_reads_its_messages(string release)
    {
        await using ProcessCluster cluster = await StartNewClusterAsync();

        await AssertPrintsAsync(cluster, await ClientGuideAsync(release), await DeliveriesAsync(cluster, release));
    }

    /// <summary>The guide's two read loops never end, so the code after one runs only without that loop.</summary>
    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public async Task The_code_after_the_endless_loops_of_the_client_guide_runs(string release)
    {
        await using ProcessCluster cluster = await StartNewClusterAsync();
        string source = await ClientGuideAsync(release);
        Assert.Equal(2, ReadLoop().Count(source));

        await AssertPrintsAsync(cluster, ReadLoop().Replace(source, "", 1), await DeliveriesAsync(cluster, release));

        ChildProcess withoutLoops = await ConsoleProgram.StartAsync(cluster, ReadLoop().Replace(source, ""));
        await withoutLoops.FinishAsync(cluster.Timeout);
        await using BftClient client = cluster.Folder.Connect();
        string proven = release == FirstRelease ? $"in rates: {Rate}" : "published 1 message(s) in rates.";
        Assert.Equal([$"{client.Identity} {proven}"], withoutLoops.Output);
    }

    private static Task<string> ClientGuideAsync(string release) =>
        File.ReadAllTextAsync(new Fixture(release).PathOf("examples/client.cs.txt"));

    /// <summary>The guide publishes its rate, each line of rates.log, and another rate.</summary>
    private static async Task<string[]> DeliveriesAsync(ProcessCluster cluster, string release)
    {
        await using BftClient client = cluster.Folder.Connect();
        string last = release == FirstRelease ? Rate : "EURUSD 1.0843";
        string[] payloads = [Rate, .. await File.ReadAllLinesAsync(cluster.Folder.PathOf("rates.log")), last];
        return [.. payloads.Select(payload => $"{client.Identity}: {payload}")];
    }

    private static async Task AssertPrintsAsync(ProcessCluster cluster, string source, string[] expected)
    {
        ChildProcess program = await ConsoleProgram.StartAsync(cluster, source);
        await cluster.UntilAsync("all is printed", () => program.HasExited || program.Output.Length >= expected.Length, []);

        // A program that ends by itself may not have passed on its last lines yet.
        await (program.HasExited ? program.FinishAsync(cluster.Timeout) : program.KillAsync());

        Assert.Equal(expected, program.Output);
    }

    private static async Task<ProcessCluster> StartNewClusterAsync()
    {
        ProcessCluster cluster = new(TimeSpan.FromMinutes(10));
        try
        {
            await cluster.InitAsync(Programs.Bft);
            await File.WriteAllLinesAsync(cluster.Folder.PathOf("rates.log"), ["GBPUSD 1.2710", "USDJPY 149.31"]);
            await cluster.StartWitnessesAsync();
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    [GeneratedRegex(@"^await foreach .*?^}\n", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex ReadLoop();
}
