using Bft.Sim.Gateways;

namespace Bft.Sim.Tests;

public sealed class GatewayTests
{
    [Fact]
    public void Every_promise_holds_while_gateways_take_over_from_each_other()
    {
        bool hasTrouble = false;
        for (int seed = 1; seed <= TestRun.Size(60, 10_000); seed++)
        {
            GatewaysRun run = new GatewaysRun((ulong)seed).Run();
            Assert.True(run.Ledger.Violation is null, $"Seed {seed}: {run.Ledger.Violation}");
            hasTrouble |= run is { Crashes: > 0, Device.Number: > 0, Ledger: { TakeOvers: > 1, Confirms: > 0, Repeats: > 0 } };
        }

        Assert.True(hasTrouble);
    }
}
