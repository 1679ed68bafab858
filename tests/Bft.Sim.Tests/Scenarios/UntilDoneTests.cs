namespace Bft.Sim.Tests.Scenarios;

public sealed class UntilDoneTests
{
    [Fact]
    [Trait("Category", "CI")]
    public void U3_S5_seeds_pass_in_which_topics_keep_messages_for_consumers_and_disks_fill()
    {
        HashSet<string> reached = [];
        for (ulong seed = 1; seed <= TestRun.Size(6UL, 400UL); seed++)
        {
            RunResult result = Run.Perform(new RunRequest(seed, Sim.Profiles.Draw(Sim.Profiles.UntilDone, seed)));
            Assert.True(result.Violation is null, $"seed {seed}: {result.Violation}");
            reached.UnionWith(result.Probes.Keys);
        }

        Assert.Contains(UntilDone.Deleted, reached);
    }
}
