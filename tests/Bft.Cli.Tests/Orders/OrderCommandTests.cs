using System.Text.Json;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Orders;

public sealed class OrderCommandTests(RunningCluster running) : IClassFixture<RunningCluster>
{
    private TestCluster Cluster => running.Cluster;

    [Fact]
    public async Task O7_O10_a_publisher_a_reader_and_their_proofs_have_the_same_positions()
    {
        await Cluster.OkAsync("client", "add", "orderer");
        await Cluster.OkAsync("topic", "add", "bids", "--ordered");
        await Cluster.OkAsync("publish", "bids", "early");
        using BftProcess orderer = BftProcess.Start("order", "run", "--identity", "orderer", "--cluster", Cluster.Yaml);

        BftResult published = await Cluster.OkAsync("publish", "bids", "late", "--ordered", "--receipt", Cluster["late.receipt"], "--json");
        BftResult read = await Cluster.OkAsync("subscribe", "bids", "--ordered", "--from", "1", "--until-end", "--json");
        JsonElement status = Assert.Single((await Cluster.OkAsync("order", "status", "bids", "--json")).Events);
        string order = status.GetProperty("order").GetString()!;
        await Cluster.OkAsync("export", "bids", "--out", Cluster["bids.bft"]);

        Assert.Equal(["1:0"], PositionsOf(published));
        Assert.Equal(["1:0"], PositionsOf(read));
        Assert.Equal(2, status.GetProperty("orderedBatches").GetInt32());
        Assert.Empty(status.GetProperty("absentOrderers").EnumerateArray());
        Assert.Equal(["1:0"], PositionsOf(await Cluster.OkAsync("verify", Cluster["late.receipt"], "--order", order, "--show", "--json")));
        Assert.Equal(["0:0", "1:0"], PositionsOf(await Cluster.OkAsync("verify", Cluster["bids.bft"], "--show", "--json")));
        Assert.Equal(10, (await Cluster.RunAsync("verify", Cluster["bids.bft"], "--order", new string('0', 64))).ExitCode);
        Assert.Equal(1, (await Cluster.RunAsync("subscribe", "bids", "--ordered", "--from", "3")).ExitCode);

        // The key is kept, unless its admin confirms that the order may stop.
        BftResult rotated = await Cluster.RunAsync("client", "rotate", "orderer");
        Assert.Contains("is an orderer of 'bids'", rotated.Error, StringComparison.Ordinal);

        // An export does not leave out stored messages because their cuts are gone.
        await Cluster.OkAsync("publish", "bids", "later", "--ordered");
        await Cluster.OkAsync("topic", "purge", "$bft/order/bids", "--yes");
        await Cluster.OkAsync("publish", "bids", "last", "--ordered");
        BftResult partial = await Cluster.RunAsync("export", "bids", "--out", Cluster["part.bft"]);
        Assert.Contains("--no-order", partial.Error, StringComparison.Ordinal);
        Assert.Equal((1, 10), (rotated.ExitCode, partial.ExitCode));
    }

    [Fact]
    public async Task An_edit_that_turns_off_an_order_or_a_promise_is_refused()
    {
        await Cluster.OkAsync("topic", "add", "sealed", "--append-only", "--orderers", "client");

        BftResult promise = await Cluster.RunAsync("topic", "edit", "sealed", "--append-only", "false");
        BftResult order = await Cluster.RunAsync("topic", "edit", "sealed", "--ordered", "false");

        Assert.Equal((10, 10), (promise.ExitCode, order.ExitCode));
        Assert.Contains("is append-only", promise.Error, StringComparison.Ordinal);
        Assert.Contains("--orderers none", order.Error, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task The_first_export_after_the_end_of_an_order_succeeds_without_it()
    {
        await Cluster.OkAsync("client", "add", "scribe");
        await Cluster.OkAsync("client", "add", "viewer");
        await Cluster.OkAsync("topic", "add", "ended", "--publish", "viewer", "--read", "viewer", "--orderers", "scribe", "--append-only");
        await Cluster.OkAsync("publish", "ended", "bid", "--identity", "viewer");
        await Cluster.OkAsync("topic", "edit", "ended", "--orderers", "none", "--yes");

        BftResult export = await Cluster.OkAsync("export", "ended", "--identity", "viewer", "--out", Cluster["ended.bft"]);

        Assert.Contains("no longer in the directory", export.Error, StringComparison.Ordinal);
        Assert.Equal(11, (await Cluster.RunAsync("verify", Cluster["ended.bft"])).ExitCode);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_file_retires_an_orderer_or_changes_an_order_only_on_request()
    {
        await Cluster.OkAsync("client", "add", "voter");
        await Cluster.OkAsync("topic", "add", "filed", "--orderers", "voter");
        string file = Cluster["filed.yaml"];
        await File.WriteAllTextAsync(file, (await Cluster.OkAsync("directory", "show")).Output);
        await Cluster.OkAsync("topic", "edit", "filed", "--orderers", "none", "--yes");

        Assert.Contains("pass --replace-orders", (await Cluster.OkAsync("directory", "apply", file, "--yes")).Error, StringComparison.Ordinal);
        Assert.DoesNotContain("Orderers:", (await Cluster.OkAsync("topic", "show", "filed")).Output, StringComparison.Ordinal);

        string[] lines = await File.ReadAllLinesAsync(file);
        string voter = Assert.Single(lines, line => line.Contains("name: \"voter@", StringComparison.Ordinal));
        await File.WriteAllLinesAsync(Cluster["retiring.yaml"], [.. lines.SkipWhile(line => line != "orders:"), "retiredKeys:", voter]);
        BftResult retiring = await Cluster.RunAsync("directory", "apply", Cluster["retiring.yaml"], "--replace-orders");
        Assert.Contains("is an orderer of 'filed'", retiring.Error, StringComparison.Ordinal);
        Assert.Equal(1, retiring.ExitCode);

        await Cluster.OkAsync("directory", "apply", file, "--replace-orders");
        Assert.Contains("Orderers: voter@default", (await Cluster.OkAsync("topic", "show", "filed")).Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task O11_an_admin_decides_only_about_other_organisations_that_exist()
    {
        await Cluster.OkAsync("order", "accept", "default");

        Assert.Contains("no organisation 'acme'", (await Cluster.RunAsync("order", "accept", "acme")).Error, StringComparison.Ordinal);
        Assert.Contains("always order its own", (await Cluster.RunAsync("order", "refuse", "default")).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_topic_without_an_order_is_not_read_in_order()
    {
        BftResult result = await Cluster.RunAsync("subscribe", "plain", "--ordered");

        Assert.NotEqual(0, result.ExitCode);
        Assert.Contains("--ordered", result.Error, StringComparison.Ordinal);
    }

    private static IEnumerable<string?> PositionsOf(BftResult result) => result.Events
        .Where(one => one.GetProperty("event").GetString() is "message" or "certified")
        .Select(one => one.GetProperty("orderPosition").GetString());
}
