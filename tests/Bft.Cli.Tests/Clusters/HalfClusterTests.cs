using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Clusters;

[Trait("Category", "Long")]
public sealed class HalfClusterTests
{
    [Fact]
    public async Task A_command_that_waits_for_the_directory_names_only_the_missing_witnesses()
    {
        using TestCluster cluster = new();
        await cluster.StartAsync(0, 1);

        string[] commands = ["send bob -m hello", "inbox", "consume jobs --group mill"];
        BftResult[] results = await Task.WhenAll(commands.Select(line => cluster.RunAsync([.. line.Split(' '), "-t", "20"])));

        Assert.All(results, result =>
        {
            Assert.True(result.ExitCode == 12, result.ToString());
            Assert.Contains("refused", result.ToString(), StringComparison.Ordinal);
            Assert.DoesNotContain("Witness 0", result.ToString(), StringComparison.Ordinal);
        });
    }

    [Fact]
    public async Task A_longer_timeout_lets_a_change_of_the_directory_wait_for_frozen_witnesses()
    {
        using TestCluster cluster = new();
        await cluster.StartAsync(0, 1, 2);
        await BftProcess.ShellAsync($"kill -STOP {cluster.Witness(2).Id}");

        Task<BftResult> adding = cluster.OkAsync("topic", "add", "late", "--timeout", "120");
        await Task.Delay(TimeSpan.FromSeconds(25));
        Assert.False(adding.IsCompleted, adding.Exception?.Message);
        await BftProcess.ShellAsync($"kill -CONT {cluster.Witness(2).Id}");

        Assert.Contains("late", (await adding).Output, StringComparison.Ordinal);
    }
}
