using System.Text.Json.Nodes;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Dashboard;

[Trait("Category", "CI")]
public sealed class OrderedTopicTests
{
    [Fact]
    public async Task An_ordered_topic_is_listed_in_its_order_also_while_that_is_stalled()
    {
        using TestCluster cluster = new("ann", "bob", "orderer");
        await cluster.StartAsync(0, 1, 2, 3);
        await cluster.OkAsync("topic", "add", "bids", "--ordered");
        using (BftProcess orderer = BftProcess.Start("order", "run", "--identity", "orderer", "--cluster", cluster.Yaml))
        {
            foreach (string bid in (string[])["ann 1", "bob 2", "ann 3"])
            {
                await cluster.OkAsync("publish", "bids", bid, "--ordered", "--identity", bid[..3]);
            }

            orderer.Terminate();
            await orderer.EndAsync();
        }

        await cluster.OkAsync("publish", "bids", "bob 4", "--identity", "bob");
        using ServedDashboard dashboard = await ServedDashboard.StartAsync("dashboard", "--identity", "ann", "--cluster", cluster.Yaml);
        using HttpClient http = new() { BaseAddress = new Uri(dashboard.Address, "api/") };

        JsonNode last = await GetAsync("messages?topic=bids&count=10");
        Assert.Equal(["bob 4 at ", "ann 3 at 2:0", "bob 2 at 1:0", "ann 1 at 0:0"], RowsOf(last));
        Assert.Equal(["ann 3 at 2:0", "ann 1 at 0:0"], RowsOf(await GetAsync("search?topic=bids&text=ann")));
        Assert.NotEmpty(await http.GetByteArrayAsync($"receipt?topic=bids&position={last["messages"]![0]!["position"]}"));

        await cluster.Witness(0).SeenAsync("The order of 'bids' is stalled");
        await cluster.Witness(1).SeenAsync("The order of 'bids' is stalled");
        BftResult status = await cluster.OkAsync("status", "--identity", "ann");
        Assert.Contains("✗ The order of 'bids' has been stalled", status.Output, StringComparison.Ordinal);
        Assert.Contains("bft order run", (string?)(await GetAsync("topic?topic=bids"))["whyStalled"], StringComparison.Ordinal);
        Assert.StartsWith("The order of 'bids' has been stalled", (string?)(await GetAsync("findings"))["findings"]![0]!["problem"], StringComparison.Ordinal);

        async Task<JsonNode> GetAsync(string route) => JsonNode.Parse(await http.GetStringAsync(route))!;
    }

    private static IEnumerable<string> RowsOf(JsonNode answer) =>
        answer["messages"]!.AsArray().Select(message => $"{message!["payload"]} at {message["orderPosition"]}");
}
