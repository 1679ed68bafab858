using System.CommandLine;
using System.Text.RegularExpressions;
using Bft.Cli.Help;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests;

/// <summary>What a newcomer types without reading the help first.</summary>
public sealed class GuessingTests(RunningCluster running) : IClassFixture<RunningCluster>
{
    private TestCluster Cluster => running.Cluster;

    [Fact]
    public void The_help_fits_a_small_terminal_and_lists_each_present_command_once()
    {
        string[] lines = HelpOf().TrimEnd().Split('\n');
        IEnumerable<Command> commands = BftCommand.Parse([]).RootCommandResult.Command.Subcommands.Where(command => !command.Hidden);

        Assert.InRange(lines.Length, 1, 70);
        Assert.All(lines, line => Assert.InRange(line.Length, 0, 80));
        Assert.Equal(
            commands.Select(command => command.Name).Order(StringComparer.Ordinal),
            Regex.Matches(RootHelp.Commands, @"(?m)^  (\S+)").Select(line => line.Groups[1].Value).Order(StringComparer.Ordinal));
    }

    [Fact]
    public void A_gateway_with_the_name_of_a_subcommand_is_listed_after_two_hyphens()
    {
        ParseResult parse = BftCommand.Parse(["queues", "--", "purge"]);

        Assert.Null(UsageProblem.Of(parse));
        Assert.Equal("queues", parse.CommandResult.Command.Name);
    }

