namespace Bft.Client.Tests.Publishing;

public sealed class PublisherStartTests
{
    private static readonly LastStream Sound = new() { IsReadable = true };

    [Fact]
    public void P9_only_a_publisher_without_a_stream_of_its_own_continues_a_claimed_one()
    {
        Assert.Equal(StartReason.Claimed, PublisherStart.Decide(hasJournal: false, last: null, hasClaimed: true));
        Assert.Equal(StartReason.NoJournal, PublisherStart.Decide(hasJournal: false, last: null, hasClaimed: false));
        Assert.Equal(StartReason.EmptyJournal, PublisherStart.Decide(hasJournal: true, last: null, hasClaimed: false));
    }

    /// <summary>Any other answer could sign a second batch for a slot.</summary>
    [Fact]
    public void P7_a_journal_is_resumed_only_if_nothing_speaks_against_it()
    {
        for (int bits = 0; bits < 1 << 9; bits++)
        {
            bool Bit(int place) => ((bits >> place) & 1) == 1;
            LastStream last = new()
            {
                IsPurged = Bit(0),
                IsClosed = Bit(1),
                IsClosedByRestore = Bit(2),
                IsReadable = !Bit(3),
                IsAbandoned = Bit(4),
                IsBehind = Bit(5),
                IsUnknown = Bit(6),
                IsCertified = Bit(7),
                IsFarAhead = Bit(8),
            };
            bool isSound = (bits & 0b11_1111) == 0 && (!last.IsUnknown || last.IsCertified == last.IsFarAhead);

            Assert.Equal(isSound, Decide(last) == StartReason.Resumed);
        }
    }

    [Fact]
    public void X5_a_purge_explains_a_stream_that_no_witness_knows()
    {
        LastStream unknown = Sound with { IsUnknown = true, IsCertified = true };

        Assert.Equal(StartReason.ClusterReset, Decide(unknown));
        Assert.Equal(StartReason.Restored, Decide(unknown with { IsClosedByRestore = true }));
        Assert.Equal(StartReason.Purged, Decide(unknown with { IsPurged = true, IsClosed = true, IsClosedByRestore = true }));
    }

    private static StartReason Decide(LastStream last) => PublisherStart.Decide(hasJournal: true, last, hasClaimed: false);
}
