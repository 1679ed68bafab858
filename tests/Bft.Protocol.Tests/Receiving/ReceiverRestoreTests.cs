using Bft.Protocol.Certifying;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Tests.Receiving;

public sealed class ReceiverRestoreTests : ReceiverFixture
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void B6_a_link_to_batches_that_three_lists_lack_is_skipped_only_after_a_restore(bool isRestored)
    {
        Role = new(isRestored ? Cluster.Restored() : Cluster.Committee, Cluster.Batches, new(new Topic("orders")), Patience);
        TestStream lost = Cluster.Stream(incarnation: 1), kept = Cluster.Stream(incarnation: 2);
        kept.Link = Ancestor.Link(lost.Header.Incarnation, Sequence.Zero, lost.Append().Digest);
        Serve(0, kept.Append());
        Tip(1, kept[0]);

        foreach (int witness in Cluster.Quorum)
        {
            Assert.Empty(Effects.Deliveries);
            Role.OnListEnd(W(witness), new TipList().ToDigest(), Effects);
        }

        Assert.Equal(isRestored ? Refs(kept[0]) : [], Delivered());
        Assert.Equal(isRestored ? [lost.Id] : [], Effects.Skipped.Where(gap => gap.IsLost).Select(gap => gap.Stream));
    }

    [Fact]
    public void B4_the_floor_above_a_hole_does_not_count_against_a_body_that_found_no_room()
    {
        Role = new(Cluster.Restored(), Cluster.Batches, new(new Topic("orders")), Patience);
        VerifiedBatch[] batches = Cluster.Stream().AppendMany(4);
        VerifiedCertificate proof = Cluster.Certify(batches[3].Reference);
        Slot floor = new(batches[0].Reference.Stream, new Sequence(4));
        Serve(0, batches[0]);

        // A body without its statement is dropped, as one is that finds no room.
        foreach (int witness in Cluster.Quorum)
        {
            Role.OnServing();
            Assert.False(Body(witness, batches[1]));
            Role.OnFloor(W(witness), floor, proof, Effects);
        }

        Assert.Empty(Effects.Skipped);
        foreach (int witness in Cluster.Quorum)
        {
            Role.OnServing();
            Serve(witness, batches[1]);
            Role.OnFloor(W(witness), floor, proof, Effects);
        }

        Assert.Equal(Refs(batches[..2]), Delivered());
        Assert.Equal((2UL, 4UL), Effects.Skipped.Select(gap => (gap.First.Value, gap.Floor.Value)).Single());
    }

    [Fact]
    public void B4_the_floor_above_a_hole_drops_no_batch_that_waits_for_its_link()
    {
        Role = new(Cluster.Restored(), Cluster.Batches, new(new Topic("orders")), Patience);
        TestStream old = Cluster.Stream(incarnation: 1);
        VerifiedBatch before = old.Append();
        TestStream linked = Cluster.Stream(incarnation: 2);
        linked.Link = Ancestor.Link(old.Header.Incarnation, Sequence.Zero, before.Digest);
        VerifiedBatch[] batches = linked.AppendMany(4);
        VerifiedCertificate proof = Cluster.Certify(batches[3].Reference);
        Slot floor = new(batches[0].Reference.Stream, new Sequence(4));
        Serve(0, batches[0], batches[1]);

        NameFloor();
        Assert.Empty(Effects.Skipped);
        Serve(0, before);
        Tip(1, before);
        Tip(2, before);
        NameFloor();

        Assert.Equal(Refs(before, batches[0], batches[1]), Delivered());
        Assert.Equal((2UL, 4UL), Effects.Skipped.Select(gap => (gap.First.Value, gap.Floor.Value)).Single());

        void NameFloor()
        {
            foreach (int witness in Cluster.Quorum)
            {
                Role.OnServing();
                Role.OnFloor(W(witness), floor, proof, Effects);
            }
        }
    }
}
