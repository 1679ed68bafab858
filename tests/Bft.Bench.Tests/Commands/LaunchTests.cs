using System.Diagnostics;
using Bft.Cli;
using Bft.Cli.Tests.Support;

namespace Bft.Bench.Tests.Commands;

/// <summary>How `bft` finds and starts `bft-bench`.</summary>
public sealed class LaunchTests : IDisposable
{
    private static readonly string Bench = Path.Combine(AppContext.BaseDirectory, "bft-bench");

    private readonly TemporaryDirectory _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("--json", "plan", "--witnesses", "3")]
    [InlineData("plan", "--witnesses", "3", "--json")]
    [InlineData("-q", "--json", "bench", "--witnesses", "3")]
    public async Task Shared_options_may_stand_before_or_after_the_command(params string[] arguments)
    {
        BftResult result = await BftProcess.RunAsync(arguments);

        Assert.Equal((int)ExitCode.Usage, result.ExitCode);
        Assert.Contains("from 4 to 64", Assert.Single(result.Events).GetProperty("message").GetString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("bft")]
    [InlineData("bft-bench")]
    public async Task A_hint_names_the_program_that_the_user_started(string program)
    {
        BftResult result = await RunAsync(Path.Combine(AppContext.BaseDirectory, program), ["bench", "--bogus"]);

        Assert.Contains($" {program} bench --help", result.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Without_the_program_bft_says_how_to_install_it()
    {
        BftResult result = await RunAsync(CopyOfBft(), ["bench"], ("PATH", ""), ("DOTNET_CLI_HOME", _folder.Root));

        Assert.Equal((int)ExitCode.Machine, result.ExitCode);
        Assert.Contains("dotnet tool install", result.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("path")]
    [InlineData(".dotnet/tools")]
    public async Task The_program_is_found_in_the_PATH_and_in_the_tool_folder(string place)
    {
        File.CreateSymbolicLink(Path.Combine(Directory.CreateDirectory(_folder[place]).FullName, "bft-bench"), Bench);

        BftResult result = await RunAsync(CopyOfBft(), ["plan", "--help"], ("PATH", _folder["path"]), ("DOTNET_CLI_HOME", _folder.Root));

        Assert.Equal(0, result.ExitCode);
        Assert.Contains("--bandwidth", result.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData((int)ExitCode.Interrupted)]
    [InlineData((int)ExitCode.Terminated)]
    [Trait("Category", "Long")]
    public async Task A_signal_to_bft_stops_the_benchmark_and_leaves_no_file_behind(int code)
    {
        ProcessStartInfo start = BftProcess.StartInfo(["bench", "throughput", "--size", "100", "--seconds", "300"], ("TMPDIR", _folder.Root));
        start.Environment.Remove("DOTNET_EnableDiagnostics"); // The runtime's own sockets have to go too.
        using BftProcess bft = BftProcess.Start(start);
        await Deadline.UntilAsync(
            () => Directory.EnumerateFiles(_folder.Root, "*.journal", SearchOption.AllDirectories).Any(),
            () => "No witness has started.");

        Action signal = code == (int)ExitCode.Interrupted ? bft.Interrupt : bft.Terminate;
        signal();

        Assert.Equal(code, (await bft.EndAsync()).ExitCode);
        Assert.Empty(Directory.EnumerateFileSystemEntries(_folder.Root));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_witnesses_run_the_program_that_the_variable_names()
    {
        string[] arguments = ["bench", "receipt", "--seconds", "0.2", "--warm-up", "0.2"];
        (string, string) variable = ("BFT_BENCH_PROGRAM", _folder["other"]);
        BftResult missing = await RunAsync(Bench, arguments, variable);
        Assert.Equal((int)ExitCode.Usage, missing.ExitCode);
        Assert.Contains("is not a file", missing.Error, StringComparison.Ordinal);

        await File.WriteAllTextAsync(_folder["other"], $"#!/bin/sh\necho $1 >>\"$0.log\"\nexec '{Bench}' \"$@\"\n");
        Assert.Null(OutsideProgram.ErrorOf("chmod", "+x", _folder["other"]));

        Assert.Equal(0, (await RunAsync(Bench, arguments, variable)).ExitCode);
        Assert.Equal(["init", "node", "node", "node", "node"], await File.ReadAllLinesAsync(_folder["other.log"]));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_table_is_printed_once_and_before_the_next_workload_ends()
    {
        using BftProcess bft = BftProcess.Start(
            ["bench", "receipt", "recovery", "--rounds", "100", "--seconds", "0.5", "--warm-up", "0.2"]);

        await bft.SeenAsync("──");
        bft.Interrupt();

        BftResult result = await bft.EndAsync();
        Assert.Equal((int)ExitCode.Interrupted, result.ExitCode);
        Assert.Single(result.Output.Split('\n'), line => line.Contains("──", StringComparison.Ordinal));
    }

    private static async Task<BftResult> RunAsync(string program, string[] arguments, params (string, string)[] environment)
    {
        ProcessStartInfo start = BftProcess.StartInfo(arguments, environment);
        start.FileName = program;
        using BftProcess process = BftProcess.Start(start);
        return await process.EndAsync();
    }

    /// <summary>Copies `bft` to a folder without `bft-bench`.</summary>
    private string CopyOfBft()
    {
        string copy = Directory.CreateDirectory(_folder["copy"]).FullName;
        foreach (FileInfo file in new DirectoryInfo(AppContext.BaseDirectory).EnumerateFiles())
        {
            if (!file.Name.StartsWith("bft-bench", StringComparison.Ordinal))
            {
                file.CopyTo(Path.Combine(copy, file.Name));
            }
        }

        return Path.Combine(copy, "bft");
    }
}
