using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using static Bft.Node.Tests.Sharing.TwoOrganisations;

namespace Bft.Node.Tests.Sharing;

public sealed class SharedSlotsTests
{
    [Fact]
    public void D8_uncertified_acks_of_many_keys_leave_room_for_other_organisations_and_for_admins()
    {
        UncertifiedSlots slots = new(new NodeLimits { SharedUncertifiedSlotsMax = 400 });
        View view = new();

        Assert.Equal(200, Greedy.Sum(Fill));
        Assert.Equal(100, Fill(Acme));
        Assert.Equal(7, Fill(GreedyAdmins[0]));
        slots.Remove(Acme, 1);
        Assert.Equal(1, Fill(Acme));

        int Fill(PublicKey key)
        {
            int count = 0;
            for (; slots.HasRoomFor(key, view); count++)
            {
                slots.Add(key, 1);
            }

            return count;
        }
    }

    [Fact]
    public void D8_tiny_batches_that_wait_are_bounded_in_number_and_the_others_leave_no_state()
    {
        using TestCluster cluster = new();
        TestStream stream = cluster.Stream();
        SlotWindow window = new(stream.Id, ClusterLimits.Default);
        HeldBatches held = new(window, new HeldBytes(4096), isShared: true);
        VerifiedBatch[] batches = stream.AppendMany(10);
        foreach (VerifiedBatch batch in batches[2..].Append(batches[1]))
        {
            held.Hold(window.At(batch.Sequence), batch);
        }

        Assert.Equal([1UL, 2, 3, 4], window.Known.Select(known => known.Sequence.Value));
    }

    [Fact]
    public void D8_tiny_batches_that_wait_displace_no_larger_one_of_another_stream()
    {
        using TestCluster cluster = new();
        HeldBytes all = new(4096);
        SlotWindow quiet = Hold([cluster.Stream(0).Append(new string('x', 1000))]);
        SlotWindow greedy = Hold(cluster.Stream(1).AppendMany(3));
        Hold([cluster.Stream(2).Append()]);

        Assert.Equal((1, 2), (quiet.Known.Count(), greedy.Known.Count()));

        SlotWindow Hold(VerifiedBatch[] batches)
        {
            SlotWindow window = new(batches[0].Reference.Stream, ClusterLimits.Default);
            Assert.All(batches, batch => Assert.Null(new HeldBatches(window, all, isShared: true).Hold(window.At(batch.Sequence), batch)));
            return window;
        }
    }

    private sealed class View : IDirectoryView
    {
        public IEnumerable<Slot> Tips => [];

        public int Organisations => 2;

        public bool HasApplied(Slot slot) => true;

        public bool Refuses(StreamHeader header) => false;

        public string? OrganisationOf(PublicKey key) => Shared.Of(key) is { Kind: PartyKind.Clients } party ? party.Name : null;

        public bool HasNamed(string organisation, PublicKey key) => Cluster.Directory.HasNamed(organisation, key);
    }
}
