namespace Bft.Sim.Tests.Scenarios;

[Trait("Category", "CI")]
public sealed class CarriedCertificateTests
{
    [Fact]
    [Trait("Category", "Long")]
    public void P5_seeds_pass_in_which_batches_carry_certificates()
    {
        int carried = 0;
        for (ulong seed = 1; seed <= TestRun.Size(30UL, 300UL); seed++)
        {
            RunResult result = Run.Perform(new RunRequest(seed, Sim.Profiles.Draw(Sim.Profiles.HandOvers, seed)), withTrace: true);
            Assert.True(result.Violation is null, $"seed {seed}: {result.Violation}");
            carried += result.Trace!.Events.Count(
                one => one.Kind == TraceKind.Deliver && one.Text.EndsWith(" with a certificate", StringComparison.Ordinal));
        }

        Assert.InRange(carried, 10, int.MaxValue);
    }
}
