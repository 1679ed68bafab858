using System.Net;
using System.Net.Sockets;
using Bft.Node.Tests.Support;
using Bft.Sim;

namespace Bft.Node.Tests.Replication;

public sealed class DialFailuresTests
{
    [Fact]
    public void Each_cause_is_logged_once_in_ten_minutes_and_a_peer_cannot_flood_the_log()
    {
        List<string> lines = [];
        DialFailures failures = new(1, new MessageLogger(lines.Add));

        failures.OnFailed("host:1", "refused", 0);
        failures.OnFailed("host:1", "refused", FailureCauses.RepeatMs - 1);
        Assert.Equal(["Cannot reach peer 1 at host:1: refused"], lines);

        for (int i = 0; i < 100; i++)
        {
            failures.OnFailed("host:1", $"words {i}", FailureCauses.RepeatMs);
        }

        Assert.Equal(1 + FailureCauses.LinesMax, lines.Count);

        failures.OnConnected();
        failures.OnFailed("host:1", "refused", FailureCauses.RepeatMs);
        Assert.Equal(2 + FailureCauses.LinesMax, lines.Count);
    }

    [Fact]
    public void The_last_line_names_the_present_cause_also_if_it_returns_or_follows_many_others()
    {
        List<string> lines = [];
        DialFailures failures = new(1, new MessageLogger(lines.Add));

        foreach (string reason in (string[])["refused", "wrong pin", "refused", "timed out", "banned"])
        {
            failures.OnFailed("host:1", reason, 0);
            Assert.EndsWith(reason, lines[^1], StringComparison.Ordinal);
        }

        failures.OnFailed("host:1", "another cluster", FailureCauses.PauseMs);
        Assert.EndsWith("another cluster", lines[^1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_log_names_a_wrong_pin_another_cluster_and_a_closed_port()
    {
        await using LocalCluster cluster = new();
        string yaml = await File.ReadAllTextAsync(cluster.ClusterPath);
        string own = $"{cluster.ClusterPath}.own";
        await File.WriteAllTextAsync(own, yaml
            .Replace(cluster.File.Witnesses[1].Pin.ToString(), new string('a', 64), StringComparison.Ordinal)
            .Replace("nonce: \"0", "nonce: \"1", StringComparison.Ordinal));
        await Task.WhenAll(cluster.StartAsync(1), cluster.StartAsync(2));

        RunningWitness witness = await cluster.StartAsync(0, options => options with { ClusterFile = own });

        await witness.WhenLogged($"{Prefix(cluster, 1)}The witness presented a TLS key with the pin {cluster.File.Witnesses[1].Pin}");
        await witness.WhenLogged($"{Prefix(cluster, 2)}The witness has the cluster id {cluster.Committee.Cluster}");
        await witness.WhenLogged(Prefix(cluster, 3));
        Assert.Matches($"{Prefix(cluster, 3)}.*refused", witness.Log);
    }

    [Fact]
    public async Task Peers_are_dialled_through_the_proxy_and_one_that_stays_silent_is_a_timeout()
    {
        await using LocalCluster cluster = new();
        using TcpListener proxy = new(IPAddress.Loopback, 0);
        proxy.Start();

        RunningWitness witness = await cluster.StartAsync(0, options => options with
        {
            Proxy = new Uri($"http://{proxy.LocalEndpoint}"),
            Edge = options.Edge with { HelloTimeout = TimeSpan.FromSeconds(2) },
        });

        string? request = null;
        while (request is null)
        {
            using TcpClient dialled = await proxy.AcceptTcpClientAsync().WaitAsync(LocalCluster.Patience);
            using StreamReader reader = new(dialled.GetStream());
            request = await reader.ReadLineAsync();
        }

        Assert.Contains(request, cluster.File.Witnesses.Skip(1).Select(peer => $"CONNECT {peer.Address.Authority} HTTP/1.1"));
        await witness.WhenLogged($"{Prefix(cluster, 1)}Timed out");
    }

    private static string Prefix(LocalCluster cluster, int peer) =>
        $"Cannot reach peer {peer} at {cluster.File.Witnesses[peer].Address.Authority}: ";
}
