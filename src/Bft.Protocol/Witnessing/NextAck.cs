using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>Which batch of a stream may be acked next, and what its ack may claim. Rule W1.</summary>
internal readonly struct NextAck(SlotWindow window, IWholeWitness witness)
{
    /// <summary>W1: the base of an ack for this batch; null when it must not be acked (yet).</summary>
    public Sequence? BaseFor(VerifiedStatement batch)
    {
#if PLANTED
        if ((Crypto.Planted.Is("ack-leaves-hole") && batch.Sequence > window.NextOpen) || (Crypto.Planted.Is("sequence-off-by-one") && batch.Sequence == window.NextOpen.Following))
        {
            return batch.Sequence;
        }
#endif

        // Every lower slot is acked by me or covered by recorded certificates: an ack that left one uncovered could kill the stream.
        // Nor a slot that a certificate reaches though its batch there is not known yet: W5 stores that batch, and never acks there.
        if (!witness.MayAckIn(batch.Statement.Header) || batch.Sequence != window.NextOpen || batch.Sequence.Value >= window.Limit || window.IsReached(batch.Sequence)
            || !(witness.UncertifiedSlots.HasRoomFor(batch.Statement.Header.Publisher, witness.Directory)
                || witness.IsAckedByCorrect(batch.Reference)))
        {
            return null;
        }

        if (witness.Directory?.Refuses(batch.Statement.Header) == true)
        {
            return null;
        }

        // E7: an earlier committee may have certified another batch in this slot.
        if (window.Find(batch.Sequence)?.KeepsOther(batch.Digest) == true)
        {
            return null;
        }

        Ancestor ancestor = batch.Statement.Ancestor;
        if (ancestor.Kind != AncestorKind.Previous)
        {
#if PLANTED
            if (Crypto.Planted.Is("link-unchecked"))
            {
                return Sequence.Zero;
            }
#endif
            StreamHeader header = batch.Statement.Header;
            return ancestor.Kind == AncestorKind.None || witness.IsStored(header, ancestor)
                || witness.IsPurged(header, ancestor) ? Sequence.Zero : null;
        }

        BatchRef before = new(window.Stream, batch.Sequence.Preceding, ancestor.Digest);
        if (window.RecordedTip is { } tip && tip.Slot == before.Slot ? tip != before : window.Find(before.Sequence) is { } slot && slot.IsClosedTo(before.Digest))
        {
            // W5: the chain continues from what is covered there, though I acked another batch.
            return null;
        }

        if (window.LastAck is { } last && last.Batch == before)
        {
            // C1: an ack reaches less than a window.
            ulong reach = Math.Min(batch.Sequence.Value - last.Base.Value, window.Size - 1);
            return new Sequence(batch.Sequence.Value - reach);
        }

#if PLANTED
        if (Crypto.Planted.Is("base-too-low") && window.RecordedTip == before && window.LastAck is { } kept && batch.Sequence.Value - kept.Base.Value < window.Size)
        {
            return kept.Base;
        }
#endif

        // The batch covered there instead: a base kept across adoption would claim slots where I acked another batch.
        return window.RecordedTip == before ? batch.Sequence : null;
    }
}
