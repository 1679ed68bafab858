using System.Diagnostics;
using Bft.Cli.Tests.Support;
using Bft.Client;
using Bft.Configuration;

namespace Bft.Cli.Tests.Witnesses;

public sealed class WatchedFileTests : IDisposable
{
    private const string Refusal = "only a regular file";

    private readonly TestCluster _cluster = new(hasDirectory: false);

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData("node --index 0 --reload-on-change", "ready on")]
    [InlineData("dashboard --port 0", "The dashboard is at")]
    [Trait("Category", "CI")]
    public async Task A_pipe_in_place_of_the_cluster_file_is_reported_and_the_next_change_applies(string command, string ready)
    {
        using BftProcess program = BftProcess.Start([.. command.Split(' '), "--cluster", _cluster.Yaml]);
        await program.SeenAsync(ready);

        await ShellAsync("mv cluster/cluster.yaml saved; mkfifo cluster/cluster.yaml");
        await program.SeenAsync(Refusal);

        await ShellAsync("mv saved cluster/cluster.yaml");
        await program.SeenAsync("Reloaded");
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task The_gateway_notices_a_key_that_changes_during_its_start_and_users_in_a_swapped_working_directory()
    {
        await _cluster.StartAsync(0, 1, 2);
        await ShellAsync("""
            mkdir now next; mkfifo now/target next/users.yaml; ln -s target now/users.yaml
            hash=$(echo secret | "$BFT" gateway password --iterations 10000)
            echo "users: [{name: ann, password: '$hash'}]" > users.yaml
            """);
        ProcessStartInfo start = BftProcess.StartInfo(
            ["gateway", "--cluster", _cluster.Yaml, "--topic", "t", "--mqtt", "127.0.0.1:0", "--users", "users.yaml"]);
        start.WorkingDirectory = _cluster["now"];
        using BftProcess gateway = BftProcess.Start(start);

        // The pipe holds the gateway after it has read its key.
        await ShellAsync("{ echo >> cluster/clients/client/identity.key; cat users.yaml; } > now/target");
        await gateway.SeenAsync("identity.key has changed");
        await ShellAsync("mv users.yaml now/target");
        await gateway.SeenAsync("Reloaded");
        await ShellAsync("mv now old; mv next now");
        await gateway.SeenAsync(Refusal);
    }

    [Fact]
    public async Task A_client_reports_a_file_that_is_gone_before_its_watch_begins_and_then_a_pipe()
    {
        string reason = "";
        await using BftClient client = BftClient.Connect(new BftClientOptions
        {
            Cluster = ClusterFile.Load(_cluster.Yaml),
            KeyFile = _cluster.Folder.ClientKey("client"),
            WatchedClusterFile = _cluster["gone.yaml"],
            OnNotice = notice =>
            {
                if (notice is ClusterFileRejected rejected)
                {
                    reason = rejected.Reason;
                }
            },
        });

        await Deadline.UntilAsync(() => reason.Contains("no such file", StringComparison.Ordinal), () => reason);
        await ShellAsync("mkfifo gone.yaml");
        await Deadline.UntilAsync(() => reason.Contains(Refusal, StringComparison.Ordinal), () => reason);
    }

    private async Task ShellAsync(string script)
    {
        BftResult result = await BftProcess.ShellAsync($"set -e; cd \"$ROOT\"\n{script}", ("ROOT", _cluster.Root));
        Assert.True(result.ExitCode == 0, result.ToString());
    }
}
