using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

// What a change of committee adds to a stream: batches that are kept or reserved (E6), and acks that are signed again (E7).
internal sealed partial class StreamWitness
{
    private bool _hasOldAcks;
    private SetAsideRecord? _setAside; // null in almost all streams

    /// <summary>The highest batch whose certificate is recorded, durable or about to be.</summary>
    public BatchRef? RecordedTip => _window.RecordedTip;

    /// <summary>Batches are taken only below this slot (C3).</summary>
    public ulong Limit => _window.Limit;

    /// <summary>E6: a tip that could not be copied in a take-over. Nothing is acked until it is stored, and then this is null.</summary>
    public BatchRef? SetAside => _setAside?.Tip.Sequence >= _window.RecordedEnd ? _setAside.Tip : null;

    /// <summary>E6: the batches below a peer's tip are kept only below this slot. A correct tip is at most two windows above one that is set aside.</summary>
    public ulong KeepLimit => SetAside is { } tip ? tip.Sequence.Value + 1 + (2 * _window.Size) : Limit;

    /// <summary>E5: the batches above the tip that this witness has acked, kept or reserved.</summary>
    public IEnumerable<BatchRef> OpenBatches => AboveTip.SelectMany(slot => slot.Kept.Concat(slot.Reserved).Append(slot.Acked))
        .OfType<VerifiedStatement>().Select(statement => statement.Reference).Distinct();

    public IEnumerable<BatchRef> KeptBatches => AboveTip.SelectMany(slot => slot.Kept).Select(statement => statement.Reference);

    public IEnumerable<VerifiedStatement> ReservedOriginals => AboveTip.SelectMany(slot => slot.Reserved);

    /// <summary>Whether something here may be acked once the take-over allows it.</summary>
    public bool IsWaitingForTakeOver => _hasOldAcks || _window.Any(slot => slot is { Acked: null, Kept.Count: > 0 });

    /// <summary>The batch that would be acked next if the incarnation were listed: one that is held, or the only one that is kept.</summary>
    public BatchRef? NextToAck => _window.Find(NextOpen) is { Acked: null, Covered: null } slot
        ? (slot.Held?.Statement ?? slot.OnlyKept)?.Reference
        : null;

    private IEnumerable<SlotState> AboveTip =>
        _window.Count == 0 ? [] : _window.Known.Where(known => known.Sequence >= _window.RecordedEnd).Select(known => known.Slot);

    /// <summary>D6: the old acks of members that had missed a removal could be a quorum of a smaller committee.</summary>
    private bool HasLostItsRight =>
#if PLANTED
        !Crypto.Planted.Is("removed-client-renewed") &&
#endif
        _witness.Directory?.Refuses(Header!) == true;

    /// <summary>Tells whether a certificate decides the slot.</summary>
    public bool IsCertified(Sequence sequence) => sequence < _window.RecordedEnd || _window.IsReached(sequence);

    public bool IsCoveredBy(BatchRef batch) => _window.Find(batch.Sequence)?.Covered == batch.Digest;

    public bool IsKept(BatchRef batch) => _window.Find(batch.Sequence)?.KeptOf(batch.Digest) is not null;

    public VerifiedBatch? HeldOf(BatchRef batch) => _window.Find(batch.Sequence)?.Held is { } held && held.Digest == batch.Digest ? held : null;

    public bool IsReserved(BatchRef batch) => _window.Find(batch.Sequence)?.ReservedOf(batch.Digest) is not null;

    /// <summary>E8: tells whether a batch and all its ancestors above the tip are kept or reserved.</summary>
    public bool IsKeptChain(BatchRef batch) => batch.Sequence >= _window.RecordedEnd && WalkKept(batch, static _ => true) == RecordedTip;

    /// <summary>Returns the highest batch above the tip that is not kept, among a batch and its ancestors.</summary>
    /// <param name="batch">The batch.</param>
    /// <param name="isOriginalEnough">Tells whether a batch that is only reserved counts as kept.</param>
    public BatchRef? HighestNotKept(BatchRef batch, Predicate<BatchRef> isOriginalEnough) =>
        WalkKept(batch, isOriginalEnough) is { } end && end.Sequence >= _window.RecordedEnd ? end : null;

    /// <summary>E5: no ack of an earlier epoch is shown any more, and none is signed again before <see cref="TryRenew"/> allows it.</summary>
    public void CloseEpoch()
    {
        Silence();
        foreach (SlotState slot in AboveTip.Where(slot => slot.Acked is not null))
        {
            (slot.IsAckOld, _hasOldAcks) = (true, true);
        }
    }

    /// <summary>E6: keeps the batches that this witness acked itself, as its own inventory names them.</summary>
    public void KeepAcked(WitnessEffects effects)
    {
        foreach (SlotState slot in AboveTip.Where(slot => slot.Acked is not null))
        {
            MarkKept(slot, slot.Acked!, effects);
        }
    }

