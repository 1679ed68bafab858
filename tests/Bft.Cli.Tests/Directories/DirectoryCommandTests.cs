using Bft.Cli.Tests.Gateway;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Directories;

/// <summary>The other commands after an admin's change. The manual's tests run the admin's own commands.</summary>
public sealed class DirectoryCommandTests(RunningCluster running) : IClassFixture<RunningCluster>
{
    [Fact]
    public async Task A_rotated_client_keeps_its_cursor()
    {
        await OkAsync("client add carol");
        await OkAsync("topic add rotated --publish client --read carol");
        await running.Cluster.RunAsync("one\ntwo\n"u8.ToArray(), "publish", "rotated", "--lines", "-");
        await OkAsync("subscribe rotated --cursor ledger --count 1 --identity carol");

        await OkAsync("client rotate carol");

        Assert.Contains("ledger", await OkAsync("cursors --identity carol"), StringComparison.Ordinal);
        Assert.Equal("two\n", await OkAsync("subscribe rotated --cursor ledger --count 1 --raw --identity carol"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_gateway_starts_without_one_of_its_topics_and_says_so()
    {
        await OkAsync("client add dave");
        await OkAsync("topic add closed --publish client --read client");

        using TestGateway gateway = await new TestGateway(running.Cluster, "--topic", "closed", "-i", "dave").StartAsync();

        await gateway.Process.SeenAsync("cannot serve a topic yet");
    }

    [Fact]
    public async Task A_topic_with_publishers_of_its_own_gets_no_other_readers_unasked()
    {
        await OkAsync("client add erin");

        Assert.Contains("with --read", await FailAsync("topic add secret --publish erin"), StringComparison.Ordinal);
        Assert.Contains("with --read", await FailAsync("topic add secret --publish erin --add-read erin"), StringComparison.Ordinal);
        await OkAsync("topic add secret --publish erin,client --dry-run");
        await OkAsync("topic add secret --publish erin --read erin");
    }

    [Fact]
    public async Task A_change_that_deletes_stored_messages_asks_first()
    {
        await OkAsync("client add fay");
        await OkAsync("send fay unread");
        await OkAsync("topic add logs/* --retain-age 30d");
        await OkAsync("topic add logs/kept --retain-age none");
        await OkAsync("publish logs/kept one");
        await OkAsync("topic edit logs/* --retain-age 3s");
        string file = running.Cluster.Write("short.yaml", "topics: {logs/kept: {read: [client], retainBytes: 1}}"u8);

        Assert.Contains("inbox/fay@default: 1 message", await FailAsync("client remove fay"), StringComparison.Ordinal);
        string[] deleting = ["topic edit logs/kept --retain-age 3s", "topic remove logs/kept --keep-messages", $"directory apply {file}"];
        foreach (string line in deleting)
        {
            Assert.Matches("(?s)logs/kept: .* 1 message.*--yes", await FailAsync(line));
        }

        await OkAsync("topic edit logs/kept --retain-age 3d --retain-bytes 1MB");
        Assert.Equal("one", await OkAsync("subscribe logs/kept --until-end --raw"));
        await OkAsync("client remove fay --yes");
    }

    private async Task<string> FailAsync(string line)
    {
        BftResult result = await running.Cluster.RunAsync(line.Split(' '));
        Assert.True(result.ExitCode == (int)ExitCode.Usage, result.ToString());
        return result.Error;
    }

    private async Task<string> OkAsync(string line) => (await running.Cluster.OkAsync(line.Split(' '))).Output;
}
