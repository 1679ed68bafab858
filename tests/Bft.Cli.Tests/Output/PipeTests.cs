using System.Text;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Output;

/// <summary>A message counts as read only when it has left the pipe.</summary>
[Collection(RunningClusterCollection.Name)]
[Trait("Platform", "Linux")]
public sealed class PipeTests(RunningCluster running)
{
    /// <summary>Ends when there is something to read, and reads nothing.</summary>
    private const string DeadReader = "{ until read -t 0; do sleep 0.05; done; sleep 0.5; }";

    private readonly TestCluster _cluster = running.Cluster;

    [Theory]
    [InlineData("unread-1", "subscribe unread-1 --cursor ledger")]
    [InlineData("unread-2", "subscribe unread-2 --cursor ledger --out /dev/stdout")]
    [InlineData("unread-3", "consume unread-3")]
    public async Task R3_what_a_dead_reader_left_in_the_pipe_comes_again(string topic, string command)
    {
        await _cluster.RunAsync(Encoding.UTF8.GetBytes("1\n2\n3\n"), "publish", topic, "--lines", "-");

        BftResult result = await ShellAsync($"$BFT {command} --raw --count 3 | {DeadReader}; $BFT {command} --raw --count 3 -t 30 | cat");

        Assert.True(result.Output == "1\n2\n3\n", result.ToString());
    }

    [Fact]
    public async Task A_job_that_the_reader_took_before_it_ended_is_acknowledged()
    {
        await _cluster.RunAsync(Encoding.UTF8.GetBytes("1\n2\n"), "publish", "taken", "--lines", "-");

        BftResult result = await ShellAsync("for run in 1 2; do $BFT consume taken --raw | { read job; echo $job; }; done");

        Assert.True(result.Output == "1\n2\n", result.ToString());
    }

    [Fact]
    public async Task A_signal_ends_the_wait_for_a_reader_and_commits_nothing()
    {
        await _cluster.OkAsync("publish", "stuck", "kept");

        BftResult result = await ShellAsync("""
            mkfifo stuck.pipe; exec 3<>stuck.pipe
            $BFT subscribe stuck --cursor ledger --raw >&3 &
            until read -t 0 -u 3; do sleep 0.05; done
            kill $!; wait $!; echo $?
            $BFT subscribe stuck --cursor ledger --raw --count 1 -t 30
            """);

        Assert.True(result.Output == "143\nkept", result.ToString());
    }

    private Task<BftResult> ShellAsync(string script) => BftProcess.ShellAsync($"cd {_cluster.Root}\n{script}", ("BFT_CLUSTER", _cluster.Yaml));
}
