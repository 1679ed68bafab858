using Bft.Cli.Tests.Gateway;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Commands;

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

    private async Task<string> OkAsync(string line) => (await running.Cluster.OkAsync(line.Split(' '))).Output;
}
