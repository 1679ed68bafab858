using System.Security.Cryptography;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Commands;

/// <summary>Neither an exit code nor an acknowledgement claims more than a command has done.</summary>
[Collection(RunningClusterCollection.Name)]
public sealed class UnfinishedWorkTests(RunningCluster running)
{
    private readonly TestCluster _cluster = running.Cluster;

    [Fact]
    public async Task A_counted_worker_fails_unless_each_of_its_jobs_has_succeeded_in_the_end()
    {
        await _cluster.OkAsync("publish", "third-time", "job");
        string[] work = ["consume", "third-time", "-t", "60", "--retry-delay", "10ms", "--exec", "test $BFT_DELIVERIES = 3"];

        BftResult failed = await _cluster.RunAsync([.. work, "--count", "1"]);
        BftResult mended = await _cluster.RunAsync([.. work, "--count", "2"]);

        Assert.Equal((17, 0), (failed.ExitCode, mended.ExitCode));
        Assert.Contains("1 job failed.", failed.Error, StringComparison.Ordinal);
    }
}
