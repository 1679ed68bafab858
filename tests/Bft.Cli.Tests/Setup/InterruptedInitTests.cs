using Bft.Cli.Clusters;
using Bft.Cli.Tests.Support;
using Bft.Configuration;

namespace Bft.Cli.Tests.Setup;

/// <summary>The commands that create keys, under failing flushes and kill -9.</summary>
public sealed class InterruptedInitTests : IDisposable
{
    private const string Witness = "witness init --address 127.0.0.1:7400 --out out";
    private const string Renames = "?rename,?renameat,?renameat2";

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [StraceTheory]
    [InlineData("init --out out", 15)]
    [InlineData(Witness, 4)]
    [InlineData("identity alice --out out", 1)]
    public async Task A_failed_flush_is_reported_and_leaves_no_file(string command, int files)
    {
        Assert.Equal(0, (await TraceAsync("-y -e trace=fsync", command)).ExitCode);
        string[] flushes = [.. File.ReadLines(_directory["trace"]).Where(line => line.Contains("fsync(", StringComparison.Ordinal))];
        Assert.Equal(files, Files().Length);
        Assert.All(
            Directory.GetDirectories(_directory.Root, "*", SearchOption.AllDirectories).Append(_directory.Root),
            directory => Assert.Contains(flushes, line => line.Contains($"<{directory}>", StringComparison.Ordinal)));
        Assert.All(
            Enumerable.Range(0, files),
            file => Assert.Contains(flushes, line => line.Contains($"{NewFiles.StagingName}/{file}>", StringComparison.Ordinal)));

        foreach (int flush in TestRun.Size([flushes.Length], Enumerable.Range(1, flushes.Length)))
        {
            Directory.Delete(_directory["out"], recursive: true);

            BftResult result = await TraceAsync($"-e trace=fsync -e inject=fsync:error=EIO:when={flush}", command);

            Assert.True(result.ExitCode == (int)ExitCode.Machine, $"flush {flush}: {result}");
            Assert.Contains("could not create the files", result.Error, StringComparison.Ordinal);
            Assert.Empty(Files());
        }
    }

    [StraceTheory]
    [InlineData("init --out out", 15)]
    [InlineData(Witness, 4)]
    [InlineData("identity alice --out out", 1)]
    public async Task After_a_kill_the_same_command_works(string command, int files)
    {
        // The list is renamed first, and then each file.
        foreach (int rename in TestRun.Size([files + 1], Enumerable.Range(1, files + 1)))
        {
            await KillAsync(command, rename);

            BftResult again = await RunAsync($"$BFT {command}");

            Assert.True(again.ExitCode == 0, $"rename {rename}: {again}");
            Assert.Equal(files, Files().Length);
            Directory.Delete(_directory["out"], recursive: true);
        }
    }

    [StraceFact]
    public async Task A_key_that_somebody_put_there_after_the_kill_is_not_removed()
    {
        await KillAsync(Witness, rename: 4);
        Assert.True(File.Exists(_directory["out/witness.key"]));
        await File.WriteAllTextAsync(_directory["out/witness.key"], "restored from a backup");

        BftResult again = await RunAsync($"$BFT {Witness}");

        Assert.Equal((int)ExitCode.Usage, again.ExitCode);
        Assert.Equal("restored from a backup", await File.ReadAllTextAsync(Assert.Single(Files())));
    }

    [Fact]
    public void A_second_command_does_not_disturb_the_first()
    {
        ClusterFolder folder = new(_directory["cluster.yaml"]);

        NewFiles.Create(_directory.Root, files =>
        {
            files.AddText(_directory["first"], "whole");
            Assert.Contains(
                "another bft command",
                Assert.Throws<CommandException>(() => ClusterMaker.Assemble(folder, "x", Array.Empty<WitnessEntry>(), [], [])).Message,
                StringComparison.Ordinal);
            return true;
        });

        Assert.Equal("whole", File.ReadAllText(Assert.Single(Directory.GetFileSystemEntries(_directory.Root))));
    }

    private async Task KillAsync(string command, int rename) => Assert.Equal(
        128 + 9, (await TraceAsync($"-e 'trace={Renames}' -e 'inject={Renames}:signal=KILL:when={rename}'", command)).ExitCode);

    private string[] Files() => Directory.GetFiles(_directory["out"], "*", SearchOption.AllDirectories);

    private Task<BftResult> TraceAsync(string options, string command) => RunAsync($"strace -f -o trace {options} $BFT {command}");

    private Task<BftResult> RunAsync(string script) => BftProcess.ShellAsync($"cd {_directory.Root}; {script}; exit $?");
}
