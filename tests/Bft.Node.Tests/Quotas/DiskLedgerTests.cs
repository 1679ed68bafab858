using Bft.Configuration;
using Bft.Node.Tests.Store;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;
using static Bft.Node.Tests.Sharing.TwoOrganisations;

namespace Bft.Node.Tests.Quotas;

public sealed class DiskLedgerTests
{
    [Fact]
    public void D8_the_ledger_lists_the_shares_of_each_owner_with_a_limit()
    {
        using TestCluster cluster = new();
        using StoringWitness witness = new(cluster, new SimulatedDisk());
        VerifiedBatch[] batches = [cluster.Stream(0).Append("of a guest"), cluster.Stream(AcmeNumber).Append("of the owner")];
        foreach (VerifiedBatch batch in batches)
        {
            witness.OnBatch(batch);
            witness.Certify(cluster, batch, 0);
        }

        ClusterFile file = Make(retainBytesOfAcme: 1000, "orders");
        DiskLedger ledger = new(witness.Store, () => file);
        ledger.MeasureStored();

        Assert.Equal(
            [(new ShareId(ShareKind.Messages, "acme"), 1000, batches.Sum(batch => batch.Body.Length)), (new ShareId(ShareKind.Orders, "acme"), 1000, 0)],
            ledger.Shares.Select(share => (share.Id, share.LimitBytes!.Value, share.UsedBytes)));
    }

    [Theory]
    [InlineData(nameof(ShareKind.NeededMessages), "acme", 100, 900)]
    [InlineData(nameof(ShareKind.NeededMessages), "acme", 900, 250)]
    [InlineData(nameof(ShareKind.NeededMessages), "greedy", 0, 250)]
    [InlineData(nameof(ShareKind.NeededMail), "acme", 0, 250)]
    [InlineData(nameof(ShareKind.AppendOnly), "acme", 0, 1000)]
    [InlineData(nameof(ShareKind.AppendOnly), "greedy", 0, 1000)]
    public void U3_A4_a_share_is_a_fraction_of_its_owners_limit(string kind, string sender, long otherBytes, long size)
    {
        ShareId id = new(Enum.Parse<ShareKind>(kind), "acme", sender);

        Assert.Equal(size, ShareSizes.Of(id, Make(retainBytesOfAcme: 1000).Ownership, otherBytes));
        Assert.Null(ShareSizes.Of(id, Cluster.Ownership, otherBytes));
    }
}
