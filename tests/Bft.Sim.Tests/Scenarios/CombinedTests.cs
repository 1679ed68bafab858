namespace Bft.Sim.Tests.Scenarios;

public sealed class CombinedTests
{
    [Fact]
    [Trait("Category", "Long")]
    public void H4_no_verdict_says_more_than_is_true_in_runs_that_combine_all_features()
    {
        HashSet<string> reached = [];
        for (ulong seed = 1; seed <= TestRun.Size(30UL, 1_000UL); seed++)
        {
            RunResult result = Run.Perform(new RunRequest(seed, Sim.Profiles.Draw(Sim.Profiles.Combined, seed)));
            Assert.True(result.Violation is null, $"seed {seed}: {result.Violation}");
            reached.UnionWith(result.Probes.Keys);
        }

        Assert.All(ProbeNames.OfCombined, probe => Assert.Contains(probe, reached));
    }

    [Theory]
    [InlineData(17UL)] // One snapshot has a purge's counter, and none has its change.
    [InlineData(622741955UL)] // A restore loses a topic's entry and its purge.
    [InlineData(3366220UL)] // A liar names its floor before the member with the messages has started.
    [InlineData(3364913UL)] // A retention begins, deletes and ends between the oldest snapshot and the newest.
    [InlineData(3365763UL)] // The older snapshots have a retention that the newest has ended.
    public void Seeds_that_once_failed_pass(ulong seed) =>
        Assert.Null(Run.Perform(new RunRequest(seed, Sim.Profiles.Draw(Sim.Profiles.Combined, seed))).Violation);
}
