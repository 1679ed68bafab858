using System.Text.Json;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Proofs;

[Trait("Category", "CI")]
public sealed class AuthorTests
{
    [Fact]
    public async Task D4_a_proof_says_that_its_key_is_retired_and_that_the_directory_is_only_a_part()
    {
        using TestCluster cluster = new();
        await cluster.StartAsync(0, 1, 2, 3);
        await cluster.OkAsync("client", "add", "alice");
        await cluster.OkAsync("topic", "add", "deals", "--publish", "alice", "--read", "client");
        await cluster.OkAsync("publish", "deals", "sold", "--identity", "alice", "--receipt", cluster["receipt"]);
        await cluster.OkAsync("client", "rotate", "alice");
        await cluster.OkAsync("export", "$bft/directory", "--out", cluster["whole"]);
        await cluster.OkAsync("export", "$bft/directory", "--tail", "1", "--out", cluster["part"]);

        BftResult whole = await cluster.OkAsync("verify", cluster["receipt"], "--directory", cluster["whole"]);
        Assert.Matches(@"has given alice@default 2 keys, of which this file has \w{8} \(retired\)\. The file does not show who", whole.Output);
        BftResult shown = await cluster.OkAsync("verify", cluster["whole"], "--show");
        Assert.Matches(@"Retire the key \w{8} of alice@default\. Set the client alice@default", shown.Output);
        Assert.Empty(whole.Error);

        string[] withNames = ["verify", cluster["receipt"], "--directory", cluster["whole"], "--publisher"];
        BftResult ambiguous = await cluster.RunAsync([.. withNames, "alice"]);
        Assert.Equal(1, ambiguous.ExitCode);
        JsonElement report = (await cluster.OkAsync("verify", cluster["receipt"], "--json")).Events.Single();
        string key = report.GetProperty("streams")[0].GetProperty("publisher").GetString()!;
        Assert.Contains(key, ambiguous.Error, StringComparison.Ordinal);
        await cluster.OkAsync([.. withNames, key]);
        Assert.Equal(10, (await cluster.RunAsync([.. withNames, "client"])).ExitCode);
        Assert.Equal(1, (await cluster.RunAsync([.. withNames, "nobody"])).ExitCode);

        Assert.Equal(11, (await cluster.RunAsync("verify", cluster["receipt"], "--directory", cluster["part"])).ExitCode);
        BftResult part = await cluster.OkAsync("verify", cluster["receipt"], "--directory", cluster["part"], "--json", "--allow-partial");
        JsonElement stream = part.Events.Single().GetProperty("streams")[0];
        Assert.Equal("alice@default", stream.GetProperty("names")[0].GetString());
        Assert.True(stream.GetProperty("keyRetired").GetBoolean());
        Assert.Contains("partial export of the directory", part.Error, StringComparison.Ordinal);
    }
}
