namespace Bft.Sim.Tests.Scenarios;

[Trait("Category", "CI")]
public sealed class ReleaseTests
{
    [Fact]
    [Trait("Category", "Long")]
    public void P9_seeds_pass_in_which_runs_compete_for_released_streams()
    {
        HashSet<string> reached = [];
        for (ulong seed = 1; seed <= TestRun.Size(30UL, 1000UL); seed++)
        {
            RunResult result = Run.Perform(new RunRequest(seed, Sim.Profiles.Draw(Sim.Profiles.Releases, seed)));
            Assert.True(result.Violation is null, $"seed {seed}: {result.Violation}");
            reached.UnionWith(result.Probes.Keys);
        }

        Assert.Contains("released stream continued (P9)", reached);
        Assert.Contains("claim withdrawn (P9)", reached);
    }
}
