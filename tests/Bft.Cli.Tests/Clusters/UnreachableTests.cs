using System.Diagnostics;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Clusters;

public sealed class UnreachableTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task Without_a_timeout_a_cluster_that_is_not_there_is_given_up_soon()
    {
        using TestCluster cluster = new();
        long begun = Stopwatch.GetTimestamp();

        BftResult[] results = await Task.WhenAll(cluster.RunAsync("publish", "news", "--message", "x"), cluster.RunAsync("subscribe", "news"));

        Assert.All(results, result => Assert.Equal((int)ExitCode.Unreachable, result.ExitCode));
        Assert.Contains("were not saved; publish them again", results[0].Error, StringComparison.Ordinal); // nothing is signed before a quorum has answered (P7)
        Assert.InRange(Stopwatch.GetElapsedTime(begun).TotalSeconds, 9, 40);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Without_a_timeout_witnesses_that_accept_a_connection_are_waited_for()
    {
        using TestCluster cluster = new();
        await cluster.StartAsync(0, 1, 2, 3);
        await cluster.OkAsync("publish", "other", "--message", "x");
        string witnesses = string.Join(' ', Enumerable.Range(0, 4).Select(index => cluster.Witness(index).Id));
        await BftProcess.ShellAsync($"kill -STOP {witnesses}");

        Task<BftResult> publishing = cluster.OkAsync("publish", "news", "--message", "late");
        Task<BftResult> reading = cluster.OkAsync("subscribe", "news", "--count", "1", "--raw");
        Task<BftResult> listing = cluster.OkAsync("client", "list");
        await Task.Delay(TimeSpan.FromSeconds(20));
        await BftProcess.ShellAsync($"kill -CONT {witnesses}");

        await Task.WhenAll(publishing, listing);
        Assert.Equal("late", (await reading).Output);
    }

    [Fact]
    public async Task The_lag_of_a_group_is_given_up_too()
    {
        using TestCluster cluster = new();
        await File.AppendAllTextAsync(cluster.Yaml, "  group/mill: {publish: [client], read: ['*']}\n");

        BftResult result = await cluster.RunAsync("lag", "jobs", "--group", "mill", "--timeout", "2s");

        Assert.Equal((int)ExitCode.Unreachable, result.ExitCode);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task What_was_signed_and_not_certified_is_finished_by_the_next_run_as_it_was_said()
    {
        using TestCluster cluster = new();
        await cluster.StartAsync(0, 1, 2, 3);
        await cluster.RunAsync("publish", "other", "--message", "x"); // The start-up check must not use up the timeout below.
        using BftProcess publishing = BftProcess.Start("publish", "news", "--lines", "-", "--cluster", cluster.Yaml, "--timeout", "12s");
        await publishing.Input.WriteAsync("one\n");
        await publishing.Input.FlushAsync();
        BftResult one = await cluster.RunAsync("subscribe", "news", "--count", "1", "--raw", "--timeout", "30s");
        await StopAsync(1, 2, 3);
        await publishing.Input.WriteAsync("two\n");
        publishing.Input.Close();
        BftResult cut = await publishing.EndAsync();

        await cluster.StartAsync(1, 2, 3);
        BftResult next = await cluster.RunAsync("publish", "news", "--message", "three");
        BftResult all = await cluster.RunAsync("subscribe", "news", "--count", "3", "--raw", "--timeout", "30s");

        Assert.Equal("one\n", one.Output);
        Assert.NotEqual(0, cut.ExitCode);
        Assert.Contains("Sent 2 messages; the first 1 got certified. The rest is in the journal, and the next publish to this topic completes it.", cut.Error, StringComparison.Ordinal);
        Assert.True(next.ExitCode == 0, next.ToString());
        Assert.Equal("one\ntwo\nthree", all.Output);

        async Task StopAsync(params int[] witnesses)
        {
            foreach (int witness in witnesses)
            {
                cluster.Witness(witness).Terminate();
                await cluster.Witness(witness).EndAsync();
            }
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Notes_are_written_with_json_too_and_not_when_quiet()
    {
        using TestCluster cluster = new();

        bool[] noted = await Task.WhenAll(IsNotedAsync("json"), IsNotedAsync("quiet"));

        Assert.Equal([true, false], noted);

        async Task<bool> IsNotedAsync(string option) =>
            (await cluster.RunAsync("publish", option, "--message", "x", "--timeout", "10s", $"--{option}"))
            .Error.Contains("to report this publisher's earlier batches", StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_second_signal_ends_it_at_once()
    {
        using TestCluster cluster = new();
        using BftProcess publishing = BftProcess.Start("publish", "news", "--message", "x", "--cluster", cluster.Yaml);
        await publishing.SeenAsync("to report this publisher's earlier batches");

        publishing.Terminate(); // for two seconds it waits for what is in flight
        publishing.Interrupt();

        Assert.DoesNotContain("Interrupted.", (await publishing.EndAsync()).Error, StringComparison.Ordinal);
    }
}