    [Fact]
    public void Optional_arguments_look_optional()
    {
        Assert.Contains("retry <GROUP> [<ID>...]", HelpOf("dead"), StringComparison.Ordinal);
        Assert.Contains(" queues import <FILE>", HelpOf("queues", "import"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("pubilsh news hi", "'publish'")]
    [InlineData("sub news", "'subscribe'")]
    [InlineData("groups", "'group'")]
    [InlineData("topic delete news", "'remove'")]
    [InlineData("queues delete jobs", "'remove'")]
    [InlineData("topics", "'topic list'")]
    [InlineData("dead drop mill --all", "'remove'")]
    [InlineData("cursors delete news ledger", "'remove'")]
    [InlineData("subscribe news --output file", "'--out'")]
    [InlineData("evidence --export folder", "'--out'")]
    [InlineData("group reset mill --topic jobs --to latest", "'--from'")]
    [InlineData("group reset mill --topic jobs --since 1h", "'--from'")]
    [InlineData("publish rates --key EURUSD --delete", "'--remove'")]
    [InlineData("subscribe news --cursr c", "'--cursor'")]
    [InlineData("publish news --subjct a", "'--subject'")]
    [InlineData("publish news hi --jsno", "'--json'")]
    public void A_slip_gets_a_suggestion(string line, string meant) =>
        Assert.Contains($"Did you mean {meant}?", UsageProblem.Of(BftCommand.Parse(line.Split(' '))), StringComparison.Ordinal);

    [Fact]
    public async Task A_queue_that_was_never_set_up_is_listed_and_names_its_failed_job()
    {
        await Cluster.OkAsync("publish", "work", "late", "--subject", "image", "--ttl", "1ms");
        await Cluster.OkAsync("publish", "work", "other", "--subject", "mail");
        await Cluster.OkAsync("publish", "work", "good", "--subject", "image", "--id", "row-1");
        await Cluster.OkAsync("publish", "work", "good", "--subject", "image", "--id", "row-1");
        await Cluster.OkAsync("publish", "work", "bad", "--subject", "image", "--id", "row-2");

        BftResult worked = await Cluster.RunAsync(
            "consume", "work", "--group", "mill", "--subject", "image", "--dedupe", "10", "--count", "2", "--retry-delay", "1h", "--exec", "grep good");
        BftResult mistyped = await Cluster.OkAsync("subscribe", "wrok", "--until-end");

        Assert.Equal((17, "good\n"), (worked.ExitCode, worked.Output));
        Assert.Matches("job [0-9a-f]{8}:4:0 from client with the id 'row-2' failed", worked.Error);
        Assert.Contains("'wrok' does not exist yet. Its first message creates it. Did you mean 'work'?", mistyped.Error, StringComparison.Ordinal);
        Assert.Equal("mill", Assert.Single((await Cluster.OkAsync("group", "list", "--json")).Events).GetProperty("name").GetString());
        Assert.Matches(@"(?s)\nwork .*\n\* ", (await Cluster.OkAsync("topic", "list", "wo")).Output);
        Assert.Equal(5, (await Cluster.OkAsync("subscribe", "work", "--from", "1h", "--until-end")).Output.Count(letter => letter == '\n'));
    }

    [Fact]
    public async Task A_topic_that_a_key_may_not_read_is_not_called_missing()
    {
        await Cluster.OkAsync("topic", "add", "secret", "--publish", "client", "--read", "admin");
        await Cluster.OkAsync("publish", "secret", "hello");

        BftResult refused = await Cluster.RunAsync("export", "secret", "--out", Cluster["secret.bft"], "--data", Cluster["unused"]);

        Assert.Equal(10, refused.ExitCode);
        Assert.DoesNotContain(" yet.", refused.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_client_goes_by_its_short_and_its_full_name()
    {
        await Cluster.OkAsync("client", "add", "bob");
        await Cluster.OkAsync("send", "bob@default", "hello", "--identity", "bob@default");

        Assert.Equal("hello", (await Cluster.OkAsync("inbox", "--identity", "bob", "--count", "1", "--raw")).Output);
        Assert.Equal("hello", (await Cluster.OkAsync("subscribe", "inbox/bob", "-i", "bob", "--from", "bob:0", "-n", "1", "--raw")).Output);
        Assert.Contains("belongs to bob@default", (await Cluster.RunAsync("inbox", "--identity", "bob@acme")).Error, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_worker_that_knows_only_a_short_name_puts_dead_letters_where_its_group_finds_them()
    {
        using TestCluster fresh = new();
        await fresh.StartAsync(0, 1, 2, 3);
        await fresh.OkAsync("publish", "jobs", "bad");
        await fresh.OkAsync("group", "add", "mill@default", "--members", "client");

        BftResult worked = await fresh.RunAsync(
            "consume", "jobs", "--group", "mill", "--count", "1", "--max-deliver", "1", "--exec", "false", "--data", fresh["unused"]);

        Assert.Equal(17, worked.ExitCode);
        Assert.Contains("moved to dead/mill@default.", worked.Error, StringComparison.Ordinal);
        Assert.Equal("bad", (await fresh.OkAsync("subscribe", "dead/mill@default", "--count", "1", "--raw")).Output);
    }

    [Fact]
    public async Task A_key_in_a_folder_of_its_own_is_not_tied_to_the_current_context()
    {
        using TestCluster dev = new();
        (string, string)[] home = [("XDG_CONFIG_HOME", dev["config"])];
        await BftProcess.RunAsync(default, ["context", "add", "dev", "--cluster", dev.Yaml], home);

        BftResult free = await BftProcess.RunAsync(default, ["identity", "carol", "--out", dev["carol"]], home);
        BftResult tied = await BftProcess.RunAsync(default, ["identity", "dave", "--out", dev["dave"], "--context", "dev"], home);

        Assert.Equal(0, (await Cluster.RunAsync(free.OutputBytes, "client", "add", "--from", "-")).ExitCode);
        Assert.NotEqual(0, (await Cluster.RunAsync(tied.OutputBytes, "client", "add", "--from", "-")).ExitCode);
        Assert.Contains("valid only in the cluster of", tied.Error, StringComparison.Ordinal);
    }

    private static string HelpOf(params string[] command)
    {
        using StringWriter output = new();
        BftCommand.Parse([.. command, "--help"]).Invoke(new InvocationConfiguration { Output = output });
        return output.ToString();
    }
}
