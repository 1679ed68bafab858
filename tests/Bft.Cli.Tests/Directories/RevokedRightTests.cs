using System.Text.Json;
using System.Text.RegularExpressions;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Directories;

public sealed class RevokedRightTests
{
    [Fact]
    public async Task A_command_that_takes_a_right_says_so_and_a_suggested_command_takes_none()
    {
        using TestCluster cluster = new();
        await cluster.StartAsync(0, 1, 2, 3);
        await cluster.OkAsync("client", "add", "alice");

        BftResult topic = await cluster.OkAsync("topic", "add", "news", "--publish", "alice", "--read", "client", "--dry-run");
        Assert.Contains("client loses the right to publish to news.", topic.Output, StringComparison.Ordinal);
        Assert.Equal(["client"], await RevokedByAsync("group add mill --members alice --dry-run"));
        Assert.Empty(await RevokedByAsync("group add mill --add-members alice --dry-run"));

        BftResult refused = await cluster.RunAsync("publish", "news", "one", "--identity", "alice");
        Assert.Empty(await RevokedByAsync(Regex.Match(refused.Error, "`bft (topic .*?)`").Groups[1].Value));
        await cluster.OkAsync("publish", "news", "two", "--identity", "alice");
        await cluster.OkAsync("publish", "news", "three");

        async Task<string[]> RevokedByAsync(string command)
        {
            JsonElement change = (await cluster.OkAsync([.. command.Split(' '), "--json"])).Events.Single();
            return [.. change.GetProperty("revoked").EnumerateArray().Select(right => right.GetProperty("name").ToString())];
        }
    }

    [Fact]
    public async Task A_worker_that_loses_its_right_kills_its_command_and_leaves_the_job_to_another()
    {
        using TestCluster cluster = new();
        await cluster.StartAsync(0, 1, 2, 3);
        await cluster.OkAsync("client", "add", "alice");
        await cluster.OkAsync("topic", "add", "jobs", "--publish", "client", "--read", "client,alice");
        await cluster.OkAsync("group", "add", "mill", "--members", "client,alice");
        await cluster.OkAsync("publish", "jobs", "long");
        Task<BftResult> working = cluster.RunAsync(
            "consume", "jobs", "--group", "mill", "--identity", "alice", "--max-deliver", "1", "--ack-wait", "1h",
            "--exec", $"echo $$ >'{cluster["pid"]}'; touch '{cluster["begun"]}'; exec sleep 3600");
        while (!File.Exists(cluster["begun"]) && !working.IsCompleted)
        {
            await Task.Delay(50);
        }

        await cluster.OkAsync("group", "edit", "mill", "--remove-members", "alice");

        BftResult stopped = await working;
        Assert.True(stopped.ExitCode != 0 && stopped.Error.Contains("group/mill", StringComparison.Ordinal), stopped.ToString());
        await Deadline.UntilEndedAsync(cluster["pid"]);
        Assert.Equal("long", (await cluster.OkAsync("consume", "jobs", "--group", "mill", "-n", "1", "-t", "60", "--raw")).Output);
    }
}
