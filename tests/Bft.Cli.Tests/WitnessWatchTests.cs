using System.Collections.Concurrent;
using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Tests.Support;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Cli.Tests;

public sealed class WitnessWatchTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly Interruption _interruption = new();
    private readonly List<string> _notes = [];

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

    [Fact]
    public void Each_new_cause_of_an_outage_is_noted_once()
    {
        WitnessWatch watch = WatchOfFour();

        foreach (string reason in (string[])["It was reset.", "Connection refused.", "Connection refused.", "The key is not listed."])
        {
            watch.On(new WitnessLost(new WitnessIndex(1), reason));
        }

        // The end of a connection is no warning by itself, because each reload of a witness causes one.
        Assert.Equal(["Witness 1 is unavailable: Connection refused.", "Witness 1 is unavailable: The key is not listed."], _notes);
    }

    [Fact]
    public void Each_new_wrong_pin_is_noted_once()
    {
        WitnessWatch watch = WatchOfFour();

        foreach (byte key in (byte[])[1, 1, 2])
        {
            watch.On(new WrongPin(new WitnessIndex(1), default, Sha256.Hash([key])));
        }

        Assert.Equal(2, _notes.Count);
    }

    [Fact]
    public async Task Two_calls_that_end_together_are_reported_as_one_lost_connection()
    {
        const int Rounds = 5000;
        ConcurrentQueue<string> lines = new();
        WitnessIndex witness = new(2);
        WitnessWatch watch = WatchOfFour();
        watch.Log = (_, line) => lines.Enqueue(line);
        using Barrier connected = new(2, _ => watch.On(new WitnessReached(witness)));

        await Task.WhenAll(Task.Run(LoseCalls), Task.Run(LoseCalls));

        Assert.Equal(Rounds, lines.Count(line => line == "Lost the connection to witness 2: It was reset."));

        void LoseCalls()
        {
            for (int round = 0; round < Rounds; round++)
            {
                connected.SignalAndWait();
                watch.On(new WitnessLost(witness, "It was reset."));
            }
        }
    }

    [Fact]
    public async Task A_busy_line_postpones_the_timeout_although_its_witnesses_seem_lost()
    {
        WitnessWatch watch = WatchOfFour();
        watch.On(new WitnessLost(new WitnessIndex(1), "Timed out."));
        watch.On(new WitnessLost(new WitnessIndex(2), "Timed out."));
        long looks = 0;
        watch.Transferred = () => new Moved(Interlocked.Increment(ref looks) * 10_000_000, 0);

        await using IdleTimeout idleTimeout = new(watch, TimeSpan.FromMilliseconds(100), null, () => true, "nothing came", CancellationToken.None);

        await Deadline.UntilAsync(() => Volatile.Read(ref looks) > 10 || idleTimeout.Failure is not null, () => "The timeout never looked.");
        Assert.Null(idleTimeout.Failure);
    }

    private WitnessWatch WatchOfFour()
    {
        Session session = new(new RootCommand { Options.Json, Options.Quiet }.Parse(["--quiet"]), _interruption);
        WitnessWatch watch = new(session, _cluster.Folder.Load(), new EvidenceFolder(_cluster["evidence"]))
        {
            Log = (level, text) => _notes.AddRange(level == Microsoft.Extensions.Logging.LogLevel.Warning ? [text] : []),
        };
        foreach (int witness in Enumerable.Range(0, 4))
        {
            watch.On(new WitnessReached(new WitnessIndex(witness)));
        }

        return watch;
    }
}
