namespace Bft.Sim.Tests.Scenarios;

public sealed class RestoreTests
{
    [Fact]
    [Trait("Category", "Long")]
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
    [InlineData(409UL)] // A member starts before the others.
    [InlineData(1132UL)] // Two silent members slow down each round of fetches.
    [InlineData(3306UL)] // A member is asked for a batch whose body it has just skipped.
    [InlineData(60UL)] // Only a liar has a stream, and names a floor before its topic is known.
    [InlineData(245UL)] // A liar is the first to be asked for statements, and names a floor above another's bodies.
    public void B4_S3_seeds_that_once_failed_pass(ulong seed)
    {
        RunResult result = Run.Perform(new RunRequest(seed, Sim.Profiles.Draw(Sim.Profiles.Restores, seed)));

        Assert.Null(result.Violation);
    }
}
