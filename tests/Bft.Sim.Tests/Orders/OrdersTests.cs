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

    /// <summary>A cursor meets the second of two lost slots first, and a later slot is ordered before one that it waits for.</summary>
    [Theory]
    [InlineData(21_075_270)]
    [InlineData(22_787_610)]
    public void O13_a_cursor_gets_all_in_its_order_after_a_restore(ulong seed) => Assert.Null(new OrdersRun(seed).Run().Ledger.Violation);
}
