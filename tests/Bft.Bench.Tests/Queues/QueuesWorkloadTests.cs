using Bft.Bench.Results;
using Bft.Bench.Tests.Peers;

namespace Bft.Bench.Tests.Queues;

/// <summary>Short runs of the workload, which check what it reports and not how fast anything is.</summary>
[Trait("Category", "Long")]
public sealed class QueuesWorkloadTests : IBenchOutput
{
    private readonly List<BenchCase> _cases = [];

    void IBenchOutput.Doing(string what, TimeSpan? time)
    {
    }

    void IBenchOutput.Noted(string sentence)
    {
    }

    void IBenchOutput.Measured(BenchCase measured) => _cases.Add(measured);

    [PeerFact("rabbitmq-server")]
    public async Task Both_queues_do_the_same_jobs_and_the_ratios_are_theirs()
    {
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(10));
        TimeSpan time = TimeSpan.FromSeconds(2);
        BenchOptions options = new() { Workloads = ["queues"], HasPeers = true, Rounds = 1, WarmUp = time, Time = time };

        await BenchRun.RunAsync(options, this, deadline.Token);

        Assert.Equal(["bft", "rabbitmq"], _cases.Select(one => one.Name));
        Assert.All(_cases, one => Assert.True(Of(one, "ackedPerSecond") > 0));
        Assert.All(_cases, one => Assert.True(Of(one, "unevenSeconds") >= Of(one, "unevenWorkSeconds")));
        Assert.Equal(Of(_cases[0], "ackedPerSecond") / Of(_cases[1], "ackedPerSecond"), Of(_cases[0], "ackedRatioToRabbitmq"), 6);
        Assert.Equal(Of(_cases[0], "unevenSeconds") / Of(_cases[1], "unevenSeconds"), Of(_cases[0], "unevenRatioToRabbitmq"), 6);
    }

    private static double Of(BenchCase measured, string name) => Assert.Single(measured.Figures, figure => figure.Name == name).Value;
}
