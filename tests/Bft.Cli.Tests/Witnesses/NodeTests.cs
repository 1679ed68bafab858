using System.Diagnostics;
using System.Net;
using System.Runtime.InteropServices;
using Bft.Cli.Processes;
using Bft.Cli.Tests.Support;
using Bft.Cli.Witnesses;
using Bft.Node;

namespace Bft.Cli.Tests.Witnesses;

public sealed class NodeTests : IDisposable
{
    private readonly TestCluster _cluster = new();

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public async Task It_says_that_it_is_ready_and_ends_cleanly_on_SIGTERM()
    {
        await _cluster.StartAsync(0, 1);
        await _cluster.Witness(1).SeenAsync("Connected to peer 0");

        _cluster.Witness(1).Terminate();
        BftResult result = await _cluster.Witness(1).EndAsync();

        Assert.True(result.ExitCode == 0, result.ToString());
        Assert.Contains("Stopped at commit", result.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("Lost the connection to peer", result.Output, StringComparison.Ordinal);
        Assert.All(
            result.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries),
            line => Assert.Matches(Environment.GetEnvironmentVariable("JOURNAL_STREAM") is null ? @"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z witness 1 " : "^witness 1 ", line));
    }

    [Fact]
    public async Task It_ends_with_the_input_of_whoever_started_it_so()
    {
        await _cluster.StartAsync(0);

        _cluster.Witness(0).Input.Close();

        Assert.Equal(0, (await _cluster.Witness(0).EndAsync()).ExitCode);
    }

    [Fact]
    public void What_the_command_line_says_is_what_the_witness_runs_with()
    {
        string home = _cluster.Folder.WitnessDirectory(1);

        NodeOptions usual = OptionsOf("--index", "1");
        Assert.Equal((_cluster.Yaml, _cluster.Folder.WitnessKey(1)), (usual.ClusterFile, usual.KeyFile));
        Assert.Equal((Path.Combine(home, "tls.pem"), Path.Combine(home, "tls.key"), Path.Combine(home, "data")), (usual.TlsCertificateFile, usual.TlsKeyFile, usual.DataDirectory));
        Assert.Equal((null, 16 * 1024 * 1024), (usual.Listen, usual.ScrubBytesPerSecond));

        NodeOptions byFolder = OptionsOf("--key", home);
        Assert.Equal((usual.KeyFile, usual.TlsKeyFile, usual.DataDirectory), (byFolder.KeyFile, byFolder.TlsKeyFile, byFolder.DataDirectory));

        NodeOptions chosen = OptionsOf("--key", _cluster.Folder.WitnessKey(2), "--data", "/data", "--listen", "[::1]:7400", "--scrub", "3");
        Assert.Equal((_cluster.Folder.WitnessKey(2), "/data"), (chosen.KeyFile, chosen.DataDirectory));
        Assert.Equal((new IPEndPoint(IPAddress.IPv6Loopback, 7400), 3 * 1024 * 1024), (chosen.Listen, chosen.ScrubBytesPerSecond));
        Assert.Equal(0, OptionsOf("--index", "0", "--scrub", "0").ScrubBytesPerSecond);
        Assert.Equal(ExitCode.NodeSettings, Assert.Throws<CommandException>(() => OptionsOf("--index", "0", "--scrub", "-1")).Code);

        NodeOptions OptionsOf(params string[] arguments)
        {
            using Interruption interruption = new();
            return NodeCommand.OptionsOf(new Session(BftCommand.Parse(["node", "--cluster", _cluster.Yaml, .. arguments]), interruption));
        }
    }

