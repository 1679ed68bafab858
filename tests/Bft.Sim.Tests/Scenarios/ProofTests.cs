namespace Bft.Sim.Tests.Scenarios;

public sealed class ProofTests
{
    [Fact]
    [Trait("Category", "CI")]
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
