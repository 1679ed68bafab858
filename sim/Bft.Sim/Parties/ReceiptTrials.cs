using Bft.Protocol.Receipts;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>Makes a receipt for a delivered message. It must verify, and a forgery of it must not.</summary>
internal sealed class ReceiptTrials(SimulatedCluster cluster, Party receiver)
{
    private readonly ReceiptVerifier _verifier = new(cluster.Committee, cluster.Scheme);

    public void OnDelivered(ReceivedBatch delivery)
    {
        Choices choices = cluster.Simulation.Choices;
        bool mayForge = choices.Fault(ChoiceStream.Forgery, receiver.Id, cluster.Plan.ForgeryPpm, out Lot lot);

        // The verifier knows only the first committee, so each receipt of a later epoch is tried.
        if (!mayForge && delivery.Range.Certificate.Epoch == default)
        {
            return;
        }

        int position = lot.Below(delivery.Batch.Statement.Statement.Body.MessageCount);
        Receipt receipt = Receipt.Create(delivery.Batch, delivery.Range, cluster.Committee.Limits, position);
        Try(receipt, forgery: null);
        if (mayForge && Forge(receipt, ref lot) is var (forged, what))
        {
            Try(forged, what);
        }
    }

    private (Receipt Receipt, string What)? Forge(Receipt receipt, ref Lot lot)
    {
        switch (lot.Below(5))
        {
            case 0:
                return (receipt with { Chunks = [Changed(receipt.Chunks[0], ref lot)] }, "a changed chunk");
            case 1:
                return (receipt with { Table = Changed(receipt.Table, ref lot) }, "a changed table");
            case 2:
                byte[] statement = SmallLies.Flipped(receipt.Statement.Bytes, ref lot);
                return (receipt with { Statement = receipt.Statement with { Bytes = statement } }, "a changed statement");
            default:
                Flaw flaw = lot.Of(SignedFields.FlawsOf(Credential.Certificate));
                return new Forgery(cluster.ForgersKeys, flaw, lot).Certificate(receipt.Certificate) is { } forged
                    ? (receipt with { Certificate = forged }, $"a forged certificate ({flaw})")
                    : null;
        }
    }

    private static ReceiptChunk Changed(ReceiptChunk chunk, ref Lot lot) =>
        chunk with { Bytes = SmallLies.Flipped(chunk.Bytes, ref lot) };

    private void Try(Receipt receipt, string? forgery)
    {
        bool isAccepted = _verifier.TryVerify(receipt, out VerifiedReceipt? _, out RejectReason _);
        if (forgery is null)
        {
            isAccepted &= _verifier.TryVerify(receipt.Encode(), out _, out _);
        }

        cluster.ChecksOf(receiver).ForEach(check => check.OnReceipt(receiver.Id, forgery, isAccepted));
    }
}
