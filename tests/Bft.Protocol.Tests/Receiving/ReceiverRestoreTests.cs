using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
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
        Votes unsigned = new(CommitteeChange.RestoreOf(Cluster.Committee), VoteKind.Confirmation, Attempt: 1, []);
        Votes declaration = unsigned with
        {
            Signatures = [.. Cluster.Quorum.Select(W).SelectMany(one => unsigned.SignedBy(one, Cluster.SignerOf(one)).Signatures)],
        };
        Role = new(isRestored ? Cluster.Committee.After(declaration) : Cluster.Committee, Cluster.Batches, new(new Topic("orders")), Patience);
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
}
