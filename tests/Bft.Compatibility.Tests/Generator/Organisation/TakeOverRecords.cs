using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Receipts;
using Bft.Protocol.Witnessing;

namespace Bft.Compatibility.Tests;

/// <summary>
/// Has the released journal write the records that a running witness writes only after a take-over with damaged data, or
/// after an upgrade. Their types are internal.
/// </summary>
internal static class TakeOverRecords
{
    public static async Task WriteAsync(ReleasedCluster cluster)
    {
        using ClusterFolder folder = cluster.Folder;
        await CommitteeData.BeginAsync(cluster);
        await CommitteeData.FinishAsync(cluster, 2);

        // Witness 0 must lack the batch, or it would have no reason to remember the records.
        await cluster.StopAsync(0);
        await cluster.PublishAsync(new("missed"), 0, 1, "missed.receipt");
        Receipt receipt = (await ReceiptFile.LoadAsync(folder.PathOf("missed.receipt"))).Single();
        ReceiptVerifier verifier = new(ClusterFile.Load(folder.Yaml).Committee, Ed25519.Instance);
        if (!verifier.TryVerify(receipt, out VerifiedReceipt? proof, out _))
        {
            throw new InvalidOperationException("The receipt is invalid.");
        }

        StoppedWitness.Commit(folder, 0, (journal, _) =>
        {
            journal.Append(Create("ReservedRecord", proof.Statement));
            journal.Append(Create("SetAsideRecord", proof.Statement.Reference));
            journal.Append(Create("ForgottenMarkRecord", proof.Header));
            return journal.Journal.Seal()!;
        });
        await cluster.SaveAsync("reserved");
    }

    private static WitnessRecord Create(string name, object content)
    {
        Type type = typeof(WitnessRecord).Assembly.GetType($"{typeof(WitnessRecord).Namespace}.{name}", throwOnError: true)!;
        return (WitnessRecord)Activator.CreateInstance(type, content)!;
    }
}
