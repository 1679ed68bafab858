using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Bft.Cli.Dashboard;
using Bft.Cli.Dashboard.Answers;
using Bft.Cli.Queues;
using Bft.Cli.Tests.Output;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Queues;

public sealed class QueuesTests
{
    [Fact]
    public async Task The_newest_report_of_the_gateways_own_key_is_shown_with_escaped_names()
    {
        using TestCluster cluster = new(hasDirectory: false, "edge", "other", "purge");
        await cluster.StartAsync(0, 1, 2, 3);
        await PublishAsync("other", Report("2020-01-03T00:00:00Z", "forged"));
        Assert.StartsWith("No gateway", (await cluster.OkAsync("queues", "-i", "other")).Output, StringComparison.Ordinal);

        // The older report is stored last and in another stream, as that of a replaced process can be.
        await PublishAsync("edge", Report("2020-01-02T00:00:00Z", @"red\u001b[31m"));
        await PublishAsync("edge", Report("2020-01-01T00:00:00Z", "replaced"), "--data", cluster["second"]);
        BftResult result = await cluster.OkAsync("queues", "-i", "other");
        JsonElement[] events = await EventTests.EventsAsync(cluster, ["queues", "edge", "-i", "other"]);

        Assert.Matches(@"edge \(overdue\) +/ +red\\x1b\[31m +1,200 +3 +2", result.Output);
        Assert.Contains("no room for 7 of", result.Output, StringComparison.Ordinal);
        Assert.Equal([null, "red\e[31m"], events.Select(one => one.TryGetProperty("name", out JsonElement name) ? name.GetString() : null));
        Assert.Equal(1, (await cluster.RunAsync("queues", "nobody", "-i", "other")).ExitCode);

        Task PublishAsync(string identity, string report, params string[] more) =>
            cluster.OkAsync(["publish", "gateway-status/edge", "--message", report, "-i", identity, .. more]);

        static string Report(string time, string name) => $$"""
            {"time":"{{time}}","running":true,"omitted":7,
             "queues":[{"vhost":"/","name":"{{name}}","durable":true,"ready":1200,"unacked":3,"consumers":2}]}
            """;
    }

    [Theory]
    [InlineData(true, 1, 119, "running")]
    [InlineData(true, 1, 121, "overdue")]
    [InlineData(true, 0, 9999, "running")]
    [InlineData(false, 1, 9999, "stopped")]
    public void Only_a_running_gateway_with_queues_can_be_overdue(bool isRunning, int queues, int age, string state) =>
        Assert.Equal(state, ReportOf(isRunning, queues, age).State);

    [Fact]
    public void The_dashboard_shows_the_longest_queues_in_the_order_of_the_report()
    {
        QueuesAnswer answer = QueueViews.PageOf([ReportOf(isRunning: true, queues: 60, age: 0)], hasMoreGateways: false);
        JsonNode page = JsonNode.Parse(AnswerJson.Serialize(answer))!;

        Assert.Equal(Enumerable.Range(10, 50), page["queues"]!.AsArray().Select(row => (int)(long)row!["ready"]!));
        Assert.Equal(@"q\x1b10", (string?)page["queues"]![0]!["name"]);
        Assert.True((bool)page["hasMore"]!);
    }

    private static GatewayReport ReportOf(bool isRunning, int queues, int age)
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        IEnumerable<string> rows = Enumerable.Range(0, queues).Select(i =>
            $$"""{"vhost":"/","name":"q\u001b{{i}}","durable":true,"ready":{{i}},"unacked":0,"consumers":0}""");
        string json = $$"""
            {"time":"{{now.AddSeconds(-age):O}}","running":{{(isRunning ? "true" : "false")}},"omitted":0,
             "queues":[{{string.Join(',', rows)}}]}
            """;
        return GatewayReport.TryParse("gateway", Encoding.UTF8.GetBytes(json), now)!;
    }
}
