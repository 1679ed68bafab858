using Bft.Cli;
using Bft.Cli.Tests.Support;

namespace Bft.Bench.Tests.Commands;

/// <summary>These tests run `bft`, which starts the `bft-bench` beside it.</summary>
public sealed class UsageTests
{
    [Theory]
    [InlineData("bench nonsense", "nonsense")]
    [InlineData("bench --size 7", "'7' is not a valid size")]
    [InlineData("bench --size 2MiB", "'2MiB' is not a valid size")]
    [InlineData("bench --seconds soon", "'soon' is not a valid duration")]
    [InlineData("bench --rounds 0", "at least 1")]
    [InlineData("bench --witnesses 3", "from 4 to 64")]
    [InlineData("bench latency --load 101", "from 0 to 100")]
    [InlineData("bench faulty --fault mood", "mood")]
    [InlineData("bench --compare /nowhere/figures.json", "Could not read the figures")]
    [InlineData("bench faulty --peers", "--peers works only with throughput and latency")]
    [InlineData("bench --bft-smart nowhere", "--bft-smart needs --peers")]
    [InlineData("bench --peers --bft-smart nowhere", "'nowhere' is not a build of BFT-SMaRt")]
    [InlineData("plan --witnesses 65", "from 4 to 64")]
    [InlineData("plan --size 7", "'7' is not a valid size")]
    [InlineData("plan --link moon", "moon")]
    [InlineData("plan --delay soon", "'soon' is not a valid duration")]
    [InlineData("plan --rate 0", "above 0")]
    [InlineData("plan --rate 1,5", "--rate takes a number, not '1,5'")]
    [InlineData("plan --rate fast", "--rate takes a number, not 'fast'")]
    [InlineData("plan --validate --publishers some", "--publishers takes a number, not 'some'")]
    [InlineData("bench --count few", "--count takes a number, not 'few'")]
    [InlineData("plan --cluster x --witnesses 4", "Use either")]
    [InlineData("plan --cluster /nonexistent/cluster.yaml", "bft init")]
    [InlineData("plan --costs /nonexistent/costs.json", "folder does not exist")]
    public async Task What_is_wrong_with_the_command_line_is_said_with_exit_code_1(string arguments, string problem)
    {
        BftResult result = await BenchProgram.RunAsync(arguments.Split(' '));

        Assert.Equal((int)ExitCode.Usage, result.ExitCode);
        Assert.Contains(problem, result.Error + result.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("bench")]
    [InlineData("plan")]
    public async Task Each_command_has_help_with_examples(string command)
    {
        BftResult result = await BenchProgram.RunAsync(command, "--help");

        Assert.Equal(0, result.ExitCode);
        Assert.Contains($"  bft {command} ", result.Output[..result.Output.IndexOf("Options:", StringComparison.Ordinal)], StringComparison.Ordinal);
        string examples = result.Output[result.Output.IndexOf("Examples:", StringComparison.Ordinal)..];
        Assert.Contains($"bft {command}", examples, StringComparison.Ordinal);
        Assert.Contains("--json", result.Output, StringComparison.Ordinal);
    }
}
