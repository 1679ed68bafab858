using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>E6: keeps or reserves the batches of one stream that an earlier committee may have certified.</summary>
internal readonly struct KeptSlots(StreamWitness stream, SlotWindow window, IWholeWitness witness)
{
    public IEnumerable<BatchRef> Batches => window.AboveTip.SelectMany(slot => slot.Kept).Select(statement => statement.Reference);

    /// <summary>E8: tells whether a batch and all its ancestors above the tip are kept or reserved.</summary>
    public bool IsKeptChain(BatchRef batch) => batch.Sequence >= window.RecordedEnd && WalkKept(batch, static _ => true) == stream.RecordedTip;

    /// <summary>Returns the highest batch above the tip that is not kept, among a batch and its ancestors.</summary>
    /// <param name="batch">The batch.</param>
    /// <param name="isOriginalEnough">Tells whether a batch that is only reserved counts as kept.</param>
    public BatchRef? HighestNotKept(BatchRef batch, Predicate<BatchRef> isOriginalEnough) =>
        WalkKept(batch, isOriginalEnough) is { } end && end.Sequence >= window.RecordedEnd ? end : null;

    /// <summary>E6: keeps the batches that this witness acked itself, as its own inventory names them.</summary>
    public void KeepAcked(WitnessEffects effects)
    {
        foreach (SlotState slot in window.AboveTip.Where(slot => slot.Acked is not null))
        {
            RecordKept(slot, slot.Acked!, effects);
        }
    }

    /// <summary>E6: keeps a batch if its body is recorded already.</summary>
    public bool TryKeep(BatchRef batch, WitnessEffects effects)
    {
        if (window.Find(batch.Sequence) is { } slot && slot.RecordedOf(batch.Digest) is { } recorded)
        {
            RecordKept(slot, recorded, effects);
        }

        return stream.IsKept(batch);
    }

    /// <summary>E6: records a signed batch that an earlier committee may have certified. No other is acked in its slot.</summary>
    public void Keep(VerifiedBatch batch, CommitGroup group, WitnessEffects effects)
    {
        if (SlotFor(batch.Statement, effects) is not { } slot)
        {
            return;
        }

        if (slot.Covered == batch.Digest)
        {
            stream.OnCoveredBatch(slot, batch, group, effects);
        }
        else if (slot.RecordedOf(batch.Digest) is null)
        {
            if (slot.Held?.Digest == batch.Digest && stream.Held.Take(slot) is { } held && held != batch)
            {
                held.BodyOwner?.Dispose();
            }

            effects.Records.Add(new BatchRecord(batch, AckBase: null));
        }

        RecordKept(slot, batch.Statement, effects);
    }

    /// <summary>E6: records the original of a batch whose body cannot be had. No other batch is acked in its slot.</summary>
    public void Reserve(VerifiedStatement original, WitnessEffects effects)
    {
        if (SlotFor(original, effects)?.Reserve(original) == true)
        {
            effects.Records.Add(new ReservedRecord(original));
        }
    }

    public void RestoreReserved(VerifiedStatement original)
    {
        stream.Name(original.Statement.Header);
        if (original.Sequence >= window.RecordedEnd)
        {
            window.At(original.Sequence).Reserve(original);
        }
    }

    /// <summary>The record of a kept batch is replayed. The batch itself came before it.</summary>
    public void RestoreKept(BatchRef batch)
    {
        if (window.Find(batch.Sequence) is { } slot && slot.RecordedOf(batch.Digest) is { } statement)
        {
            slot.Keep(statement);
        }
    }

    /// <summary>Returns the slot of a batch that an inventory names, or null if it is stored.</summary>
    private SlotState? SlotFor(VerifiedStatement original, WitnessEffects effects)
    {
        stream.Name(original.Statement.Header);
        if (original.Sequence < window.RecordedEnd)
        {
            return null;
        }

        // W10: anybody can make a key and prove it faulty, so only a publisher that the policy admits is worth evidence.
        SlotState slot = window.At(original.Sequence);
        if (slot.Original is { } first && first.Digest != original.Digest && witness.MayPublish(stream.Header!))
        {
            stream.Prove(first, original, effects);
        }

        return slot;
    }

    /// <summary>Follows kept batches down from this one, and returns the first that is not kept or is at the tip.</summary>
    private BatchRef? WalkKept(BatchRef batch, Predicate<BatchRef> isOriginalEnough)
    {
        while (batch.Sequence >= window.RecordedEnd && window.Find(batch.Sequence) is { } slot
            && (slot.KeptOf(batch.Digest) ?? (isOriginalEnough(batch) ? slot.ReservedOf(batch.Digest) : null)) is { } kept)
        {
            if (batch.Sequence.IsFirst)
            {
                return null;
            }

            batch = new BatchRef(stream.Id, batch.Sequence.Preceding, kept.Statement.Ancestor.Digest);
        }

        return batch;
    }

    private void RecordKept(SlotState slot, VerifiedStatement statement, WitnessEffects effects)
    {
        if (statement.Sequence >= window.RecordedEnd && slot.Keep(statement))
        {
            effects.Records.Add(new KeptRecord(statement.Reference));
            witness.OnKept(stream);
        }
    }
}
