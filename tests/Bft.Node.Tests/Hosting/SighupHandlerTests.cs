using System.Diagnostics;
using Bft.Node.Tests.Support;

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

    private static async Task SignalAsync()
    {
        using Process kill = Process.Start("kill", ["-HUP", $"{Environment.ProcessId}"]);
        await kill.WaitForExitAsync();
        Assert.Equal(0, kill.ExitCode);
    }
}
