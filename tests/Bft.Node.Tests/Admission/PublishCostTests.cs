using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Node.Tests.Admission;

/// <summary>What counts for whom.</summary>
public sealed class PublishCostTests
{
    [Fact]
    public void P5_a_certificate_that_is_handed_over_is_no_message_of_its_publisher_s_rate_and_next_to_nothing_of_its_share()
    {
        using TestCluster cluster = new();
        CertifiedFrame frame = new(cluster.Certify(cluster.Stream().Append().Reference).Certificate.Bytes, []);

        PublishCost cost = PublishCost.Of(frame, cluster.Committee);

        Assert.Equal(0, cost.Messages);
        Assert.Equal(1, cost.By(ShareBy.Bytes, isSeldom: true));
        Assert.True(cost.By(ShareBy.Bytes, isSeldom: false) > 4096); // its signatures take time
        Assert.True(cost.By(ShareBy.Messages, isSeldom: true) > 0); // nothing is free
    }

    [Fact]
    public void Questions_cost_what_their_answers_may_be()
    {
        using TestCluster cluster = new();
        Assert.Equal(64 * 1024, PublishCost.Of(new InquiryFrame(new Topic("orders")), cluster.Committee).Bytes);
        Assert.Equal(PublishValidator.OwnBodiesBytes, PublishCost.Of(new FetchFrame(cluster.Stream().Id, Sequence.Zero, Sequence.Zero, WithBodies: true), cluster.Committee).Bytes);
    }

    [Fact]
    public void A_batch_counts_for_as_many_messages_as_it_says_and_can_hold()
    {
        using TestCluster cluster = new();
        TestStream stream = cluster.Stream();
        SignedBatch honest = stream.Sign(0, Ancestor.None, "one", "two", "three");

        Assert.Equal(3, Of(honest).Messages);
        Assert.Equal(2, Of(honest with { Body = new byte[2] }).Messages);
        BatchStatement boast = BatchStatement.Create(stream.Header, Sequence.Zero, Ancestor.None, TestStream.Body(cluster.Committee.Limits, "one").Description with { MessageCount = 4_000_000 });
        Assert.Equal(cluster.Committee.Limits.MessageCountMax, Of(new SignedBatch(boast.Bytes, honest.Signature, new byte[1 << 20])).Messages);
        Assert.True(Of(honest).Bytes > Of(honest with { Body = default }).Bytes);

        PublishCost Of(SignedBatch batch) => PublishCost.Of(new BatchFrame(batch), cluster.Committee);
    }

    [Fact]
    public void P5_a_carried_certificate_costs_as_much_as_one_in_its_own_frame()
    {
        using TestCluster cluster = new();
        CertifiedFrame handOver = new(cluster.Certify(cluster.Stream().Append().Reference).Certificate.Bytes, []);
        BatchFrame batch = new(cluster.Stream().Sign(0, Ancestor.None, "one"));

        PublishCost both = Of(batch with { HandOver = handOver });

        Assert.Equal((Of(batch).Bytes + Of(handOver).Bytes, 1, true), (both.Bytes, both.Messages, both.IsOrdinaryBatch));

        PublishCost Of(IPublishRequest frame) => PublishCost.Of(frame, cluster.Committee);
    }
}
