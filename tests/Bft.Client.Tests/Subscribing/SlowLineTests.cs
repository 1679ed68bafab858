using Bft.Client.Tests.Support;
using Bft.Protocol.Membership;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;

namespace Bft.Client.Tests.Subscribing;

/// <summary>R4 on a slow line: a batch takes long, and the driver learns of its bytes as they come.</summary>
public sealed class SlowLineTests : DriverFixture
{
    private const int BatchBytes = 4 << 20;
    private const int Kbit = 125;

    [Theory]
    [InlineData(8000, 1)]
    [InlineData(2000, 1)]
    [InlineData(1000, 2)]
    [InlineData(256, 2)]
    [InlineData(64, 2)]
    public void R4_the_largest_batch_arrives_on_a_slow_line(int kbit, int turns)
    {
        VerifiedBatch batch = Behind(1)[0];

        Download([batch], _ => kbit * Kbit);

        Assert.Single(Outputs.Delivered);
        Assert.Equal(turns, Outputs.Starts.Count);
    }

    [Fact]
    public void R4_a_long_backlog_on_a_slow_line_changes_witness_seldom_and_silently()
    {
        VerifiedBatch[] batches = Behind(20);

        long took = Download(batches, _ => 2000 * Kbit);

        Assert.InRange(took, 0, 1.3 * batches.Length * BatchBytes * 1000L / (2000 * Kbit));
        Assert.DoesNotContain(Outputs.Notices, notice => notice is WitnessLost);
    }

    [Theory]
    [InlineData(10, 1_200)]
    [InlineData(20_000, 1_200)]
    [InlineData(100_000, 20_200)]
    public void R4_a_witness_that_trickles_is_replaced(int bytesPerSecond, int withinMs)
    {
        long took = Download(Behind(1), witness => witness == Server ? bytesPerSecond : 100_000_000);

        Assert.InRange(took, 0, withinMs + 300);
    }

    [Fact]
    public void R4_a_witness_that_sends_junk_quickly_is_replaced_and_does_not_shorten_the_time_of_the_others()
    {
        VerifiedBatch[] batches = Behind(1);

        Download(batches, witness => witness == Server ? 100_000_000 : 256 * Kbit, junkFrom: Server);

        Assert.Single(Outputs.Delivered);
    }

    [Fact]
    public void R4_a_stream_that_is_withheld_is_noticed_behind_a_busy_one()
    {
        Behind(1);
        TestStream busy = Cluster.Stream(publisher: 1);
        for (int i = 0; i < 230 && Outputs.Serving == Server; i++)
        {
            VerifiedBatch next = busy.Append();
            Serve(Server, next);
            TipFromAll(next);
            Driver.OnBytes(Server, 100_000);
            Run(100);
        }

        Assert.NotEqual(Server, Outputs.Serving);
    }

    [Fact]
    public void R4_heartbeats_that_wait_behind_a_batch_do_not_end_the_watch()
    {
        Run(100);
        Assert.Contains(Server, Outputs.Watched);
        for (int i = 0; i < 50; i++)
        {
            Driver.OnBytes(Server, 100_000);
            Run(100, silent: Server);
        }

        Assert.DoesNotContain(Outputs.Notices, notice => notice is WitnessLost);
        Run(2100, silent: Server);
        Assert.Contains(Outputs.Notices, notice => notice is WitnessLost lost && lost.Witness == Server);
    }

    private VerifiedBatch[] Behind(int batches)
    {
        VerifiedBatch[] backlog = Cluster.Stream().AppendMany(batches);
        Run(100);
        TipFromAll(backlog[^1]);
        return backlog;
    }

    /// <summary>Serves each batch once its bytes have come on one call, and returns the time that all took.</summary>
    private long Download(VerifiedBatch[] batches, Func<WitnessIndex, int> speedOf, WitnessIndex? junkFrom = null)
    {
        long began = Now;
        (int Call, long Bytes) partial = default;
        while (Outputs.Delivered.Count < batches.Length)
        {
            Assert.InRange(Now - began, 0, 3_600_000);
            WitnessIndex[] others = [.. Outputs.Watched.Where(witness => witness != Outputs.Serving)];
            Run(20, silent: Outputs.Serving is { } busy ? [busy] : []);
            foreach (WitnessIndex watched in Outputs.Watched.Except(others).Where(witness => witness != Outputs.Serving || Now % 1000 == 0))
            {
                Tip(watched, batches[^1]);
            }

            if (Outputs.Serving is not { } serving)
            {
                continue;
            }

            int more = Math.Max(speedOf(serving) / 50, 1);
            partial = (Outputs.Starts.Count, (partial.Call == Outputs.Starts.Count ? partial.Bytes : 0) + more);
            Driver.OnBytes(serving, more);
            if (partial.Bytes >= BatchBytes && serving != junkFrom)
            {
                partial.Bytes = 0;
                Serve(serving, batches[Outputs.Delivered.Count]);
            }
        }

        return Now - began;
    }
}
