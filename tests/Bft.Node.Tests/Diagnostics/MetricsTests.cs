using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using Bft.Cli.Processes;
using Bft.Node.Tests.Support;

namespace Bft.Node.Tests.Diagnostics;

public sealed class MetricsTests
{
    private const string Released =
        "bft_state bft_peer_connected bft_connections bft_streams bft_offenders bft_damaged_records bft_repaired_records_total "
        + "bft_recorded_batches_total bft_recorded_messages_total bft_recorded_bytes_total bft_certified_batches_total bft_commits_total "
        + "bft_journal_bytes bft_disk_free_bytes bft_disk_flush_seconds_bucket bft_signatures_total bft_verifications_total "
        + "bft_gc_pause_seconds_total process_start_time_seconds process_cpu_seconds_total process_resident_memory_bytes";

    [Fact]
    public async Task They_say_what_the_witness_has_done()
    {
        IPEndPoint address = new(IPAddress.Loopback, FreePorts.Take(1)[0]);
        await using LocalCluster cluster = new();
        await cluster.StartAsync(0, options => options with { Metrics = address });
        using HttpClient client = new() { BaseAddress = new Uri($"http://{address}"), Timeout = LocalCluster.Patience };
        Assert.Equal("recovering\n", await client.GetStringAsync("healthz"));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, (await Assert.ThrowsAsync<HttpRequestException>(() => client.GetStringAsync("readyz"))).StatusCode);
        for (int other = 1; other < 4; other++)
        {
            await cluster.StartAsync(other);
        }

        await cluster.AllAckAsync();
        using TestPublisher publisher = await new TestPublisher(cluster).ConnectAsync(0, 1, 2, 3);
        await publisher.PublishManyAsync(3);
        Assert.Equal("serving\n", await client.GetStringAsync("readyz"));
        Dictionary<string, double> metrics;
        do
        {
            // What is certified is stored a moment later.
            metrics = Parse(await client.GetStringAsync("metrics"));
        }
        while (metrics["bft_certified_batches_total"] < 3);

        Assert.Equal((1, 0), (metrics["bft_state{state=\"serving\"}"], metrics["bft_state{state=\"recovering\"}"]));
        Assert.Equal(3, metrics["bft_certified_batches_total"]);
        Assert.Equal(3, metrics["bft_recorded_batches_total"]);
        Assert.Equal(3, metrics["bft_recorded_messages_total"]);
        Assert.InRange(metrics["bft_recorded_bytes_total"], 3, metrics["bft_journal_bytes"]);
        Assert.Equal(1, metrics["bft_streams"]);
        Assert.Equal(3, metrics.Keys.Count(name => name.StartsWith("bft_peer_connected{", StringComparison.Ordinal)));
        Assert.True(metrics["bft_connections"] > 0);
        Assert.True(metrics["process_cpu_seconds_total"] > 0);
        Assert.Equal((3, 0, 3), (metrics["bft_certification_seconds_count"], metrics["bft_behind_batches"], metrics["bft_quorum"]));
        Assert.Equal(0, metrics["bft_refusals_total{reason=\"not_allowed\"}"]);
        Assert.All(["admission", "core", "journal"], stage => Assert.True(metrics[$"bft_queue_wait_seconds_count{{stage=\"{stage}\"}}"] > 0));
        Assert.All(Released.Split(' '), name => Assert.Contains(metrics.Keys, sample => sample.Split('{')[0] == name));
        double[] flushes = [.. metrics.Where(sample => sample.Key.StartsWith("bft_disk_flush_seconds_bucket{", StringComparison.Ordinal)).Select(sample => sample.Value)];
        Assert.Equal(flushes.Order(), flushes); // each counts what those before it count
        Assert.Equal(metrics["bft_disk_flush_seconds_count"], metrics["bft_disk_flush_seconds_bucket{le=\"+Inf\"}"]);
        Assert.InRange(metrics["bft_disk_flush_seconds_sum"], 1e-9, Environment.TickCount64 / 1e3 * flushes.Max());
        using HttpResponseMessage elsewhere = await client.GetAsync(new Uri("/", UriKind.Relative));
        Assert.Equal(HttpStatusCode.NotFound, elsewhere.StatusCode);
    }

    [Theory]
    [InlineData("127.0.0.1", NodeExitCode.PortTaken)]
    [InlineData("192.0.2.1", NodeExitCode.Settings)] // of a network for examples (RFC 5737), so of no machine
    public async Task An_address_that_cannot_be_had_ends_the_start(string address, int exitCode)
    {
        await using LocalCluster cluster = new();
        await cluster.StartAsync(0);
        NodeOptions options = cluster.OptionsOf(1) with { Metrics = new IPEndPoint(IPAddress.Parse(address), cluster.File.Witnesses[0].Address.Port), Log = TextWriter.Null };

        NodeFailure failure = await Assert.ThrowsAsync<NodeFailure>(() => NodeHost.RunAsync(options, CancellationToken.None)).WaitAsync(LocalCluster.Patience);

        Assert.Equal(exitCode, failure.ExitCode);
        Assert.Contains("--metrics", failure.Message, StringComparison.Ordinal);
    }

    /// <summary>Each sample after its TYPE, as readers of the format demand.</summary>
    private static Dictionary<string, double> Parse(string page)
    {
        Dictionary<string, double> samples = [];
        string? name = null;
        string part = "";
        foreach (string line in page.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            if (line.StartsWith("# TYPE ", StringComparison.Ordinal))
            {
                name = line.Split(' ')[2];
                part = line.EndsWith("histogram", StringComparison.Ordinal) ? "_(?:bucket|sum|count)" : "";
            }
            else if (!line.StartsWith('#'))
            {
                Match sample = Regex.Match(line, $"^({name}{part}(?:{{[^}}]+}})?) ([0-9.eE+-]+)$");
                Assert.True(sample.Success, line);
                samples.Add(sample.Groups[1].Value, double.Parse(sample.Groups[2].Value, CultureInfo.InvariantCulture));
            }
        }

        return samples;
    }
}
