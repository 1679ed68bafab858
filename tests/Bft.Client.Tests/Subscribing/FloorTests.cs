using Bft.Client.Tests.Support;
using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Subscribing;

/// <summary>R4: what becomes of a witness that serves and has cut what is wanted, and of what is here already.</summary>
public sealed class FloorTests : DriverFixture
{
    [Fact]
    public void R4_what_the_proof_of_a_floor_releases_comes_before_what_the_floor_skips()
    {
        VerifiedBatch[] batches = Cluster.Stream(1).AppendMany(6);
        Run(100);
        Serve(Server, batches[0]); // waits for a second witness that holds it (R5)
        Floor(Server, batches);
        Run(300);
        WitnessIndex lacking = Outputs.Watched.Single(witness => witness != Server && witness != Outputs.Serving);
        Driver.OnFrame(lacking, SubscriptionChannel.Tips, new HeartbeatFrame(new TipList().ToDigest()));
        Assert.Empty(Outputs.Delivered);

        Floor(Outputs.Serving!.Value, batches);

        Assert.Equal([batches[0].Reference, new SlotsSkipped(batches[0].Reference.Stream, new Sequence(1), new Sequence(3))], Outputs.Told.Where(told => told is BatchRef or SlotsSkipped));
    }

    [Fact]
    public void R4_a_witness_that_names_floors_is_left_200_ms_after_the_first()
    {
        Run(100);
        Floor(Server, Cluster.Stream(1).AppendMany(6));
        Run(140);
        Floor(Server, Cluster.Stream(2).AppendMany(6));
        Assert.Equal(Server, Outputs.Serving);

        Run(60);
        Assert.NotEqual(Server, Outputs.Serving);
        Assert.DoesNotContain(Outputs.Notices, notice => notice is WitnessLost); // it did nothing wrong, and is there

        for (int waited = 0; Outputs.Serving != Server && waited < 100; waited++)
        {
            if (Outputs.Serving is { } other)
            {
                Break(other, SubscriptionChannel.Bodies);
            }

            Run(100);
        }

        Run(300);
        Assert.Equal(Server, Outputs.Serving); // it is its turn again, and nothing is held against it
    }

    [Fact]
    public void R4_floors_that_keep_rising_are_overtaken_without_a_back_off()
    {
        VerifiedBatch[] batches = Cluster.Stream(1).AppendMany(12);
        Run(100);
        int floor = 0;
        WitnessIndex serving;
        do
        {
            serving = Assert.NotNull(Outputs.Serving);
            Floor(serving, batches, ++floor);
            Run(240);
        }
        while (Outputs.Serving != serving);

        Assert.Equal(batches[floor].Reference.Sequence, Outputs.Notices.OfType<SlotsSkipped>().Last().Floor);
    }

    [Fact]
    public void R4_a_floor_is_held_against_who_named_it_and_not_against_the_next()
    {
        Run(100);
        Floor(Server, Cluster.Stream(1).AppendMany(6));
        Break(Server, SubscriptionChannel.Bodies);
        Run(120);
        WitnessIndex? next = Outputs.Serving;
        Assert.NotNull(next);

        Run(200);

        Assert.Equal(next, Outputs.Serving);
    }

    /// <summary>The witness keeps the stream's bodies from that slot on.</summary>
    private void Floor(WitnessIndex from, VerifiedBatch[] batches, int floor = 3) => Driver.OnFrame(
        from, SubscriptionChannel.Bodies, new FloorFrame(batches[floor].Reference.Slot, Cluster.Certify(batches[^1].Reference).Certificate.Bytes));
}
