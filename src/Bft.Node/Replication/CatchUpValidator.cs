using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>
/// Validates a peer's replies to one catch-up fetch: certificates with their statements and bodies (W5, W8, S1), or the
/// single batch that was requested (W6).
/// </summary>
/// <param name="cluster">Whose.</param>
/// <param name="scheme">Checks signatures.</param>
/// <param name="batches">Of this cluster.</param>
/// <param name="order">What the core wants.</param>
/// <param name="inputBytes">What one fetch may have under way. Unit: bytes.</param>
internal sealed class CatchUpValidator(ClusterFile cluster, ISignatureScheme scheme, BatchVerifier batches, FetchOrder order, int inputBytes) : IFetchValidator
{
    /// <summary>What a slot counts for at least, so that no more than a window of them is under way: two windows above its stored tip the core takes nothing, and what came would have to come again. Unit: bytes.</summary>
    private readonly int _slotBytesMin = inputBytes / cluster.Limits.WindowSlots;

    private readonly RangeVerifier _verifier = new(new AckVerifier(cluster.Committee, scheme, NodeLimits.Default.RememberedRootsMax), batches);
    private readonly AckVerifier _floors = new(cluster.Committee, scheme, rememberedRootsMax: 1);
    private readonly AwaitedBodies _bodies = new(batches);
    private bool _isFloorNamed;
    private BatchUse _bodyUse;

    /// <inheritdoc/>
    public FetchFrame Request { get; } = new(
        order.Stream,
        order.From,
        order.IsWithoutBodies ? order.BodiesFrom.Preceding : order.To,
        WithBodies: !order.IsWithoutBodies && !order.IsBodyOptional,
        order.Batch);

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
            case FloorFrame floor:
                return OnFloor(floor);
            case BatchFrame batch:
                return OnBatch(batch.Batch);
            case FetchedFrame when order.Batch is not null:
                IsComplete = true;
                return default;
            case FetchedFrame fetched:
                IsComplete = true;
                return fetched.Highest is null && !_isFloorNamed ? ValidatedFrame.Of(new LackingInput(order.Peer, new Slot(order.Stream, order.From))) : default;
            case HeartbeatFrame { CountedStoreBytes: { } storeBytes }:
                return ValidatedFrame.Of(new StoreWaitInput(order, storeBytes));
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

        if (certificate.Batch.Stream != order.Stream)
        {
            return ValidatedFrame.Lied(RejectReason.OtherParty);
        }

        _bodyUse = certificate.Epoch == cluster.Committee.Epoch ? BatchUse.Any : BatchUse.IfCovered;
        _bodies.Clear();
        foreach (VerifiedStatement statement in statements)
        {
            _bodies.Add(statement);
        }

        return ValidatedFrame.Of(new CertificateInput(certificate, statements) { Bytes = FrameBytes.Of(frame), Fetch = order });
    }

    /// <summary>W6: treated as if its publisher had sent it, policy and signature too.</summary>
    private ValidatedFrame OnBatch(SignedBatch signed)
    {
        if (!BatchStatement.TryParse(cluster.Committee.Cluster, signed.Statement.Span, out BatchStatement? statement, out RejectReason reason))
        {
            return ValidatedFrame.Lied(reason);
        }

        if (statement.Reference != new BatchRef(order.Stream, order.From, order.Batch ?? default))
        {
            return ValidatedFrame.Lied(RejectReason.OtherSlot);
        }

        if (!order.IsToKeep && !cluster.MayPublish(statement.Header.Topic, statement.Header.Publisher))
        {
            return default;
        }

        if (order.IsBodyOptional && signed.Body.IsEmpty)
        {
            signed.BodyOwner?.Dispose();
            return batches.TryVerifyStatement(signed.Statement.Span, signed.Signature, out VerifiedStatement? original, out reason)
                ? ValidatedFrame.Of(new OriginalInput(order.Peer, original) { Bytes = statement.Bytes.Length })
                : ValidatedFrame.Lied(reason);
        }

        return batches.TryVerify(signed, out VerifiedBatch? batch, out reason)
            ? ValidatedFrame.Of(new BatchInput(batch) { Bytes = signed.Body.Length + statement.Bytes.Length, Use = order.IsToKeep ? BatchUse.ToKeep : BatchUse.Any })
            : ValidatedFrame.Lied(reason);
    }

    private ValidatedFrame OnBody(BodyFrame frame) => _bodies.TryTake(frame, out VerifiedBatch? batch, out RejectReason reason)
        ? ValidatedFrame.Of(new BatchInput(batch) { Bytes = Math.Max(frame.Body.Length + batch.Statement.Statement.Bytes.Length, _slotBytesMin), Use = _bodyUse, Fetch = order })
        : ValidatedFrame.Lied(reason);

    /// <summary>S3: whether it is accepted, the core decides; here only its proof is verified.</summary>
    private ValidatedFrame OnFloor(FloorFrame frame)
    {
        _isFloorNamed = true;
        return frame.Slot.Stream != order.Stream ? ValidatedFrame.Lied(RejectReason.OtherParty)
            : _floors.TryVerifyCertificate(frame.Certificate.Span, out VerifiedCertificate? certificate, out RejectReason reason)
                ? ValidatedFrame.Of(new FloorInput(order.Peer, frame.Slot, certificate, order.IsWithoutBodies) { Bytes = frame.Certificate.Length })
                : ValidatedFrame.Lied(reason);
    }
}
