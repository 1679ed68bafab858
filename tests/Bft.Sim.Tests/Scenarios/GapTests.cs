namespace Bft.Sim.Tests.Scenarios;

public sealed class GapTests
{
    [Fact]
    [Trait("Category", "CI")]
    public void R12_cursors_stop_at_gaps_and_get_all_the_rest_once_those_are_accepted()
    {
        for (ulong seed = 1; seed <= TestRun.Size(10UL, 400UL); seed++)
        {
            RunResult result = Run.Perform(new RunRequest(seed, Sim.Profiles.Draw(Sim.Profiles.Gaps, seed)));

            Assert.True(result.Violation is null, $"seed {seed}: {result.Violation}");
        }
    }
}
