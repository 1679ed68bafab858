using Bft.Node.Tests.Store;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;

namespace Bft.Node.Tests.Replication;

/// <summary>When peers are told what the publisher's own certificate may make needless.</summary>
public sealed class DelayedAcksTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly TestStream _stream;
    private readonly StoringWitness _witness;
    private readonly DelayedAcks _held;
    private ulong _mark;

    public DelayedAcksTests()
    {
        _stream = _cluster.Stream();
        _witness = new StoringWitness(_cluster, new SimulatedDisk());
        _witness.OnBatch(_stream.AppendMany(3));
        _witness.Certify(_cluster, _stream[1], from: 0);
        _held = new DelayedAcks(_witness.Store);
    }

    public void Dispose()
    {
        _witness.Dispose();
        _cluster.Dispose();
    }

    [Fact]
    public void W7_acks_are_told_unless_all_that_they_are_for_is_stored_meanwhile()
    {
        AckBundle needless = Hold(0, 1);
        AckBundle needed = Hold(1, 2);

        _held.DropStored();

        Assert.Equal([needed], _held.Take());
        Assert.True(_held.IsEmpty);
        Assert.Equal(needless.Root, _held.TakeUntold()?.Root);
    }

    [Fact]
    public void W7_acks_are_held_for_a_whole_tick_at_most()
    {
        Hold(2);
        Assert.False(_held.OnTick());
        Assert.True(_held.OnTick());
        _held.Take();

        Assert.False(_held.OnTick());
        Assert.False(_held.OnTick());
    }

    [Fact]
    public void W7_acks_that_follow_others_within_a_tick_are_held_as_long()
    {
        Hold(2);
        _held.OnTick();
        _held.Take();

        Hold(2);

        Assert.False(_held.OnTick());
        Assert.True(_held.OnTick());
    }

    [Fact]
    public void W7_after_some_were_held_in_vain_again_and_again_acks_leave_at_once_for_a_while()
    {
        for (int vain = 0; vain < 3; vain++)
        {
            Hold(2);
            _held.Take();
        }

        List<AckBundle> next = [Bundle(2)];
        int atOnce = 0;
        for (; next.Count > 0; atOnce++)
        {
            _held.Delay(next);
        }

        Assert.Equal(101, atOnce);
        Assert.False(_held.IsEmpty);
    }

    [Fact]
    public void W9_of_the_roots_that_were_not_told_peers_get_the_last_one_once()
    {
        Hold(0);
        AckBundle last = Hold(0, 1);
        _held.DropStored();

        AckBundle? told = _held.TakeUntold();

        Assert.Equal(last.Root, told?.Root);
        Assert.Single(told!.Leaves);
        Assert.Null(_held.TakeUntold());
    }

    [Fact]
    public void W9_with_lost_memory_nothing_that_was_held_is_told()
    {
        Hold(0);
        _held.DropStored();
        Hold(2);

        _held.Clear();

        Assert.Empty(_held.Take());
        Assert.Null(_held.TakeUntold());
    }

    private AckBundle Hold(params int[] slots)
    {
        AckBundle bundle = Bundle(slots);
        List<AckBundle> acks = [bundle];
        _held.Delay(acks);
        Assert.Empty(acks);
        return bundle;
    }

    private AckBundle Bundle(params int[] slots) => _cluster.Bundle(0, new Run(1), new Mark(++_mark), [.. slots.Select(slot => new AckStatement(_stream[slot].Reference, Sequence.Zero))]);
}
