using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>
/// Validates a peer's replies to a <see cref="RepairOrder"/>. The certificate must verify, and the batches must match
/// the digests that this witness still knows for those slots.
/// </summary>
internal sealed class RepairValidator(ClusterFile cluster, ISignatureScheme scheme, BatchVerifier batches, BatchStore store, RepairOrder order) : IFetchValidator
{
    private readonly RangeVerifier _verifier = new(new AckVerifier(cluster.Committee, scheme, NodeLimits.Default.RememberedRootsMax), batches);
    private readonly AwaitedBodies _bodies = new(batches);

    /// <inheritdoc/>
    public FetchFrame Request { get; } = new(order.Stream, order.From, order.To, order.WithBodies, order.Batch);

    /// <inheritdoc/>
    public bool IsComplete { get; private set; }

    /// <inheritdoc/>
    public ValidatedFrame Take(IFetchReply frame)
    {
        switch (frame)
        {
            case CertifiedFrame certified:
                return OnCertified(certified);
            case BodyFrame body:
                return OnBody(body);
            case BatchFrame batch:
                return OnBatch(batch.Batch);
            case FetchedFrame:
                IsComplete = true;
                return default;
            case MalformedFrame malformed:
                return ValidatedFrame.Lied(malformed.Reason);
            default:
                return default;
        }
    }

    private ValidatedFrame OnCertified(CertifiedFrame frame)
    {
        if (!_verifier.TryVerify(frame, out VerifiedCertificate? certificate, out VerifiedStatement[] statements, out RejectReason reason))
        {
            return ValidatedFrame.Lied(reason);
        }

        if (certificate.Batch.Stream != order.Stream || !store.TryFind(order.Stream, out StreamLog? log))
        {
            return ValidatedFrame.Lied(RejectReason.OtherParty);
        }

        _bodies.Clear();
        foreach (VerifiedStatement statement in statements.Where(statement => order.Contains(statement.Sequence)))
        {
            if (log.KnownDigest(statement.Sequence) is { } known && known != statement.Digest)
            {
                // More than f are faulty, and here is the proof (C2).
                return StoredForks.Find(store, _verifier, certificate.Certificate, out _) is { } fork ? ValidatedFrame.Of(fork) : ValidatedFrame.Lied(RejectReason.OtherDigest);
            }

            _bodies.Add(statement);
        }

        return ValidatedFrame.Of(new RepairRangeInput(order, certificate, statements) { Bytes = FrameBytes.Of(frame) });
    }

    private ValidatedFrame OnBatch(SignedBatch signed)
    {
        if (Sha256.Hash(signed.Statement.Span) != order.Batch)
        {
            return ValidatedFrame.Lied(RejectReason.OtherDigest);
        }

        return batches.TryVerify(signed, out VerifiedBatch? batch, out RejectReason reason) ? Accept(batch) : ValidatedFrame.Lied(reason);
    }

    private ValidatedFrame Accept(VerifiedBatch batch) =>
        ValidatedFrame.Of(new RepairBodyInput(order, batch) { Bytes = batch.Body.Length + batch.Statement.Statement.Bytes.Length });

    private ValidatedFrame OnBody(BodyFrame frame) => _bodies.TryTake(frame, out VerifiedBatch? batch, out RejectReason reason)
        ? Accept(batch)
        : ValidatedFrame.Lied(reason);
}
