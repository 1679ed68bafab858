using Bft.Protocol.Model;

namespace Bft.Client.Tests.Subscribing;

public sealed class QueuedGapTests
{
    [Fact]
    public void A_gap_grows_only_by_its_continuation_and_only_until_it_is_taken()
    {
        QueuedGap gap = new(Gap(1, 3));

        Assert.True(gap.TryExtend(Gap(3, 7)));
        Assert.False(gap.TryExtend(Gap(8, 9))); // Batch 7 was delivered in between.
        Assert.False(gap.TryExtend(Gap(7, 9) with { IsLost = true }));
        Assert.Equal(Gap(1, 7), gap.Take());
        Assert.False(gap.TryExtend(Gap(7, 9)));

        static SlotsSkipped Gap(ulong first, ulong floor) => new(default, new Sequence(first), new Sequence(floor));
    }
}
