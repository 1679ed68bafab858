using System.Diagnostics;
using System.Text;
using System.Text.Json.Nodes;
using Bft.Cli.Processes;
using Bft.Cli.Tests.Support;
using Bft.Style.Tests;

namespace Bft.Cli.Tests.Monitoring;

/// <summary>A real Prometheus with the alerts of the repository.</summary>
internal sealed class Prometheus(BftProcess process, int port) : IAsyncDisposable
{
    private readonly HttpClient _http = new();

    public static async Task<Prometheus> StartAsync(TestCluster cluster, params (string Job, int[] Ports)[] jobs)
    {
        IEnumerable<string> scrapes = jobs.Select(job =>
            $$"""{job_name: {{job.Job}}, static_configs: [{targets: [{{string.Join(", ", job.Ports.Select(port => $"'127.0.0.1:{port}'"))}}]}]}""");
        string settings = cluster.Write("prometheus.yml", Encoding.UTF8.GetBytes($$"""
            global: {scrape_interval: 2s, evaluation_interval: 1s}
            rule_files: ['{{Path.Combine(Repository.Root, "deploy", "alerts.yml")}}']
            scrape_configs: [{{string.Join(", ", scrapes)}}]
            """));
        int port = FreePorts.Take(1)[0];
        ProcessStartInfo start = BftProcess.StartInfo(
            [$"--config.file={settings}", $"--storage.tsdb.path={cluster["tsdb"]}", $"--web.listen-address=127.0.0.1:{port}"]);
        start.FileName = "prometheus";
        BftProcess process = BftProcess.Start(start);
        await process.SeenAsync("ready to receive web requests");
        return new Prometheus(process, port);
    }

    /// <summary>Waits until a query returns data.</summary>
    public async Task UntilAsync(string query)
    {
        string url = $"http://127.0.0.1:{port}/api/v1/query?query={Uri.EscapeDataString(query)}";
        for (int look = 0; !(await _http.GetStringAsync(url)).Contains("\"value\"", StringComparison.Ordinal); look++)
        {
            Assert.True(look < 480, $"There is no data for {query}");
            await Task.Delay(250);
        }
    }

    /// <summary>Returns the expression of each alert, and asserts that Prometheus has evaluated all of them without an error.</summary>
    public async Task<string[]> AlertExpressionsAsync()
    {
        JsonNode answer = JsonNode.Parse(await _http.GetStringAsync($"http://127.0.0.1:{port}/api/v1/rules"))!;
        JsonNode[] rules = [.. answer["data"]!["groups"]!.AsArray().SelectMany(group => group!["rules"]!.AsArray()).OfType<JsonNode>()];
        Assert.NotEmpty(rules);
        Assert.All(rules, rule => Assert.Equal("ok", (string)rule["health"]!));
        return [.. rules.Select(rule => (string)rule["query"]!)];
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        process.Terminate();
        await process.EndAsync();
        process.Dispose();
    }
}
