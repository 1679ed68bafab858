using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Bft.Wire.Services;

namespace Bft.Client;

/// <summary>A frame of a subscription, with what was found out about it where signatures cost nobody else's time.</summary>
/// <param name="From">Who sent it.</param>
/// <param name="Channel">On which subscription.</param>
/// <param name="Frame">As it came.</param>
/// <param name="Range">Verified, of a <see cref="CertifiedFrame"/>.</param>
/// <param name="Tip">Parsed, of a <see cref="TipFrame"/>.</param>
/// <param name="Proof">Verified, of a <see cref="FloorFrame"/>.</param>
/// <param name="Fault">What no correct witness sends; null when there is no such thing.</param>
/// <param name="Cost">What is held against the witness (<see cref="Allowance"/>): what is served is asked for, as <see cref="ByteCredit"/> says; tips and heartbeats by the thousand are not, nor the same twice.</param>
internal readonly record struct ReceivedFrame(
    WitnessIndex From, SubscriptionChannel Channel, ISubscribeReply Frame, CertifiedRange? Range = null,
    QuorumCertificate? Tip = null, VerifiedCertificate? Proof = null, string? Fault = null, long Cost = 0)
{
    /// <summary>Gives back the memory of a frame that nobody will handle. It may be called on any thread.</summary>
    public void Drop(ByteCredit credit)
    {
        if (Frame is BodyFrame body)
        {
            credit.Remove(body.Body.Length);
            body.BodyOwner?.Dispose();
        }
    }
}

/// <summary>
/// Parses the frames of one subscription call and verifies their signatures before the driver sees them. It runs on the
/// task that reads the call, and reports bad input as a fault instead of throwing.
/// </summary>
internal sealed class ReceiverValidator(Committee committee, ISignatureScheme scheme, ByteCredit credit)
{
    /// <summary>Nobody counts or charges what comes where only tips are told.</summary>
    private const string Unasked = "The witness sent batches that were not requested.";

    private readonly AckVerifier _acks = new(committee, scheme, Protocol.NodeLimits.Default.RememberedRootsPerCallMax);
    private readonly BatchVerifier _batches = new(committee.Cluster, committee.Limits, scheme);
    private readonly Dictionary<StreamId, Sequence> _served = []; // the highest slot; one entry per stream of the topic
    private readonly Dictionary<StreamId, Sequence> _proven = []; // the same of the proofs of floors; one entry per certified stream

    /// <summary>A body's bytes count from here on as moving (R6).</summary>
    public ReceivedFrame Read(WitnessIndex from, SubscriptionChannel channel, ISubscribeReply frame)
    {
        ReceivedFrame received = new(from, channel, frame, Cost: frame is CertifiedFrame or BodyFrame ? 0 : Allowance.CostOf(frame));
        switch (frame)
        {
            case CertifiedFrame certified when channel == SubscriptionChannel.Bodies:
                return TryRange(certified, out CertifiedRange? range, out RejectReason why)
                    ? received with { Range = range, Cost = CostOf(new Slot(range!.Header.Id, range.Last), _served) }
                    : received with { Fault = $"The witness's reply fails verification: {RejectSentence.Of(why)}." };
            case BodyFrame body:
                credit.Add(body.Body.Length);
                return channel == SubscriptionChannel.Bodies ? received : received with { Fault = Unasked };
            case CertifiedFrame:
                return received with { Fault = Unasked };
            case TipFrame tip when QuorumCertificate.TryParse(tip.Certificate.Span, out QuorumCertificate? shown):
                return received with { Tip = shown };
            case FloorFrame floor:
                return _acks.TryVerifyCertificate(floor.Certificate.Span, out VerifiedCertificate? proof, out RejectReason reason)
                    ? received with { Proof = proof, Cost = received.Cost + CostOf(proof.Batch.Slot, _proven) }
                    : received with { Fault = $"The proof that old batches were deleted is invalid: {RejectSentence.Of(reason)}." };
            case TipFrame or MalformedFrame:
                return received with { Fault = "The witness sent a malformed message." };
            default:
                return received;
        }
    }

    /// <summary>A certificate that leads further is free: a quorum signed it, so there are few.</summary>
    private long CostOf(Slot certified, Dictionary<StreamId, Sequence> highest)
    {
        if (highest.TryGetValue(certified.Stream, out Sequence before) && certified.Sequence <= before)
        {
            return Allowance.Frame + (committee.Size.Quorum * Allowance.Signature);
        }

        highest[certified.Stream] = certified.Sequence;
        return 0;
    }

    private bool TryRange(CertifiedFrame frame, out CertifiedRange? range, out RejectReason reason)
    {
        range = null;
        return _acks.TryVerifyCertificate(frame.Certificate.Span, out VerifiedCertificate? certificate, out reason)
            && CertifiedRange.TryVerify(_batches, certificate, frame.Statements, out range, out reason);
    }
}
