using Bft.Client;

namespace Bft.Compatibility.Tests;

/// <summary>The C# code in a released README and docs/client.md compiles and runs with today's library.</summary>
public sealed class ExampleCodeTests(ExampleCluster shared) : IClassFixture<ExampleCluster>
{
    private const string Rate = "EURUSD 1.0842";

    /// <summary>The examples of later releases name their receipt otherwise, and end with other messages.</summary>
    private const string FirstRelease = "94b9a2b";

    /// <summary>The last release whose client guide has loops that never end.</summary>
    private const string SecondRelease = "1b4969d";

    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public async Task The_README_publishes_proves_and_reads_a_message(string release)
    {
        ProcessCluster cluster = shared.Cluster;
        Example readme = new(release, "readme");

        await AssertPrintsAsync(cluster, readme, [Rate]);

        string receipt = release == FirstRelease ? "rate.receipt" : "quote.receipt";
        await File.WriteAllTextAsync(cluster.Folder.PathOf("rate.txt"), Rate);
        await cluster.RunAsync(Programs.Bft, ["verify", receipt, "--payload", "rate.txt"]);
    }

    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public async Task The_client_guide_publishes_and_reads_its_messages(string release)
    {
        ProcessCluster cluster = shared.Cluster;
        Example guide = new(release, "client");

        await AssertPrintsAsync(cluster, guide, await DeliveriesAsync(cluster, release));
    }

    /// <summary>The guide's two read loops never end, so the code after one runs only without that loop.</summary>
    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public async Task The_code_after_the_endless_loops_of_the_client_guide_runs(string release)
    {
        ProcessCluster cluster = shared.Cluster;
        Example guide = new(release, "client");
        if (release is not (FirstRelease or SecondRelease))
        {
            // The only loop ends, so the test above has run the code after it.
            Assert.Equal(1, guide.Loops);
            return;
        }

        Assert.Equal(2, guide.Loops);

        await AssertPrintsAsync(cluster, guide with { SkippedLoops = 1 }, await DeliveriesAsync(cluster, release));

        Example rest = guide with { SkippedLoops = 2 };
        ChildProcess withoutLoops = shared.Start(rest);
        await withoutLoops.FinishAsync(cluster.Timeout);
        await using BftClient client = cluster.Folder.Connect();
        string proven = release == FirstRelease ? $"in {rest.Name}: {Rate}" : $"published 1 message(s) in {rest.Name}.";
        Assert.Equal([$"{client.Identity} {proven}"], withoutLoops.Output);
    }

    /// <summary>The guide publishes its rate, each line of rates.log, and another rate.</summary>
    private static async Task<string[]> DeliveriesAsync(ProcessCluster cluster, string release)
    {
        await using BftClient client = cluster.Folder.Connect();
        if (release is not (FirstRelease or SecondRelease))
        {
            // Later guides have no rates.log, and go on to print what their receipt proves.
            return [Rate, "EURUSD 1.0843", $"{client.Identity} in {new Example(release, "client").Name}"];
        }

        string last = release == FirstRelease ? Rate : "EURUSD 1.0843";
        string[] payloads = [Rate, .. await File.ReadAllLinesAsync(cluster.Folder.PathOf("rates.log")), last];
        return [.. payloads.Select(payload => $"{client.Identity}: {payload}")];
    }

    private async Task AssertPrintsAsync(ProcessCluster cluster, Example example, string[] expected)
    {
        ChildProcess program = shared.Start(example);
        await cluster.UntilAsync("all is printed", () => program.HasExited || program.Output.Length >= expected.Length, []);

        // A program that ends by itself may not have passed on its last lines yet.
        await (program.HasExited ? program.FinishAsync(cluster.Timeout) : program.KillAsync());

        Assert.Equal(expected, program.Output);
    }
}
