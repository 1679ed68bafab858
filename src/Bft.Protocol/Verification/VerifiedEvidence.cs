using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Verification;

/// <summary>
/// Valid evidence of a fault. Only <see cref="EvidenceVerifier"/> and the protocol code that detects a fault create
/// one.
/// </summary>
public sealed class VerifiedEvidence
{
    internal VerifiedEvidence(Evidence evidence, Slot slot, PublicKey offender, WitnessIndex? witness)
    {
        Evidence = evidence;
        Slot = slot;
        Offender = offender;
        Witness = witness;
    }

    /// <summary>The evidence itself, which can be encoded and given to others.</summary>
    public Evidence Evidence { get; }

    /// <summary>The slot for which two different batches were signed.</summary>
    public Slot Slot { get; }

    /// <summary>The public key of the faulty publisher or witness.</summary>
    public PublicKey Offender { get; }

    /// <summary>The index of the faulty witness, or null if the offender is a publisher.</summary>
    public WitnessIndex? Witness { get; }

    public override string ToString() => $"{Evidence.Kind} at {Slot} by {Offender}";

    /// <summary>Two verified originals of one publisher in one slot (W3).</summary>
    internal static VerifiedEvidence Of(VerifiedStatement first, VerifiedStatement second) => new(
        new PublisherEquivocation(SignedStatement.From(first), SignedStatement.From(second)),
        first.Reference.Slot,
        first.Statement.Header.Publisher,
        witness: null);

    /// <summary>Two verified acks of one witness, with the chains from each down to the slot in dispute (C2).</summary>
    /// <returns>Null if the witness signed them with different keys.</returns>
    internal static VerifiedEvidence? Of(
        Committee committee, Slot slot, VerifiedAck first, IReadOnlyList<ReadOnlyMemory<byte>> firstChain, VerifiedAck second, IReadOnlyList<ReadOnlyMemory<byte>> secondChain) =>
        WitnessEquivocation.Of(committee, new AckWithChain(first.ToBundle(), firstChain), new AckWithChain(second.ToBundle(), secondChain)) is { } evidence
            ? new VerifiedEvidence(evidence, slot, committee.At(first.Epoch)!.KeyOf(first.Witness), first.Witness)
            : null;
}
