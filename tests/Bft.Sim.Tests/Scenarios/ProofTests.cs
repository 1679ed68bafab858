namespace Bft.Sim.Tests.Scenarios;

public sealed class ProofTests
{
    [Theory]
    [InlineData(91UL)] // An admin publishes again after its command, while another command runs.
    [InlineData(973089370UL)] // A purge ends a call while the reader still looks for its start.
    [InlineData(973089781UL)] // A topic that is kept for ever has an age for its history.
    [Trait("Category", "CI")]
    public void Seeds_that_exposed_a_defect_pass(ulong seed) =>
        Assert.Null(Run.Perform(new RunRequest(seed, Sim.Profiles.Draw(Sim.Profiles.Proofs, seed))).Violation);

    [Fact]
    [Trait("Category", "Long")]
    public void H2_A3_seeds_pass_in_which_an_auditor_exports_topics_that_are_purged_or_append_only()
    {
        HashSet<string> reached = [];
        for (ulong seed = 13; seed <= TestRun.Size(20UL, 600UL); seed++)
        {
            RunResult result = Run.Perform(new RunRequest(seed, Sim.Profiles.Draw(Sim.Profiles.Proofs, seed)));
            Assert.True(result.Violation is null, $"seed {seed}: {result.Violation}");
            reached.UnionWith(result.Probes.Keys);
        }

        Assert.All(ProbeNames.OfProofs, probe => Assert.Contains(probe, reached));
    }
}
