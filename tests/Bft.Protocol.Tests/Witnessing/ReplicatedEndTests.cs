using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;

namespace Bft.Protocol.Tests.Witnessing;

/// <summary>S2: which slots f + 1 correct witnesses are known to store. Witness 0 of four is the judge.</summary>
public sealed class ReplicatedEndTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly TestStream _stream;
    private readonly TestWitness _witness;

    public ReplicatedEndTests()
    {
        _stream = _cluster.Stream();
        _witness = new TestWitness(_cluster);
    }

    private ulong End => _witness.Role.Floors.ReplicatedEnd(_stream.Id).Value;

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void S2_a_slot_is_replicated_when_a_quorum_has_shown_tips_that_reach_it()
    {
        Store(10);

        Show(peer: 1, slot: 9);
        Show(peer: 1, slot: 9);
        Assert.Equal(0UL, End);

        Show(peer: 2, slot: 4);
        Assert.Equal(5UL, End);

        Show(peer: 2, slot: 1);
        Show(peer: 3, slot: 9);
        Assert.Equal(10UL, End);
    }

    [Fact]
    public void S2_neither_its_own_index_nor_a_follower_counts()
    {
        Store(10);

        Show(peer: 1, slot: 9);
        Show(peer: 0, slot: 9);
        Show(peer: 4, slot: 9);

        Assert.Equal(0UL, End);
    }

    [Fact]
    public void S2_silent_peers_hold_back_two_windows_at_most()
    {
        Store((2 * _cluster.Committee.Limits.WindowSlots) + 3);

        Assert.Equal(3UL, End);
    }

    private void Store(int count)
    {
        _stream.AppendMany(count);
        for (int slot = 0; slot < count; slot++)
        {
            _witness.OnBatch(_stream[slot]);
            _witness.OnCertificate(_cluster.Certify(_stream[slot].Reference));
            _witness.Flush();
        }
    }

    private void Show(int peer, ulong slot) => _witness.Role.Floors.OnPeerTip(new WitnessIndex(peer), new Slot(_stream.Id, new Sequence(slot)));
}
