using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Bft.Cli.Processes;
using Bft.Cli.Tests.Gateway;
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
        int[] ports = [.. FreePorts.Take(4)];
        using TestCluster cluster = new() { NodeOptions = index => ["--metrics", $"127.0.0.1:{ports[index]}"] };
        await cluster.StartAsync(0, 1, 2, 3);
        await cluster.OkAsync("publish", "news", "hello");
        await using Prometheus prometheus = await Prometheus.StartAsync(cluster, ("bft", ports));

        await prometheus.UntilAsync(
            """count(bft_certification_seconds_count == 1) > 2 and sum(bft_state{state="serving"}) == 4 and sum(bft_peer_connected) == 12""");
        await prometheus.UntilAsync("""absent(ALERTS{alertname="BftQuorumLost"})""");
        cluster.Witness(2).Terminate();
        cluster.Witness(3).Terminate();
        await prometheus.UntilAsync("""ALERTS{alertname="BftQuorumLost", alertstate="firing"}""");
    }

    [ProgramFact("prometheus")]
    public async Task Each_panel_and_each_alert_has_data_and_follows_a_group()
    {
        int[] ports = [.. FreePorts.Take(8)];
        using TemporaryDirectory store = new();
        File.SetUnixFileMode(
            store.Write("credentials", "[default]\naws_access_key_id = a\naws_secret_access_key = b\n"u8), UnixFileMode.UserRead);
        string tiering = store.Write("tiering.yaml", Encoding.UTF8.GetBytes(
            $"{{endpoint: 'http://127.0.0.1:{ports[7]}', bucket: history, prefix: w0, localBytes: 1GiB, credentialsFile: credentials}}"));
        using TestCluster cluster = new()
        {
            NodeOptions = index => ["--metrics", $"127.0.0.1:{ports[index]}", .. index == 0 ? (string[])["--tiering", tiering] : []],
        };
        await cluster.StartAsync(0, 1, 2, 3);
        await cluster.OkAsync("client", "add", "orderer");
        await cluster.OkAsync("group", "add", "mill", "--members", "*");
        await cluster.OkAsync("topic", "add", "jobs", "--publish", "*", "--read", "*", "--until-done", "mill", "--retain-bytes", "1MB");
        await cluster.OkAsync("publish", "jobs", "bad");
        await cluster.RunAsync("consume", "jobs", "-g", "mill", "-n", "1", "--max-deliver", "1", "--exec", "false");
        await cluster.OkAsync("publish", "jobs", "--file", cluster.Write("large", RandomNumberGenerator.GetBytes(700_000)));
        using BftProcess orderer = BftProcess.Start("order", "run", "-i", "orderer", "-c", cluster.Yaml, "--metrics", $"127.0.0.1:{ports[4]}");
        using TestGateway gateway = await new TestGateway(
            cluster, ["--topic", "news", "--amqp", "127.0.0.1:0", "--metrics", $"127.0.0.1:{ports[5]}", .. TestGateway.TlsFor(cluster, days: 3)]).StartAsync();
        using BftProcess doctor = BftProcess.Start("doctor", "-i", "admin", "-c", cluster.Yaml, "--metrics", $"127.0.0.1:{ports[6]}");
        await using Prometheus prometheus = await Prometheus.StartAsync(cluster, ("bft", ports[..4]), ("others", ports[4..7]));

        IEnumerable<string> metrics = Regex.Matches(Repository.Text("deploy/alerts.yml"), "bft_[a-z_]+").Select(match => match.Value);
        IEnumerable<string> panels = JsonNode.Parse(Repository.Text("deploy/grafana.json"))!["panels"]!.AsArray()
            .SelectMany(panel => panel!["targets"]?.AsArray() ?? []).Select(target => (string)target!["expr"]!);
        foreach (string query in metrics.Concat(panels).Distinct())
        {
            await prometheus.UntilAsync(query.Replace("$__rate_interval", "1m", StringComparison.Ordinal));
        }

        // An alert has data only while it fires. With `bool`, a comparison has data whenever its two sides match.
        foreach (string alert in await prometheus.AlertExpressionsAsync())
        {
            await prometheus.UntilAsync(Regex.Replace(alert, " (==|<|>|>=) ", "$0bool ").Replace(" unless ", " and ", StringComparison.Ordinal));
        }

        await prometheus.UntilAsync("""ALERTS{alertname="BftCertificateExpiring"} and on () ALERTS{alertname="BftDeadLetters", group="mill"}""");
        await prometheus.UntilAsync("""bft_group_open_jobs{topic="jobs"} == 1 and bft_group_oldest_job_seconds > 0""");
        await cluster.OkAsync("dead", "remove", "mill", "--all");
        await cluster.OkAsync("consume", "jobs", "-g", "mill", "-n", "1", "--exec", "true");
        await prometheus.UntilAsync("""bft_group_open_jobs == 0 and on () absent(bft_doctor_findings{kind="dead-letters"})""");
        foreach (BftProcess process in (BftProcess[])[doctor, orderer])
        {
            process.Terminate();
            Assert.Equal(0, (await process.EndAsync()).ExitCode);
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
