using System.Text.Json;
using Bft.Cli.Tests.Output;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Groups;

/// <summary>`bft dead`, `bft group`, and the lag of workers.</summary>
public sealed class GroupTests
{
    [Fact]
    public async Task An_operator_lists_shows_retries_and_drops_dead_letters_and_resets_the_group()
    {
        using TestCluster cluster = new();
        await File.AppendAllTextAsync(cluster.Yaml, "  group/mill: {publish: [client], read: ['*']}\n");
        await cluster.StartAsync(0, 1, 2, 3);
        await cluster.OkAsync("publish", "jobs", "--lines", cluster.Write("jobs", "good\nbad \u001b[2J\nworse\n"u8));
        BftResult worked = await cluster.RunAsync("consume", "jobs", "--group", "mill", "--max-deliver", "1", "--count", "3", "--exec", "grep -q good");
        Assert.Equal(17, worked.ExitCode);

        JsonElement[] letters = await EventsAsync(cluster, "dead", "list", "mill");
        string[] ids = [.. letters.OrderBy(one => one.GetProperty("position").GetInt32()).Select(one => one.GetProperty("id").GetString()!)];
        Assert.Matches($@"{ids[0]} +jobs +client +1 +bad \\x1b\[2J +The command exited with code 1", (await cluster.OkAsync("dead", "list", "mill")).Output);
        Assert.EndsWith("\n\nbad \\x1b[2J\n", (await cluster.OkAsync("dead", "show", "mill", ids[0][..6])).Output, StringComparison.Ordinal);
        Assert.Equal("worse\n", (await cluster.OkAsync("dead", "show", "mill", ids[1], "--raw")).Output);
        Assert.Equal(10, (await cluster.RunAsync("dead", "remove", "mill", ids[1], "ffffffffffff")).ExitCode);

        Assert.Single(await EventsAsync(cluster, "dead", "remove", "mill", ids[0]));
        Assert.Equal(ids[1], Assert.Single(await EventsAsync(cluster, "dead", "retry", "mill", "--all")).GetProperty("id").GetString());
        Assert.Matches(@"\njobs +1 +0 +0 +\d+ \w+ ago +0\n", (await cluster.OkAsync("group", "show", "mill")).Output);
        Assert.Equal("worse\n", (await cluster.OkAsync("consume", "jobs", "--group", "mill", "--count", "1", "--raw")).Output);

        string[] reset = ["group", "reset", "mill", "--topic", "jobs", "--from", "earliest"];
        Assert.StartsWith("The reset runs 3 jobs again and skips 0 jobs.", (await cluster.OkAsync([.. reset, "--dry-run"])).Output, StringComparison.Ordinal);
        Assert.Equal(3, (await EventsAsync(cluster, reset))[0].GetProperty("repeated").GetInt32());
        Assert.Equal(3, (await cluster.OkAsync("lag", "jobs", "--group", "mill", "--json")).Events[0].GetProperty("messages").GetInt32());

        await cluster.OkAsync("consume", "jobs", "--count", "1");
        Assert.Contains("'consume' is 2 messages behind", (await cluster.OkAsync("lag", "jobs", "--name", "consume")).Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_worker_that_gets_no_job_from_its_leader_does_not_blame_the_witnesses()
    {
        using TestCluster cluster = new();
        await File.AppendAllTextAsync(cluster.Yaml, "  group/mill: {publish: [client], read: ['*']}\n");
        await cluster.StartAsync(0, 1, 2, 3);
        await cluster.OkAsync("publish", "jobs", "-m", "first");
        using BftProcess leader = BftProcess.Start("consume", "jobs", "--group", "mill", "--raw", "--cluster", cluster.Yaml);
        await leader.SeenAsync("first");

        BftResult result = await cluster.RunAsync("consume", "jobs", "--group", "mill", "--timeout", "4");

        Assert.Contains("no job arrived for 4 s", result.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("dead retry mill", 1, "either the ids of dead letters or --all")]
    [InlineData("dead remove mill 3fa9 --all", 1, "either the ids of dead letters or --all")]
    [InlineData("dead list mill", 10, "\n  \"group/mill\": {publish:")]
    [InlineData("consume jobs --group mill", 10, "\n  \"group/mill\": {publish:")]
    [InlineData("publish jobs -m x --group mill --capacity 2", 10, "\n  \"group/mill\": {publish:")]
    [InlineData("group reset mill --topic jobs --from newest", 1, "--from takes earliest, latest")]
    [InlineData("lag jobs --name nobody", 1, "no progress of a consumer 'nobody'")]
    public async Task A_mistake_is_explained_before_any_witness_is_asked(string command, int code, string sentence)
    {
        using TestCluster cluster = new(hasDirectory: false);

        BftResult result = await cluster.RunAsync(command.Split(' '));

        Assert.True(result.ExitCode == code && result.Error.Contains(sentence, StringComparison.Ordinal), result.ToString());
    }

    private static Task<JsonElement[]> EventsAsync(TestCluster cluster, params string[] arguments) => EventTests.EventsAsync(cluster, arguments);
}
