using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Orders;

[Trait("Category", "CI")]
public sealed class OrderOutageTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task Commands_about_an_order_wait_for_stopped_witnesses_as_long_as_their_timeout_says()
    {
        using TestCluster cluster = new("client", "orderer");
        await cluster.StartAsync(0, 1, 2, 3);
        await cluster.OkAsync("topic", "add", "bids", "--ordered");
        using BftProcess orderer = BftProcess.Start("order", "run", "--identity", "orderer", "--cluster", cluster.Yaml);
        await cluster.OkAsync("publish", "bids", "one", "--ordered", "--identity", "client");
        cluster.Stop(0, 1);
        string[][] commands =
        [
            ["order", "status", "bids", "--identity", "client"],
            ["order", "approve", "bids", "--identity", "orderer"],
            ["order", "finish", "bids"],
            ["order", "accept", "default"],
            ["publish", "bids", "two", "--ordered", "--identity", "client"],
            ["export", "bids", "--out", cluster["bids.bft"], "--identity", "client"],
        ];

        BftResult[] impatient = await Task.WhenAll(commands.Select(command => cluster.RunAsync([.. command, "--timeout", "3"])));
        Task<BftResult>[] patient = [.. commands.Select(command => cluster.OkAsync([.. command, "--timeout", "90"]))];
        await Task.Delay(TimeSpan.FromSeconds(7));
        await cluster.StartAsync(0, 1);
        await Task.WhenAll(patient);

        Assert.All(impatient, result => Assert.True(result.ExitCode is 12 or 20, result.ToString()));
        Assert.Contains("Witness 1", impatient[4].Error, StringComparison.Ordinal);
    }
}
