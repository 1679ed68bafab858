using Bft.Cli.Tests.Support;
using Bft.Node;
using Bft.Style.Tests;

namespace Bft.Cli.Tests;

public sealed class UsageTests
{
    [Theory]
    [InlineData("bogus", "unknown command 'bogus'. Try: bft --help")]
    [InlineData("bogus news", "unknown command 'bogus'")]
    [InlineData("publish", "TOPIC")]
    [InlineData("publish news --bogus", "unknown option '--bogus'")]
    [InlineData("publish --bogus", "unknown option '--bogus'")]
    [InlineData("publish news --message hello world", "Put quotes around")]
    [InlineData("publish news --timeout 5x", "'5x' is not a valid duration")]
    [InlineData("subscribe news --from somewhere", "somewhere")]
    [InlineData("init --witnesses many", "--witnesses takes a number, not 'many'")]
    [InlineData("init --witnesses 3", "from 4 to 64")]
    [InlineData("init --port 65534", "65537")]
    [InlineData("init --host no:host", "is not a valid host")]
    [InlineData("init --port 0", "must be from 1 to 65535")]
    [InlineData("init --host a --host b", "not 2 times")]
    [InlineData("init --client a/b", "is not a valid client name")]
    [InlineData("init --client ..", "is not a valid client name")]
    [InlineData("init --client a --client a", "the same name was given twice")]
    [InlineData("identity a/b --out x", "is not a valid client name")]
    [InlineData("identity alice", "BFT_CLUSTER")]
    [InlineData("publish news --message x", "BFT_CLUSTER")]
    [InlineData("publish news --message x --cluster /nonexistent/cluster.yaml", "bft init")]
    [InlineData("publish news --lines /nonexistent --cluster x", "no such file")]
    [InlineData("publish news --lines / --cluster x", "/ is a directory")]
    [InlineData("publish news --lines a --message b", "use only one of")]
    [InlineData("publish news --lines - --encoding klingon", "'klingon' is not a known encoding")]
    [InlineData("publish news --lines /a\n\u001b[2J\u202e", @"/a\x0a\x1b[2J\u202e: no such file")]
    [InlineData("subscribe news --raw --json", "use only one of")]
    [InlineData("subscribe news --from cursor", "--cursor NAME")]
    [InlineData("subscribe news --count 0", "at least 1")]
    [InlineData("verify", "FILE")]
    [InlineData("status", "BFT_CLUSTER")]
    [InlineData("demo --input /nonexistent", "no such file")]
    public async Task What_is_wrong_with_the_command_line_is_said_with_exit_code_1(string arguments, string problem)
    {
        BftResult result = await BftProcess.RunAsync(arguments.Split(' '));

        Assert.Equal((int)ExitCode.Usage, result.ExitCode);
        Assert.Contains(problem, result.Error + result.Output, StringComparison.Ordinal);
    }

    /// <summary>What a shell makes of a variable that is not set.</summary>
    [Theory]
    [InlineData("--cluster", "status", "--cluster", "")]
    [InlineData("--receipt", "publish", "news", "--message", "x", "--receipt", "", "--cluster", "x")]
    [InlineData("--data", "node", "--data", "")]
    [InlineData("FILE", "verify", "")]
    public async Task An_empty_word_names_no_file(string what, params string[] arguments)
    {
        BftResult result = await BftProcess.RunAsync(arguments);

        Assert.Equal((int)ExitCode.Usage, result.ExitCode);
        Assert.Contains($"{what} is empty", result.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_parse_error_points_to_the_help_of_its_command()
    {
        BftResult result = await BftProcess.RunAsync("publish");

        Assert.Contains("bft publish --help", result.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_parse_error_is_an_event_too()
    {
        BftResult result = await BftProcess.RunAsync("publish", "--json");

        System.Text.Json.JsonElement error = Assert.Single(result.Events);
        Assert.Equal(("error", (int)ExitCode.Usage), (error.GetProperty("event").GetString(), error.GetProperty("code").GetInt32()));
    }

    [Fact]
    public async Task What_stands_behind_two_dashes_is_no_option()
    {
        BftResult result = await BftProcess.RunAsync("publish", "--message", "x", "--", "--odd-topic");

        Assert.Contains("BFT_CLUSTER", result.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Receipts_never_replace_what_is_to_be_published()
    {
        using TemporaryDirectory folder = new();
        string lines = folder.Write("lines", "one\n"u8);
        File.CreateSymbolicLink(folder["link"], lines);

        BftResult result = await BftProcess.RunAsync("publish", "news", "--lines", lines, "--receipt", folder["link"], "--cluster", "x");

        Assert.Equal((int)ExitCode.Usage, result.ExitCode);
        Assert.Contains("would overwrite", result.Error, StringComparison.Ordinal);
        Assert.Equal("one\n", await File.ReadAllTextAsync(lines));
    }

    [Fact]
    public async Task Without_a_command_there_is_help()
    {
        BftResult result = await BftProcess.RunAsync();

        Assert.Equal((int)ExitCode.Usage, result.ExitCode);
        Assert.Contains("Examples:", result.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("init")]
    [InlineData("identity")]
    [InlineData("witness")]
    [InlineData("check")]
    [InlineData("node")]
    [InlineData("publish")]
    [InlineData("subscribe")]
    [InlineData("verify")]
    [InlineData("status")]
    [InlineData("evidence")]
    [InlineData("demo")]
    public async Task Each_command_has_help_with_examples(string command)
    {
        BftResult result = await BftProcess.RunAsync(command, "--help");

        Assert.Equal(0, result.ExitCode);
        Assert.Contains($"bft {command}", result.Output[result.Output.IndexOf("Examples:", StringComparison.Ordinal)..], StringComparison.Ordinal);
        Assert.Contains("--json", result.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_help_and_the_page_have_the_one_table_of_exit_codes()
    {
        BftResult help = await BftProcess.RunAsync("help", "exit-codes");
        string page = await File.ReadAllTextAsync(Path.Combine(Repository.Root, "docs", "reference", "cli.md"));

        foreach ((ExitCode code, string meaning) in ExitCodes.Table)
        {
            Assert.Contains($"{(int)code,3}  {meaning}", help.Output, StringComparison.Ordinal);
            Assert.Contains($"| {(int)code} | {meaning} |", page, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void The_table_has_each_code_once()
    {
        Assert.Equal(Enum.GetValues<ExitCode>().Order(), ExitCodes.Table.Select(row => row.Code));

        // The node's numbers are the command line's, or their names would say something else.
        Assert.All(
            typeof(NodeExitCode).GetFields().Select(field => (int)field.GetRawConstantValue()!),
            code => Assert.True(Enum.IsDefined((ExitCode)code), $"{code} has no row."));
    }
}
