using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>Batches of one stream whose predecessor or link target is unknown. Rule W4.</summary>
/// <remarks>
/// One per slot, within the window, and within a sum of bytes that all streams share. Where organisations share the heap
/// (D8), their number is bounded too, and one that is not held leaves no state, because tiny batches would fill it.
/// </remarks>
internal readonly struct HeldBatches(SlotWindow window, HeldBytes bytes, bool isShared)
{
    /// <summary>Holds a batch; gives the reason when it does not.</summary>
    public IgnoreReason? Hold(SlotState slot, VerifiedBatch batch)
    {
        if (slot.Held is not null)
        {
            // Surely the same batch: a second one proves the publisher, and is not held (W10). So no held batch ever displaces another in its slot.
            return IgnoreReason.HeldAlready;
        }

        // Lower displaces higher: a stream cannot be stopped by its own future.
        while (!HasRoomFor(batch) && HighestFrom(batch.Sequence.Following) is { } higher)
        {
            Displace(higher);
        }

        // The next batch always fits: the stream that holds most pays for it, so that many streams are bounded like one (C3).
        while (!HasRoomFor(batch) && batch.Sequence == window.NextOpen && GreediestFor(batch) is { } greediest)
        {
            HeldBatches most = new(greediest, bytes, isShared);
            most.Displace(most.HighestFrom(Sequence.Zero)!);
        }

        if (!HasRoomFor(batch))
        {
            Forget(batch.Sequence);
            return IgnoreReason.HeldBytes;
        }

        slot.Held = batch;
        bytes.Add(window, batch.Body.Length);
        return null;
    }

    /// <summary>Takes the held batch out of a slot.</summary>
    public VerifiedBatch? Take(SlotState slot)
    {
        VerifiedBatch? held = slot.Held;
        if (held is not null)
        {
            bytes.Remove(window, held.Body.Length);
            slot.Held = null;
        }

        return held;
    }

    /// <summary>The same, and gives its memory back: nobody wants it any more.</summary>
    public void Drop(SlotState slot) => Take(slot)?.BodyOwner?.Dispose();

    private bool HasRoomFor(VerifiedBatch batch) => bytes.HasRoomFor(batch.Body.Length) && !(isShared && bytes.HasTooMany);

    private SlotWindow? GreediestFor(VerifiedBatch batch) =>
        bytes.HasRoomFor(batch.Body.Length) ? bytes.WithMostBatches : bytes.Greediest;

    private void Displace(SlotState slot)
    {
        Sequence sequence = slot.Held!.Sequence;
        Drop(slot);
        Forget(sequence);
    }

    private void Forget(Sequence sequence)
    {
        if (isShared)
        {
            window.ForgetIfEmpty(sequence);
        }
    }

    private SlotState? HighestFrom(Sequence sequence) => window.Known
        .Where(known => known.Sequence >= sequence && known.Slot.Held is not null)
        .Select(known => known.Slot)
        .LastOrDefault();
}
