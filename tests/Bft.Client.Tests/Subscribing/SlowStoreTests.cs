using Bft.Client.Tests.Support;
using Bft.Protocol.Membership;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Subscribing;

/// <summary>R4 for old history: a witness sends only heartbeats until a whole batch has come from its object store.</summary>
[Trait("Category", "Long")]
public sealed class SlowStoreTests : DriverFixture
{
    private const int BatchBytes = 1 << 20;
    private const int Local = 10 * BatchBytes;

    [Theory]
    [InlineData(350_000)]
    [InlineData(100_000)]
    [InlineData(20_000)]
    public void R4_history_comes_at_about_the_speed_of_the_stores_if_all_are_slow(int bytesPerSecond) =>
        Assert.InRange(Read(40, _ => bytesPerSecond), 0, 1.25 * 40 * BatchBytes * 1000 / bytesPerSecond);

    [Fact]
    public void R4_a_witness_with_a_slow_store_is_left_at_once_in_every_round_if_another_is_faster() =>
        Assert.InRange(Read(2500, witness => witness == Server ? 350_000 : Local), 0, 260_000);

    [Fact]
    public void R4_the_only_witness_whose_store_answers_is_waited_for() =>
        Assert.InRange(Read(5, witness => witness == Server ? 350_000 : null), 0, 30_000);

    [Fact]
    public void R4_a_witness_that_only_claims_to_wait_for_its_store_loses_its_turn() =>
        Assert.InRange(Read(40, witness => witness == Server ? 0 : 350_000), 0, 220_000);

    /// <summary>Returns the time that the backlog took. The speed null is a silent witness, and 0 is a liar.</summary>
    private long Read(int count, Func<WitnessIndex, int?> speedOf)
    {
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(count);
        Run(100);
        long began = Now;
        (int Call, long SinceMs) waiting = default;
        for (int tick = 0; Outputs.Delivered.Count < count; tick++)
        {
            Assert.InRange(Now - began, 0, 3_600_000);
            if (tick % 50 == 0)
            {
                TipFromAll(batches[^1]);
            }

            Run(20);
            if (Outputs.Serving is not { } serving || speedOf(serving) is not { } speed)
            {
                continue;
            }

            waiting = waiting.Call == Outputs.Starts.Count ? waiting : (Outputs.Starts.Count, Now);
            long waited = Now - waiting.SinceMs;
            if (waited * speed / 1000 >= BatchBytes)
            {
                waiting.SinceMs = Now;
                Driver.OnBytes(serving, BatchBytes);
                Serve(serving, batches[Outputs.Delivered.Count]);
            }
            else if (waited > 0 && waited % 260 == 0)
            {
                HeartbeatFrame heartbeat = new() { StoreBytes = speed == 0 ? ulong.MaxValue : (ulong)speed / 4 };
                Driver.OnFrame(serving, SubscriptionChannel.Bodies, heartbeat);
            }
        }

        return Now - began;
    }
}