    /// <summary>E6: keeps a batch if its body is recorded already.</summary>
    public bool TryKeep(BatchRef batch, WitnessEffects effects)
    {
        if (_window.Find(batch.Sequence) is { } slot && slot.RecordedOf(batch.Digest) is { } recorded)
        {
            MarkKept(slot, recorded, effects);
        }

        return IsKept(batch);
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
            OnCoveredBatch(slot, batch, group, effects);
        }
        else if (slot.RecordedOf(batch.Digest) is null)
        {
            if (slot.Held?.Digest == batch.Digest && Held.Release(slot) is { } held && held != batch)
            {
                held.BodyOwner?.Dispose();
            }

            effects.Records.Add(new BatchRecord(batch, AckBase: null));
        }

        MarkKept(slot, batch.Statement, effects);
    }

    /// <summary>E6: records the original of a batch whose body cannot be had. No other batch is acked in its slot.</summary>
    public void Reserve(VerifiedStatement original, WitnessEffects effects)
    {
        if (SlotFor(original, effects)?.Reserve(original) == true)
        {
            effects.Records.Add(new ReservedRecord(original));
        }
    }

    /// <summary>E6: sets the stream aside up to a tip, unless it is already. Without effects, the record is being replayed.</summary>
    public void SetAsideUpTo(BatchRef tip, WitnessEffects? effects)
    {
        if (tip.Sequence >= _window.RecordedEnd && !(SetAside?.Sequence >= tip.Sequence))
        {
            _setAside = new SetAsideRecord(tip);
            effects?.Records.Add(_setAside);
        }
    }

    public void RestoreReserved(VerifiedStatement original)
    {
        Header ??= original.Statement.Header;
        if (original.Sequence >= _window.RecordedEnd)
        {
            _window.At(original.Sequence).Reserve(original);
        }
    }

    /// <summary>The record of a kept batch is replayed. The batch itself came before it.</summary>
    public void RestoreKept(BatchRef batch)
    {
        if (_window.Find(batch.Sequence) is { } slot && slot.RecordedOf(batch.Digest) is { } statement)
        {
            slot.Keep(statement);
        }
    }

    /// <summary>Returns the slot of a batch that an inventory names, or null if it is stored.</summary>
    private SlotState? SlotFor(VerifiedStatement original, WitnessEffects effects)
    {
        Header ??= original.Statement.Header;
        if (original.Sequence < _window.RecordedEnd)
        {
            return null;
        }

        // W10: anybody can make a key and prove it faulty, so only a publisher that the policy admits is worth evidence.
        SlotState slot = _window.At(original.Sequence);
        if (slot.Original is { } first && first.Digest != original.Digest && _witness.MayPublish(Header))
        {
            Prove(first, original, effects);
        }

        return slot;
    }

    /// <summary>Follows kept batches down from this one, and returns the first that is not kept or is at the tip.</summary>
    private BatchRef? WalkKept(BatchRef batch, Predicate<BatchRef> isOriginalEnough)
    {
        while (batch.Sequence >= _window.RecordedEnd && _window.Find(batch.Sequence) is { } slot
            && (slot.KeptOf(batch.Digest) ?? (isOriginalEnough(batch) ? slot.ReservedOf(batch.Digest) : null)) is { } kept)
        {
            if (batch.Sequence.IsFirst)
            {
                return null;
            }

            batch = new BatchRef(Id, batch.Sequence.Preceding, kept.Statement.Ancestor.Digest);
        }

        return batch;
    }

    private void MarkKept(SlotState slot, VerifiedStatement statement, WitnessEffects effects)
    {
        if (statement.Sequence >= _window.RecordedEnd && slot.Keep(statement))
        {
            effects.Records.Add(new KeptRecord(statement.Reference));
            _witness.OnKept(this);
        }
    }

    /// <summary>E7: tells whether fresh acks may be given now. Before that, it signs the acks of earlier epochs again.</summary>
    private bool MayAck(CommitGroup group, WitnessEffects effects) =>
        SetAside is null && _witness.MayAck(this) && (!_hasOldAcks || TryRenew(group, effects));

    /// <summary>An old ack may contradict what its committee certified. Then neither it nor any ack above it is renewed.</summary>
    private bool TryRenew(CommitGroup group, WitnessEffects effects)
    {
        Crypto.Digest? before = RecordedTip?.Digest;
        foreach (SlotState slot in AboveTip.Where(slot => slot.Acked is not null))
        {
            VerifiedStatement acked = slot.Acked!;
            bool isSafe = (before is null || acked.Statement.Ancestor.Digest == before) && !slot.IsClosedTo(acked.Digest) && !slot.KeepsOther(acked.Digest);
#if PLANTED
            isSafe = Crypto.Planted.Is("contradicted-ack-renewed") || (isSafe && !Crypto.Planted.Is("acks-not-renewed"));
#endif
            if (slot.IsAckOld && (!isSafe || HasLostItsRight))
            {
                return false;
            }

            if (slot.IsAckOld)
            {
                slot.IsAckOld = false;
                effects.Records.Add(new AckRecord(acked, slot.AckBase));
                group.Acks.Add((this, new AckStatement(acked.Reference, slot.AckBase)));
            }

            before = acked.Digest;
        }

        _hasOldAcks = false;
        return true;
    }
}
