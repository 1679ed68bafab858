using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Google.Protobuf;
using V1 = Bft.Wire.V1;

namespace Bft.Messaging;

/// <summary>Q4: puts receipts for its jobs into a leader's answer, and verifies them at the worker. One task at a time may verify.</summary>
internal sealed class JobProofs(MessageBus bus, Topic topic)
{
    /// <summary>The worker fetches the jobs whose receipts do not fit.</summary>
    private const int ReceiptBytesMax = 1 << 20;

    private ReceiptVerifier? _verifier;

    public static void Add(V1.GroupAnswer message, Answer answer)
    {
        int room = ReceiptBytesMax;
        IEnumerable<(V1.GroupOffer Sent, JobContent Job, bool NeedsLoading)> offers =
            message.Jobs.Zip(answer.Jobs, (sent, offer) => (sent, (JobContent)offer.Content, offer.NeedsLoading));
        foreach (IGrouping<BatchProof?, (V1.GroupOffer Sent, JobContent Job, bool)> batch in
            offers.GroupBy(offer => offer.NeedsLoading ? null : ProofOf(offer.Job)))
        {
            byte[]? receipt = batch.Key?.ReceiptFor(batch.Select(offer => offer.Job.Message.Position.Index));
            bool fits = receipt?.Length <= room;
            if (fits)
            {
                room -= receipt!.Length;
                message.Receipts.Add(UnsafeByteOperations.UnsafeWrap(receipt));
            }

            foreach ((V1.GroupOffer sent, JobContent job, bool _) in batch)
            {
                sent.Index = job.Message.Position.Index;
                sent.Receipt = fits ? message.Receipts.Count : 0;
                if (!fits)
                {
                    byte[] stream = new byte[Digest.Length];
                    job.Message.Position.Stream.Digest.CopyTo(stream);
                    sent.Stream = UnsafeByteOperations.UnsafeWrap(stream);
                    sent.Sequence = job.Message.Position.Sequence.Value;
                }
            }
        }
    }

    /// <summary>Returns what gives each offered job of an answer as a verified message, or else its position.</summary>
    /// <exception cref="InvalidDataException">A receipt is invalid. The function throws it too, if a job is not in its receipt.</exception>
    public Func<V1.GroupOffer, object> Verify(V1.GroupAnswer? answer)
    {
        (VerifiedReceipt Receipt, DeliveredBatch Batch)[] receipts = [.. (answer?.Receipts ?? []).Select(Verify)];
        return offer =>
        {
            int index = RecordFields.Bounded(offer.Index, int.MaxValue);
            if (RecordFields.Bounded(offer.Receipt, receipts.Length) == 0)
            {
                return offer.Stream.Length == Digest.Length && Sequence.TryCreate(offer.Sequence, out Sequence sequence)
                    ? new MessagePosition(new StreamId(new Digest(offer.Stream.Span)), sequence, index)
                    : throw new InvalidDataException();
            }

            (VerifiedReceipt receipt, DeliveredBatch batch) = receipts[offer.Receipt - 1];
            Delivery job = batch.FindProven(index) ?? throw new InvalidDataException();
            return IsEnough(receipt) ? MessageDecoder.DecodeWhole(bus, job) : job.MessagePosition;
        };
    }

    /// <summary>M3: only the witnesses can tell whether a worker may read a dead letter.</summary>
    private static BatchProof? ProofOf(JobContent job) => LetterSources.AppliesTo(job.Message.Topic) ? null : job.Proof;

    /// <summary>E9: the keys of an earlier committee may be stolen, so its certificate counts only with the signature of a present publisher.</summary>
    private bool IsEnough(VerifiedReceipt receipt) => receipt.Certificate.Certificate.Epoch == bus.Client.Cluster.Committee.Epoch
        || (receipt.Statement.IsSigned && bus.Client.Cluster.MayPublish(topic, receipt.Header.Publisher));

    private (VerifiedReceipt, DeliveredBatch) Verify(ByteString bytes)
    {
        _verifier ??= new ReceiptVerifier(bus.Client.Cluster.Committee, RememberedSignatures.Instance) { DropsNeighbours = true };
        return _verifier.TryVerify(bytes.Memory, out VerifiedReceipt? receipt, out _) && receipt.Header.Topic == topic
            ? (receipt, new DeliveredBatch(receipt, bus.Client.Cluster.Limits))
            : throw new InvalidDataException();
    }
}
