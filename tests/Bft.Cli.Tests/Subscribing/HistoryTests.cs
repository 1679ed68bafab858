using System.Text;
using System.Text.Json;
using Bft.Cli.Subscribing;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Subscribing;

[Collection(RunningClusterCollection.Name)]
public sealed class HistoryTests(RunningCluster running)
{
    private readonly TestCluster _cluster = running.Cluster;

    [Fact]
    public async Task Reading_starts_at_a_tail_or_a_position_and_stops_at_the_end()
    {
        await PublishAsync("history", 1, 500);
        await _cluster.OkAsync("publish", "history", "last\n");
        JsonElement message = (await _cluster.OkAsync("subscribe", "history", "--until-end", "--json")).Events[498];
        string position = $"{message.GetProperty("sequence")}:{message.GetProperty("position")}";

        Assert.Equal("499\n500\nlast\n", await ReadAsync("history", "--tail", "3"));
        Assert.Equal("499\n500\nlast\n", await ReadAsync("history", "--from", position));
        Assert.Equal("499\n500\nlast\n", await ReadAsync("history", "--from", $"{message.GetProperty("stream").GetString()![..20]}:{position}"));
        Assert.Equal("", await ReadAsync("history", "--tail", "0"));
        Assert.Equal(501, (await ReadAsync("history", "--tail", "9000")).Count(letter => letter == '\n'));
        Assert.Equal(501, (await ReadAsync("history", "--since", "1h")).Count(letter => letter == '\n'));
        Assert.Equal("", await ReadAsync("never-published"));
        Assert.Contains("has no batch 9999", (await _cluster.RunAsync("subscribe", "history", "--from", "9999")).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_cursor_is_listed_measured_reset_and_deleted()
    {
        await PublishAsync("ledger", 1, 10);
        await _cluster.OkAsync("subscribe", "ledger", "--cursor", "books", "--count", "4");

        Assert.Matches("ledger +books", (await _cluster.OkAsync("cursors")).Output);
        Assert.Equal(6, await LagAsync());
        await _cluster.OkAsync("cursors", "reset", "ledger", "books", "--tail", "8");
        Assert.Equal(8, await LagAsync());
        JsonElement again = (await _cluster.OkAsync("subscribe", "ledger", "--cursor", "books", "--until-end", "--json")).Events[0];
        Assert.Equal(("3\n", true), (again.GetProperty("payload").GetString(), again.GetProperty("redelivery").GetBoolean()));
        Assert.Equal(0, await LagAsync());

        Assert.Equal(1, (await _cluster.RunAsync("cursors", "reset", "ledger", "bokos")).ExitCode);
        await _cluster.OkAsync("cursors", "remove", "ledger", "books");
        Assert.Equal(1, (await _cluster.RunAsync("lag", "ledger", "--cursor", "books")).ExitCode);

        async Task<long> LagAsync() =>
            (await _cluster.OkAsync("lag", "ledger", "--cursor", "books", "--json")).Events[0].GetProperty("messages").GetInt64();
    }

    [Fact]
    public async Task A_cursor_that_is_in_use_can_be_measured_but_not_changed()
    {
        await PublishAsync("busy", 1, 2);
        using BftProcess reader = BftProcess.Start("subscribe", "busy", "--cursor", "live", "--cluster", _cluster.Yaml);
        await reader.SeenAsync("  2");

        await _cluster.OkAsync("lag", "busy", "--cursor", "live");
        Assert.Equal(3, (await _cluster.RunAsync("cursors", "reset", "busy", "live")).ExitCode);
        Assert.Equal(3, (await _cluster.RunAsync("cursors", "remove", "busy", "live")).ExitCode);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_context_stands_for_the_cluster_until_an_option_or_a_variable_names_another()
    {
        BftResult result = await BftProcess.ShellAsync(
            $"""
            set -e; cd {_cluster.Root}
            $BFT context add here --cluster cluster --identity client -q
            cd /; $BFT publish by-context hello -q; $BFT subscribe by-context --until-end --raw -q; echo
            BFT_CLUSTER=/none $BFT topic list by-context --context here --json | sed -n 1p | cut -d, -f2
            BFT_CLUSTER=/none $BFT topic list 2>/dev/null || echo $?
            $BFT topic list --context other 2>&1 || true
            $BFT context remove here -q; $BFT topic list 2>/dev/null || echo $?
            """,
            ("XDG_CONFIG_HOME", _cluster["config"]));

        Assert.Equal("hello\n\"topic\":\"by-context\"\n1\nbft topic list: there is no context 'other'. The contexts are here.\n1\n", result.Output);
    }

    [Theory]
    [InlineData("bft subs", "subscribe")]
    [InlineData("bft cursors re", "remove reset")]
    [InlineData("bft help top", "topic")]
    [InlineData("bft subscribe news --unt", "--until-end")]
    [InlineData("bft node --log-format j", "json")]
    [InlineData("bft verify --payload ", "")]
    public async Task Bash_completes(string line, string expected)
    {
        BftResult result = await BftProcess.ShellAsync(
            "source <($BFT completion bash); COMP_POINT=${#COMP_LINE}; _bft \"$BFT\"; echo \"${COMPREPLY[*]}\"", ("COMP_LINE", line));

        Assert.Equal(expected + "\n", result.Output);
    }

    [Fact]
    public async Task Help_is_a_command_too()
    {
        Assert.Equal((await BftProcess.RunAsync("cursors", "--help")).Output, (await BftProcess.RunAsync("help", "cursors")).Output);
        Assert.Equal((0, 1), ((await BftProcess.RunAsync("help")).ExitCode, (await BftProcess.RunAsync("help", "nothing")).ExitCode));
    }

    [Theory]
    [InlineData("90m", "2026-12-24T10:30:00Z")]
    [InlineData("400d", "2025-11-19T12:00:00Z")]
    [InlineData("2026-12-24T09:15Z", "2026-12-24T09:15:00Z")]
    [InlineData("2026-12-24 09:15:30.5+01:00", "2026-12-24T08:15:30.5Z")]
    [InlineData("2026", null)]
    [InlineData("12/11/2026", null)]
    [InlineData("2027-01-01", null)]
    public void Since_takes_a_duration_or_an_unambiguous_date_in_the_past(string text, string? expected)
    {
        DateTimeOffset now = new(2026, 12, 24, 12, 0, 0, TimeSpan.Zero);
        if (expected is null)
        {
            Assert.Equal(ExitCode.Usage, Assert.Throws<CommandException>(() => StartOptions.TimeOf(text, now)).Code);
            return;
        }

        Assert.Equal(DateTimeOffset.Parse(expected, System.Globalization.CultureInfo.InvariantCulture), StartOptions.TimeOf(text, now));
    }

    private async Task<string> ReadAsync(string topic, params string[] start) =>
        (await _cluster.OkAsync(["subscribe", topic, "--until-end", "--raw", .. start])).Output;

    private Task<BftResult> PublishAsync(string topic, int first, int count) => _cluster.OkAsync(
        "publish", topic, "--lines", _cluster.Write(topic, Encoding.UTF8.GetBytes(string.Concat(Enumerable.Range(first, count).Select(i => $"{i}\n")))));
}
