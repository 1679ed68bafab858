namespace Bft.Sim.Tests.Adversaries;

public sealed class AuditorTests
{
    [Fact]
    public void R8_R9_a_liar_reaches_every_kind_of_answer_and_the_auditor_still_reads_exactly()
    {
        RunPlan plan = new()
        {
            Byzantine = [AdversaryKind.Mutator],
            Topics = 2,
            Publishers = 3,
            Broadcasts = 12,
            BroadcastEveryMicroseconds = 100_000,
            MessagesPerBatch = 3,
            PayloadBytes = 500,
            HasRichMessages = true,
            TickMilliseconds = 100,
            ChaosMilliseconds = 30_000,
            AuditEveryMilliseconds = 50,
        };
        RunResult[] runs = [.. Enumerable.Range(1, 3).Select(seed => Run.Perform(new RunRequest((ulong)seed, plan)))];

        Assert.All(runs, run => Assert.Null(run.Violation));
        Assert.All(
            ["a listing", "a list of tips", "a selection"],
            what => Assert.Contains(runs.SelectMany(run => run.Faults), fault => fault.What.EndsWith($"lies in {what}", StringComparison.Ordinal)));
        Assert.Contains(runs, run => run.Probes.ContainsKey("selection delivered (R8)"));
        Assert.Contains(runs, run => run.Probes.ContainsKey("end reported as unconfirmed (R9)"));
        Assert.Equal(runs[0].Hash, Run.Perform(new RunRequest(1, plan)).Hash);
    }
}
