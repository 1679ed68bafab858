using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>The witness's inputs that only prove somebody faulty. Rules W3, W10 and C2.</summary>
internal sealed class Conflicts(KnownStreams streams, StreamAdmission admission, Offenders offenders, DataLoss dataLoss)
{
    /// <summary>C2: a verified certificate shows another batch in a slot than the one that is stored there.</summary>
    /// <param name="stored">The stored certificate that covers the slot.</param>
    /// <param name="statements">Of the slots from that one to the stored certificate's own.</param>
    /// <param name="other">Of another batch in the first of these slots.</param>
    /// <param name="effects">What follows.</param>
    public void OnStoredFork(VerifiedCertificate stored, IReadOnlyList<VerifiedStatement> statements, VerifiedCertificate other, WitnessEffects effects)
    {
        dataLoss.Check(other, effects);
        offenders.Compare(other.Batch.Slot, stored, statements.Skip(1).Reverse(), other, [], effects);
    }

    /// <summary>W3, S5: a batch that finds no room still proves its publisher faulty if another one was acked in its slot.</summary>
    public void OnBatchWithoutRoom(VerifiedStatement offered, WitnessEffects effects)
    {
        StreamWitness? stream = streams.Find(offered.Reference.Stream)?.Witness;
        if (stream?.AckedAt(offered.Reference.Sequence) is { } acked && acked.Digest != offered.Digest)
        {
            stream.Prove(acked, offered, effects);
        }
    }

    /// <summary>C2: the stored tip's certificate, which a <see cref="TipFork"/> asked for.</summary>
    public void OnTipFork(VerifiedCertificate tip, TipFork fork, WitnessEffects effects) =>
        offenders.Compare(fork.Tip.Slot, tip, [], fork.Other, fork.Chain, effects);

    /// <summary>W3: the stored statement of a slot that a <see cref="StoredSlotOffer"/> asked for differs from the offered one.</summary>
    public void OnStoredConflict(VerifiedStatement stored, VerifiedStatement offered, WitnessEffects effects)
    {
        if (!streams.Purged.Covers(stored.Statement.Header))
        {
            admission.StreamFor(stored.Reference.Stream, effects).Witness.Prove(stored, offered, effects);
        }
    }

    /// <summary>W10: evidence from a peer. The first about an offender is kept and passed on.</summary>
    public void OnEvidence(VerifiedEvidence evidence, WitnessEffects effects)
    {
        KnownStream? stream = streams.Find(evidence.Slot.Stream);
        if (offenders.Keep(evidence, stream is not null, effects) && evidence.Witness is null)
        {
            stream?.Witness.RestoreEvidence();
        }
    }
}
