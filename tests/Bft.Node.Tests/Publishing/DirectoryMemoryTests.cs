using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Node.Tests.Publishing;

public sealed class DirectoryMemoryTests
{
    private const int Share = 100_000;

    private static readonly Organisation Acme = new("acme", [default], []);
    private static readonly Organisation Globex = new("globex", [default], []);
    private static readonly DirectoryTopic Present = new("present", ["alice", "bob"], []);
    private static readonly DirectoryTopic Large = new("large", [.. Enumerable.Repeat("x", 256)], []);

    private readonly DirectoryMemory _memory = new(2 * Share);
    private readonly ClusterDirectory _directory = new(
        new Ownership([Acme, Globex]),
        new(StringComparer.Ordinal) { ["acme"] = new(Acme, [new SignedRecord(new(Present, 1), default)]) });

    [Fact]
    public void D7_changes_that_are_not_applied_yet_fill_only_their_own_share()
    {
        int admitted = Enumerable.Range(0, 100).Count(slot => TryReserve(Acme, slot, Large));

        Assert.Equal(Share * 3 / 4 / RecordMemory.Of(Large), admitted);
        Assert.True(TryReserve(Acme, 0, Large));
        Assert.True(TryReserve(Globex, 100, Large));

        _memory.SetUsed("acme", 0, read: SlotOf(0));
        Assert.True(TryReserve(Acme, 101, Large));
        Assert.False(TryReserve(Acme, 102, Large));

        _memory.EndReservations();
        Assert.True(TryReserve(Acme, 102, Large));
    }

    [Fact]
    public void D7_a_full_organisation_can_only_shrink_or_repeat_what_it_has()
    {
        _memory.SetUsed("acme", Share * 3 / 4);
        Assert.False(TryReserve(Acme, 0, Present with { Readers = ["carol"] }));
        Assert.True(TryReserve(Acme, 0, new TopicPurge("old")));
        Assert.False(TryReserve(Acme, 0, Large));

        _memory.SetUsed("acme", 2 * Share);
        Assert.False(TryReserve(Acme, 1, new Removal(EntryKind.Topic, "unknown")));
        Assert.True(TryReserve(Acme, 1, new Removal(EntryKind.Topic, Present.Name)));
        Assert.True(TryReserve(Acme, 2, Present with { Publishers = ["alice"] }));
        Assert.InRange(Enumerable.Range(3, 1000).Count(slot => TryReserve(Acme, slot, Present)), 1, 200);
    }

    private static Slot SlotOf(int number) => new(default, new Sequence((ulong)number));

    private bool TryReserve(Organisation owner, int slot, DirectoryEntry entry) =>
        _memory.TryReserve(_directory, owner, SlotOf(slot), [new DirectoryRecord(entry, 2)], isStored: _ => false);
}
