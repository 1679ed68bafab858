namespace Bft.Node.Tests.Quotas;

public sealed class ShareRulesTests
{
    [Fact]
    public void A_share_without_a_limit_always_has_room() => Assert.All(Enum.GetValues<ShareKind>(), kind =>
    {
        Share whole = Of(ShareKind.Orderer, null, long.MaxValue, Of(ShareKind.AppendOnlyOrders, null, long.MaxValue));
        Assert.Equal(ShareVerdict.HasRoom, ShareRules.Judge(Of(kind, null, long.MaxValue, whole)));
    });

    [Fact]
    public void D8_a_share_deletes_only_above_its_size()
    {
        Assert.Equal(ShareVerdict.HasRoom, ShareRules.Judge(Of(ShareKind.Messages, 100, 100)));
        Assert.Equal(ShareVerdict.Delete, ShareRules.Judge(Of(ShareKind.Messages, 100, 101)));
    }

    [Theory]
    [InlineData(100, 90, false)]
    [InlineData(101, 50, false)]
    [InlineData(101, 51, true)]
    public void U3_in_a_full_topic_only_a_sender_above_its_part_waits(long inTopic, long ofSender, bool waits) =>
        Assert.Equal(waits, IsRefused(Of(ShareKind.NeededOfSender, 50, ofSender, Of(ShareKind.NeededInTopic, 100, inTopic))));

    [Fact]
    public void A4_an_append_only_share_refuses_at_its_size()
    {
        Assert.False(IsRefused(Of(ShareKind.AppendOnly, 100, 99)));
        Assert.True(IsRefused(Of(ShareKind.AppendOnly, 100, 100)));
    }

    [Theory]
    [InlineData(399, 300, 300, false)]
    [InlineData(400, 99, 99, false)]
    [InlineData(400, 199, 49, false)]
    [InlineData(400, 100, 50, true)]
    [InlineData(400, 200, 1, true)]
    public void A4_an_orderer_is_refused_once_all_orders_and_its_own_part_are_used(long all, long own, long inOrder, bool isRefused)
    {
        Share orderer = Of(ShareKind.Orderer, 100, own, Of(ShareKind.AppendOnlyOrders, 400, all));

        Assert.Equal(isRefused, IsRefused(Of(ShareKind.OrdererInOrder, 50, inOrder, orderer)));
    }

    [Fact]
    public void A4_the_excess_of_a_faulty_orderer_does_not_stop_the_others()
    {
        Share orders = Of(ShareKind.AppendOnlyOrders, 400, 800);
        Assert.True(IsRefused(orders));

        orders.ExcessBytes = 1;
        Assert.False(IsRefused(orders));
    }

    private static bool IsRefused(Share share) => ShareRules.Judge(share) == ShareVerdict.Refuse;

    private static Share Of(ShareKind kind, long? limit, long used, Share? whole = null) =>
        new(new ShareId(kind), limit) { UsedBytes = used, Whole = whole };
}
