using System.Text.RegularExpressions;
using Bft.Client;

namespace Bft.Compatibility.Tests;

/// <summary>The C# code in a released README and docs/client.md compiles and runs with today's library.</summary>
public sealed partial class ExampleCodeTests
{
    private const string Rate = "EURUSD 1.0842";

    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public async Task The_README_publishes_proves_and_reads_a_message(string release)
    {
        await using ProcessCluster cluster = await StartNewClusterAsync();
        string source = await File.ReadAllTextAsync(new Fixture(release).PathOf("examples/readme.cs.txt"));

        await AssertPrintsAsync(cluster, source, [Rate]);

        await File.WriteAllTextAsync(cluster.Folder.PathOf("rate.txt"), Rate);
        await cluster.RunAsync(Programs.Bft, ["verify", "rate.receipt", "--payload", "rate.txt"]);
    }

    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public async Task The_client_guide_publishes_and_reads_its_messages(string release)
    {
        await using ProcessCluster cluster = await StartNewClusterAsync();

        await AssertPrintsAsync(cluster, await ClientGuideAsync(release), await DeliveriesAsync(cluster));
    }

    /// <summary>The guide's two read loops never end, so the code after one runs only without that loop.</summary>
    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public async Task The_code_after_the_endless_loops_of_the_client_guide_runs(string release)
    {
        await using ProcessCluster cluster = await StartNewClusterAsync();
        string source = await ClientGuideAsync(release);
        Assert.Equal(2, ReadLoop().Count(source));

        await AssertPrintsAsync(cluster, ReadLoop().Replace(source, "", 1), await DeliveriesAsync(cluster));

        ChildProcess withoutLoops = await ConsoleProgram.StartAsync(cluster, ReadLoop().Replace(source, ""));
        await withoutLoops.FinishAsync(cluster.Timeout);
        await using BftClient client = cluster.Folder.Connect();
        Assert.Equal([$"{client.Identity} in rates: {Rate}"], withoutLoops.Output);
    }

    private static Task<string> ClientGuideAsync(string release) =>
        File.ReadAllTextAsync(new Fixture(release).PathOf("examples/client.cs.txt"));

    /// <summary>The guide publishes its rate, each line of rates.log, and its rate again.</summary>
    private static async Task<string[]> DeliveriesAsync(ProcessCluster cluster)
    {
        await using BftClient client = cluster.Folder.Connect();
        string[] payloads = [Rate, .. await File.ReadAllLinesAsync(cluster.Folder.PathOf("rates.log")), Rate];
        return [.. payloads.Select(payload => $"{client.Identity}: {payload}")];
    }

    private static async Task AssertPrintsAsync(ProcessCluster cluster, string source, string[] expected)
    {
        ChildProcess program = await ConsoleProgram.StartAsync(cluster, source);
        await cluster.UntilAsync("all is printed", () => program.Output.Length >= expected.Length, [program]);
        await program.KillAsync();

        Assert.Equal(expected, program.Output);
    }

    private static async Task<ProcessCluster> StartNewClusterAsync()
    {
        ProcessCluster cluster = new(TimeSpan.FromMinutes(10));
        try
        {
            await cluster.RunAsync(Programs.Bft, ["init", "--out", "."]);
            cluster.Folder.UseFreePorts();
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
