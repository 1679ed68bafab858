using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Tests.Support;
using Bft.Client;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Cli.Tests;

public sealed class WitnessWatchTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly Interruption _interruption = new();

    public void Dispose()
    {
        _interruption.Dispose();
        _cluster.Dispose();
    }

    /// <summary>One may lie; a second one makes it true.</summary>
    [Theory]
    [InlineData(1, "Check `bft status`")]
    [InlineData(2, "Correct this machine's clock and publish again.")]
    public void That_the_clock_was_ahead_is_believed_of_f_plus_1_witnesses(int saying, string advice)
    {
        WitnessWatch watch = WatchOfFour();
        foreach (int witness in Enumerable.Range(0, saying))
        {
            watch.On(new ClockAhead(new WitnessIndex(witness), new Topic("news")));
        }

        CommandException failure = watch.WhyNothing(TimeSpan.FromSeconds(60), "nothing was certified");

        Assert.Equal(ExitCode.Timeout, failure.Code);
        Assert.Contains(advice, failure.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, 4)]
    [InlineData(false, 3)]
    public void A_witness_answers_until_its_last_call_ends(bool isReached, int answering)
    {
        WitnessWatch watch = WatchOfFour();

        watch.On(new WitnessLost(new WitnessIndex(1), "It ended the subscription (SlowConsumer).", isReached));

        Assert.Equal(answering, watch.Answering);
    }

    private WitnessWatch WatchOfFour()
    {
        Session session = new(new RootCommand { Options.Json, Options.Quiet }.Parse(["--quiet"]), _interruption);
        WitnessWatch watch = new(session, _cluster.Folder.Load(), new EvidenceFolder(_cluster["evidence"]));
        foreach (int witness in Enumerable.Range(0, 4))
        {
            watch.On(new WitnessReached(new WitnessIndex(witness)));
        }

        return watch;
    }
}
