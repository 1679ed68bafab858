using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests;

/// <summary>The client commands on the implementation that Windows and macOS use.</summary>
[Collection(RunningClusterCollection.Name)]
[Trait("Category", "CI")]
public sealed class PortableCommandTests(RunningCluster running)
{
    private readonly TestCluster _cluster = running.Cluster;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Every_client_command_works()
    {
        BftResult result = await RunAsync("""
            {
              $BFT init --out portable --unix /run/bft
              $BFT identity bob --cluster portable
              printf 'one\ntwo\n' | $BFT publish portable --lines - --receipt portable.receipt
              $BFT verify portable.receipt
              $BFT status --timeout 30s
              $BFT evidence --timeout 30s
            } >&2
            $BFT subscribe portable --raw --cursor portable --count 1
            $BFT subscribe portable --raw --cursor portable --count 1
            """);

        Assert.True(result is { ExitCode: 0, Output: "one\ntwo\n" }, result.ToString());
    }

    [Fact]
    public async Task Output_ends_with_its_pipe_and_shares_a_file_with_the_shell()
    {
        BftResult result = await RunAsync("""
            seq 100000 | $BFT publish portable-output --lines - >&2
            $BFT subscribe portable-output --raw | head -n 1
            { echo before; $BFT subscribe portable-output --raw --count 2; echo after; } > portable.out
            cat portable.out
            """);

        Assert.True(result is { ExitCode: 0, Output: "1\nbefore\n1\n2\nafter\n" }, result.ToString());
    }

    [Fact]
    public void Only_the_commands_that_run_witnesses_need_Linux()
    {
        string[] commands =
            [.. BftCommand.Parse([]).RootCommandResult.Command.Subcommands.Select(one => one.Name)];

        Assert.All(commands, name => Assert.Null(LinuxOnlyCommands.WhyUnavailable(name, isLinux: true)));
        Assert.Equal(
            [
                "check", "client", "committee", "completion", "consume", "context", "cursors", "dashboard", "dead",
                "directory", "doctor", "encryption-key", "evidence", "export",
                "gateway", "group", "help", "identity", "inbox", "init", "journal", "lag", "order", "publish", "queues", "reply",
                "request", "send", "status", "subscribe", "topic", "verify", "witness",
            ],
            commands.Where(name => LinuxOnlyCommands.WhyUnavailable(name, isLinux: false) is null).Order());
    }

    private Task<BftResult> RunAsync(string script) => BftProcess.ShellAsync(
        $"set -e -o pipefail; cd {_cluster.Root}\n{script}", ("BFT_PLATFORM", "portable"), ("BFT_CLUSTER", _cluster.Yaml));
}
