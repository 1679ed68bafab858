using Bft.Sim.Orders;

namespace Bft.Sim.Tests;

public sealed class OrdersTests
{
    [Fact]
    public void O5_readers_agree_and_every_batch_is_ordered_despite_faulty_orderers()
    {
        bool hasTrouble = false;
        bool hasRestore = false;
        for (int seed = 1; seed <= TestRun.Size(40, 10_000); seed++)
        {
            OrdersRun run = new OrdersRun((ulong)seed).Run();
            Assert.True(run.Ledger.Violation is null, $"Seed {seed}: {run.Ledger.Violation}");
            hasTrouble |= run is { Crashes: > 0, Ledger: { Openings: > 2, Replacements: > 0, Skips: > 0, Deliveries: > 0 } };
            hasRestore |= run.Restores > 0;
        }

        Assert.True(hasTrouble && hasRestore);
    }
}
