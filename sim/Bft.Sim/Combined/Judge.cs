using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;

namespace Bft.Sim;

/// <summary>H4: lets the product give its verdict on a file, and tells the checker all that this verdict says.</summary>
internal sealed class Judge(SimulatedCluster cluster, Verdicts checker)
{
    /// <param name="file">An export or a receipt.</param>
    /// <param name="topic">The topic that the verifier expects.</param>
    /// <param name="committee">The committee that it knows.</param>
    /// <param name="owners">Its organisations, perhaps with the directory.</param>
    /// <param name="origin">Names the file in a finding.</param>
    public ProofVerdict Verify(MemoryStream file, Topic topic, Committee committee, ClusterFile owners, string origin)
    {
        file.Position = 0;
        List<ClaimedBatch> batches = [];
        List<VerifiedReceipt> receipts = [];
        ProofVerdict verdict = new ProofVerifier(committee, cluster.Scheme, owners)
        {
            Topic = topic.Name,
            OnBatch = batch => batches.Add(new ClaimedBatch(batch.Statement.Reference, batch.OrderPosition?.Batch)),
            OnReceipt = receipts.Add,
        }.Verify(file);
        string text = $"{origin} gets the verdict \"{verdict}\"";
        if (verdict.Export is { } export)
        {
            bool isOrderDoubted = verdict.Reasons.Contains(PartialReason.FormerOrderers);
            checker.OnExport(new ExportClaim(text, topic, verdict.Kind == VerdictKind.Whole, batches)
            {
                Heads = export.Completeness is { } heads ? ClaimOf(heads) : null,
                Order = export.Order is { } order && !isOrderDoubted ? ClaimOf(order.Order.Id, order.Charters[^1]) : null,
            });
        }

        foreach (VerifiedReceipt receipt in verdict.Kind == VerdictKind.Valid ? receipts : [])
        {
            ClaimedBatch batch = new(receipt.Statement.Reference, receipt.OrderPosition?.Batch);
            checker.OnReceipt(text, batch, receipt.ExistedByMs, receipt.Order is { } order ? ClaimOf(order.Id, order.Orderers) : null);
        }

        return verdict;
    }

    private static HeadsClaim ClaimOf(ExportCompleteness heads) =>
        new(heads.Committee.Epoch.Value, heads.AsOf.ToUnixTimeMilliseconds(), heads.ExistedBy.ToUnixTimeMilliseconds())
        {
            PurgedUpTo = heads.PurgedUpTo,
            Deleted = [.. heads.Deleted.Select(gap => (gap.Stream, gap.First.Value, gap.Floor.Value))],
            Unconfirmed = heads.Unconfirmed,
            Promise = heads.Promise,
        };

    private OrderClaim ClaimOf(Digest order, IReadOnlyList<PublicKey> signers) =>
        new(order, HasFaultyQuorum: signers.All(key => cluster.Combined!.Hoard.SignerOf(key) is not null));
}
