using System.Diagnostics;
using System.Net;
using Bft.Cli.Processes;
using Bft.Node.Tests.Support;
using Bft.Wire.Frames;

namespace Bft.Node.Tests.Hosting;

/// <summary>The signal is for the whole process: witnesses of other tests would read their files again, and end their calls.</summary>
[Collection(nameof(SighupHandlerTests))]
[CollectionDefinition(nameof(SighupHandlerTests), DisableParallelization = true)]
public sealed class SighupHandlerTests
{
    /// <summary>Whoever restarts a witness and reloads it at once would end it, and a service manager takes that for a clean end.</summary>
    [Fact]
    public async Task A_signal_during_the_start_counts_as_soon_as_there_is_something_to_replace()
    {
        using SighupHandler sighup = new();
        await SignalAsync();
        using SemaphoreSlim reloaded = new(0);
        for (long begun = Stopwatch.GetTimestamp(); reloaded.CurrentCount == 0; sighup.Serve(() => reloaded.Release()))
        {
            Assert.True(Stopwatch.GetElapsedTime(begun) < LocalCluster.Patience); // the signal comes on another thread
        }

        await reloaded.WaitAsync();
        await SignalAsync();
        Assert.True(await reloaded.WaitAsync(LocalCluster.Patience));
    }

    [Fact]
    public async Task What_counts_only_from_the_next_start_on_is_said()
    {
        await using LocalCluster cluster = new();
        RunningWitness witness = await cluster.StartAsync(0);
        string address = cluster.File.Witnesses[0].Address.AbsoluteUri.TrimEnd('/');
        string yaml = await File.ReadAllTextAsync(cluster.ClusterPath);
        Assert.Contains(address, yaml, StringComparison.Ordinal);

        await File.WriteAllTextAsync(cluster.ClusterPath, yaml.Replace(address, "https://127.0.0.1:1\n    unix: /run/elsewhere.sock", StringComparison.Ordinal) + "edge:\n  connectionsMax: 100\n");
        await SignalAsync();

        await witness.WhenLogged("Restart the witness to apply the changes to: the edge section, this witness's address, this witness's socket");
    }

    [Fact]
    public async Task A_failed_reload_shows_in_the_status_and_a_metric_until_one_succeeds()
    {
        await using LocalCluster cluster = new();
        IPEndPoint metrics = new(IPAddress.Loopback, FreePorts.Take(1)[0]);
        RunningWitness witness = await cluster.StartAsync(0, options => options with { Metrics = metrics });
        using TestConnection connection = new(cluster, 0);
        string yaml = await File.ReadAllTextAsync(cluster.ClusterPath);

        await File.WriteAllTextAsync(cluster.ClusterPath, yaml + "surprise: 1\n");
        await SignalAsync();
        await witness.WhenLogged("Reload failed");
        Assert.Equal((true, true, 1), await ShownAsync());

        await File.WriteAllTextAsync(cluster.ClusterPath, yaml);
        await SignalAsync();
        await witness.WhenLogged("Reloaded ");
        Assert.Equal((false, false, 0), await ShownAsync());

        async Task<(bool Flag, bool Text, double? Metric)> ShownAsync()
        {
            StatusFrame status = await connection.StatusAsync(cluster.Reader);
            bool isInText = status.Text.Contains("reload failed", StringComparison.Ordinal);
            return (status.HasReloadFailed, isInText, await Scraped.ValueAsync(metrics, "bft_reload_failed"));
        }
    }

    private static async Task SignalAsync()
    {
        using Process kill = Process.Start("sh", ["-c", $"kill -HUP {Environment.ProcessId}"]);
        await kill.WaitForExitAsync();
        Assert.Equal(0, kill.ExitCode);
    }
}
