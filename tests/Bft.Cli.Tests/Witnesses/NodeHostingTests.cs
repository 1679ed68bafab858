using System.Diagnostics;
using System.Text.Json;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Witnesses;

/// <summary>`bft node` on hosts as they are: without a home or working directory, with mounted keys and broken outputs.</summary>
[Trait("Category", "CI")]
public sealed class NodeHostingTests : IDisposable
{
    private readonly TestCluster _cluster = new();

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public async Task It_runs_on_mounted_keys_in_a_deleted_directory_logs_json_and_stops_on_SIGQUIT()
    {
        // The layout of a Kubernetes Secret.
        using BftProcess witness = Shell("""
            mkdir -m 1777 secret; mkdir -m 755 secret/..2026; ln -s ..2026 secret/..data
            for name in witness.key tls.key tls.pem; do
              install -m 444 cluster/witness-1/$name secret/..2026/${name/pem/crt}; ln -s ..data/${name/pem/crt} secret/
            done
            mkdir gone; cd gone; rmdir ../gone
            exec env --default-signal=QUIT BFT_KEY_PERMISSIONS=relaxed "$BFT" node --key "$ROOT/secret" --data "$ROOT/data" --log-format json
            """);
        await witness.SeenAsync("ready on");

        await BftProcess.ShellAsync($"kill -QUIT {witness.Id}");
        BftResult result = await witness.EndAsync();

        Assert.True(result.ExitCode == 0, result.ToString());
        Assert.All(result.Events, line => Assert.Equal(1, line.GetProperty("witness").GetInt32()));
        Assert.Equal([100, 101, 102], result.Events.Select(line => line.GetProperty("eventId").GetInt32()).Where(id => id < 104));
    }

    [Fact]
    public async Task It_reloads_on_SIGHUP_under_nohup()
    {
        using BftProcess witness = Shell("""exec nohup "$BFT" node --index 1""");
        await witness.SeenAsync("ready on");

        await BftProcess.ShellAsync($"kill -HUP {witness.Id}");
        await witness.SeenAsync("Reloaded ");
        witness.Terminate();

        Assert.Equal(0, (await witness.EndAsync()).ExitCode);
    }

    [Fact]
    public async Task A_relative_path_in_a_deleted_directory_is_explained()
    {
        using BftProcess init = Shell("""mkdir gone; cd gone; rmdir ../gone; exec "$BFT" init""");

        BftResult result = await init.EndAsync();

        Assert.Equal((int)ExitCode.Usage, result.ExitCode);
        Assert.Contains("the working directory no longer exists", result.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("exec 2>/dev/full")]
    [InlineData("mkfifo pipe; exec 2<>pipe; dd if=/dev/zero of=pipe oflag=nonblock bs=4096 2>/dev/null")]
    public async Task A_failure_keeps_its_exit_code_when_it_cannot_be_printed(string brokenOutput)
    {
        using BftProcess witness = Shell($"""{brokenOutput}; exec "$BFT" node --key missing""");

        Assert.Equal((int)ExitCode.NodeKey, (await witness.EndAsync()).ExitCode);
    }

    [Fact]
    public async Task A_failure_is_one_escaped_json_event()
    {
        BftResult result = await _cluster.RunAsync("node", "--key", "/no\u001b[2Jkey", "--log-format", "json");

        using JsonDocument line = JsonDocument.Parse(result.Error);
        Assert.Equal((int)ExitCode.NodeKey, line.RootElement.GetProperty("exitCode").GetInt32());
        Assert.Contains(@"/no\x1b[2Jkey", line.RootElement.GetProperty("reason").GetString(), StringComparison.Ordinal);
    }

    /// <summary>A user namespace gives the witness a user id that has no entry in /etc/passwd.</summary>
    [UserNamespaceFact]
    public async Task TLS_works_in_both_directions_for_a_user_without_a_home_directory()
    {
        await _cluster.StartAsync(0);

        using BftProcess witness = Shell("""exec env -u HOME unshare --map-user=54321 "$BFT" node --index 1 --key-permissions relaxed""");

        await witness.SeenAsync("Connected to peer 0");
        await _cluster.Witness(0).SeenAsync("Connected to peer 1");
    }

    [ProgramFact("prlimit")]
    public async Task The_limits_of_the_process_are_read_from_the_system()
    {
        using BftProcess witness = Shell("""DOTNET_GCHeapHardLimit=0x10000000 exec prlimit --nofile=400:400 "$BFT" node --index 0""");

        await witness.SeenAsync("The heap may use only 256 MiB");
        await witness.SeenAsync("The process may open only 400 files");
        await witness.SeenAsync(" ready ");
    }

    private BftProcess Shell(string script)
    {
        ProcessStartInfo start = BftProcess.StartInfo(
            ["-c", script], ("BFT", BftProcess.Program), ("ROOT", _cluster.Root), ("BFT_CLUSTER", _cluster.Yaml));
        (start.FileName, start.WorkingDirectory) = ("/bin/bash", _cluster.Root);
        return BftProcess.Start(start);
    }

    [AttributeUsage(AttributeTargets.Method)]
    private sealed class UserNamespaceFactAttribute : ProgramFactAttribute
    {
        public UserNamespaceFactAttribute() => Skip = OutsideProgram.SkipReason(
            "unshare with user namespaces", OutsideProgram.IsOnPath("unshare") && OutsideProgram.ErrorOf("unshare", "--map-user=54321", "true") is null);
    }
}
