namespace Bft.Sim.Tests.Scenarios;

public sealed class RestoreTests
{
    [Fact]
    [Trait("Category", "CI")]
    public void B2_B3_B4_B5_B6_seeds_pass_in_which_all_witnesses_are_restored_from_snapshots_of_different_times()
    {
        HashSet<string> reached = [];
        for (ulong seed = 1; seed <= TestRun.Size(10UL, 400UL); seed++)
        {
            RunResult result = Run.Perform(new RunRequest(seed, Sim.Profiles.Draw(Sim.Profiles.Restores, seed)));
            Assert.True(result.Violation is null, $"seed {seed}: {result.Violation}");
            reached.UnionWith(result.Probes.Keys);
        }

        Assert.Contains(Restores.Merged, reached);
        Assert.Contains(Restores.ReaderAhead, reached);
    }

    [Theory]
    [InlineData(409UL)]
    [InlineData(2576UL)]
    public void B4_a_member_that_starts_before_the_others_still_copies_the_newest_snapshot(ulong seed)
    {
        RunResult result = Run.Perform(new RunRequest(seed, Sim.Profiles.Draw(Sim.Profiles.Restores, seed)));

        Assert.Null(result.Violation);
        Assert.Contains(Restores.Merged, result.Probes.Keys);
    }
}