    [Theory]
    [InlineData("4", "witnesses 0 to 3")]
    [InlineData("-1", "witnesses 0 to 3")]
    public async Task A_witness_that_is_not_there_is_a_setting(string index, string problem)
    {
        BftResult result = await _cluster.RunAsync("node", "--index", index);

        Assert.Equal((int)ExitCode.NodeSettings, result.ExitCode);
        Assert.Contains(problem, result.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_bad_file_a_bad_address_and_a_missing_index_are_settings()
    {
        string yaml = _cluster.Write("bad.yaml", "cluster: x\nnonsense: 1\n"u8);

        BftResult file = await BftProcess.RunAsync("node", "--cluster", yaml, "--key", _cluster.Folder.WitnessKey(0));
        BftResult byIndex = await BftProcess.RunAsync("node", "--cluster", yaml, "--index", "0");
        BftResult elsewhere = await _cluster.RunAsync("node", "--index", "0", "--listen", "192.0.2.1:7400"); // RFC 5737: nobody's
        BftResult address = await _cluster.RunAsync("node", "--index", "0", "--listen", "somewhere");
        BftResult index = await _cluster.RunAsync("node");

        Assert.Equal((int)ExitCode.NodeSettings, file.ExitCode);
        Assert.Contains("nonsense", file.Error, StringComparison.Ordinal);
        Assert.Equal((int)ExitCode.NodeSettings, byIndex.ExitCode);
        Assert.Equal((int)ExitCode.NodeSettings, address.ExitCode);
        Assert.Equal((int)ExitCode.NodeSettings, elsewhere.ExitCode);
        Assert.Contains("--listen IP:PORT", elsewhere.Error, StringComparison.Ordinal);
        Assert.Equal((int)ExitCode.NodeSettings, index.ExitCode);
    }

    [Theory]
    [InlineData("--index", "0")]
    [InlineData("--key", "no-such-folder/witness.key")] // the library is looked for first
    public async Task A_libsodium_that_cannot_be_loaded_has_a_code_of_its_own(string option, string value)
    {
        // This copy of the program has a damaged libsodium. One that the system may have must not stand in for it.
        using TemporaryDirectory copy = new();
        foreach (string file in Directory.EnumerateFiles(Path.GetDirectoryName(BftProcess.Program)!))
        {
            File.Copy(file, Path.Combine(copy.Root, Path.GetFileName(file)));
        }

        string native = Directory.CreateDirectory(Path.Combine(copy.Root, "runtimes", RuntimeInformation.RuntimeIdentifier, "native")).FullName;
        await File.WriteAllTextAsync(Path.Combine(native, "libsodium.so"), "x");
        await File.WriteAllTextAsync(Path.Combine(copy.Root, "libsodium.so"), "x");
        ProcessStartInfo start = BftProcess.StartInfo(["node", "--cluster", _cluster.Yaml, option, value]);
        start.FileName = Path.Combine(copy.Root, "bft");
        using BftProcess process = BftProcess.Start(start);

        BftResult result = await process.EndAsync();

        Assert.Equal((int)ExitCode.NodeCrypto, result.ExitCode);
        Assert.Contains("libsodium", result.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_key_that_is_foreign_or_open_to_others_is_refused()
    {
        using TestCluster other = new();

        BftResult foreign = await _cluster.RunAsync("node", "--key", other.Folder.WitnessKey(0));
        File.SetUnixFileMode(_cluster.Folder.WitnessKey(0), UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.OtherRead);
        BftResult open = await _cluster.RunAsync("node", "--index", "0");

        Assert.Equal((int)ExitCode.NodeKey, foreign.ExitCode);
        Assert.Equal((int)ExitCode.NodeKey, open.ExitCode);
        Assert.Contains("chmod 600", open.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_port_or_a_directory_in_use_and_foreign_data_are_told_apart()
    {
        await _cluster.StartAsync(0);
        int port = Bft.Configuration.ClusterFile.Load(_cluster.Yaml).Witnesses[0].Address.Port;
        int free = FreePorts.Take(1)[0];

        BftResult portTaken = await _cluster.RunAsync("node", "--index", "1", "--listen", $"127.0.0.1:{port}");
        BftResult dataInUse = await _cluster.RunAsync("node", "--index", "0", "--listen", $"127.0.0.1:{free}");
        _cluster.Witness(0).Terminate();
        await _cluster.Witness(0).EndAsync();
        BftResult foreignData = await _cluster.RunAsync("node", "--index", "2", "--data", Path.Combine(_cluster.Folder.WitnessDirectory(0), "data"));

        Assert.Equal((int)ExitCode.NodePortTaken, portTaken.ExitCode);
        Assert.Equal((int)ExitCode.NodeDataInUse, dataInUse.ExitCode);
        Assert.Equal((int)ExitCode.NodeForeignData, foreignData.ExitCode);
    }
}
