using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Text;
using Bft.Cli.Processes;
using Bft.Cli.Tests.Support;
using Bft.Style.Tests;

namespace Bft.Cli.Tests.Monitoring;

public sealed class MonitoringTests
{
    private static readonly string Deploy = Path.Combine(Repository.Root, "deploy");

    [ProgramFact("promtool")]
    [Trait("Category", "Long")]
    public void The_alert_rules_pass_their_tests() =>
        Assert.Null(OutsideProgram.ErrorOf("promtool", "test", "rules", Path.Combine(Deploy, "alerts.test.yml")));

    [ProgramFact("prometheus")]
    public async Task Prometheus_scrapes_four_witnesses_and_alerts_when_two_are_stopped()
    {
        int[] ports = [.. FreePorts.Take(5)];
        using TestCluster cluster = new() { NodeOptions = index => ["--metrics", $"127.0.0.1:{ports[index]}"] };
        await cluster.StartAsync(0, 1, 2, 3);
        await cluster.OkAsync("publish", "news", "hello");
        string settings = cluster.Write("prometheus.yml", Encoding.UTF8.GetBytes($$"""
            global: {scrape_interval: 2s, evaluation_interval: 1s}
            rule_files: ['{{Path.Combine(Deploy, "alerts.yml")}}']
            scrape_configs:
              - {job_name: bft, static_configs: [{targets: [{{string.Join(", ", ports[..4].Select(port => $"'127.0.0.1:{port}'"))}}]}]}
            """));
        ProcessStartInfo start = BftProcess.StartInfo(
            [$"--config.file={settings}", $"--storage.tsdb.path={cluster["tsdb"]}", $"--web.listen-address=127.0.0.1:{ports[4]}"]);
        start.FileName = "prometheus";
        using BftProcess prometheus = BftProcess.Start(start);
        await prometheus.SeenAsync("ready to receive web requests");
        using HttpClient http = new();

        await UntilAsync("""count(bft_certification_seconds_count == 1) > 2 and sum(bft_state{state="serving"}) == 4 and sum(bft_peer_connected) == 12""");
        await UntilAsync("""absent(ALERTS{alertname="BftQuorumLost"})""");
        cluster.Witness(2).Terminate();
        cluster.Witness(3).Terminate();
        await UntilAsync("""ALERTS{alertname="BftQuorumLost", alertstate="firing"}""");

        prometheus.Terminate();
        await prometheus.EndAsync();

        async Task UntilAsync(string query)
        {
            using CancellationTokenSource limit = new(TimeSpan.FromMinutes(2));
            string url = $"http://127.0.0.1:{ports[4]}/api/v1/query?query={Uri.EscapeDataString(query)}";
            while (!(await http.GetStringAsync(url, limit.Token)).Contains("\"value\"", StringComparison.Ordinal))
            {
                await Task.Delay(250, limit.Token);
            }
        }
    }

    [Fact]
    public async Task Witnesses_and_commands_send_metrics_and_spans_to_a_collector()
    {
        string address = $"http://127.0.0.1:{FreePorts.Take(1)[0]}/";
        using HttpListener collector = new() { Prefixes = { address } };
        collector.Start();
        ConcurrentQueue<string> received = new();
        _ = Task.Run(async () =>
        {
            while (await collector.GetContextAsync() is { } call)
            {
                received.Enqueue($"{call.Request.Url!.AbsolutePath} {await new StreamReader(call.Request.InputStream, Encoding.Latin1).ReadToEndAsync()}");
                call.Response.Close();
            }
        });
        (string, string)[] settings =
        [
            ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf"), ("OTEL_METRIC_EXPORT_INTERVAL", "200"), ("OTEL_BSP_SCHEDULE_DELAY", "200"),
            ("OTEL_EXPORTER_OTLP_ENDPOINT", address),
        ];
        using TestCluster cluster = new();
        await cluster.StartAsync(1, 2, 3);
        using BftProcess witness = BftProcess.Start(BftProcess.StartInfo(["node", "--cluster", cluster.Yaml, "--index", "0"], settings));
        using BftProcess publisher = BftProcess.Start(BftProcess.StartInfo(["publish", "news", "-l", "-", "-c", cluster.Yaml, "-t", "100"], settings));
        await publisher.Input.WriteLineAsync("hello");

        foreach ((string path, string text) in ((string, string)[])
            [("/v1/traces", "certify news"), ("/v1/traces", "send news"), ("/v1/metrics", "bft_streams"), ("/v1/metrics", "messaging.client.sent.messages")])
        {
            await Deadline.UntilAsync(
                () => received.Any(call => call.StartsWith(path, StringComparison.Ordinal) && call.Contains(text, StringComparison.Ordinal)),
                () => $"{path} got no '{text}'. {witness.Written()} {publisher.Written()}");
        }
    }
}
