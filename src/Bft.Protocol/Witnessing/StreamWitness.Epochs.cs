using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

// What a change of committee adds to a stream: batches that are kept (E6), and acks that are signed again (E7).
internal sealed partial class StreamWitness
{
    private bool _hasOldAcks;

    /// <summary>The highest batch whose certificate is recorded, durable or about to be.</summary>
    public BatchRef? RecordedTip => _window.RecordedTip;

    /// <summary>Batches are taken only below this slot (C3).</summary>
    public ulong Limit => _window.Limit;

    /// <summary>E5: the batches above the tip that this witness has acked or kept.</summary>
    public IEnumerable<BatchRef> OpenBatches => AboveTip.SelectMany(slot => slot.Kept.Append(slot.Acked)).OfType<VerifiedStatement>()
        .Select(statement => statement.Reference).Distinct();

    public IEnumerable<BatchRef> KeptBatches => AboveTip.SelectMany(slot => slot.Kept).Select(statement => statement.Reference);

    /// <summary>Whether something here may be acked once the take-over allows it.</summary>
    public bool IsWaitingForTakeOver => _hasOldAcks || AboveTip.Any(slot => slot is { Acked: null, Kept.Count: > 0 });

    /// <summary>Whether the next batch to ack is one that is kept.</summary>
    public bool HasKeptToAck => _window.Find(NextOpen) is { Acked: null, Covered: null, Kept.Count: 1 };

    private IEnumerable<SlotState> AboveTip =>
        _window.Count == 0 ? [] : _window.Known.Where(known => known.Sequence >= _window.RecordedEnd).Select(known => known.Slot);

    /// <summary>Tells whether a certificate decides the slot.</summary>
    public bool IsCertified(Sequence sequence) => sequence < _window.RecordedEnd || _window.IsReached(sequence);

    public bool IsCoveredBy(BatchRef batch) => _window.Find(batch.Sequence)?.Covered == batch.Digest;

    public bool IsKept(BatchRef batch) => _window.Find(batch.Sequence)?.KeptOf(batch.Digest) is not null;

    /// <summary>E8: tells whether a batch and all its ancestors above the tip are kept.</summary>
    public bool IsKeptChain(BatchRef batch) => batch.Sequence >= _window.RecordedEnd && WalkKept(batch) == RecordedTip;

    /// <summary>Returns the highest batch above the tip that is not kept, among a batch and its ancestors.</summary>
    public BatchRef? HighestNotKept(BatchRef batch) => WalkKept(batch) is { } end && end.Sequence >= _window.RecordedEnd ? end : null;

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

    /// <summary>E6: keeps a batch if it is here already.</summary>
    public bool TryKeep(BatchRef batch, CommitGroup group, WitnessEffects effects)
    {
        SlotState? slot = _window.Find(batch.Sequence);
        if (slot?.RecordedOf(batch.Digest) is { } recorded)
        {
            MarkKept(slot, recorded, effects);
        }
        else if (slot?.Held?.Digest == batch.Digest)
        {
            Keep(Held.Release(slot)!, group, effects);
        }

        return IsKept(batch);
    }

    /// <summary>E6: records a signed batch that an earlier committee may have certified. No other is acked in its slot.</summary>
    public void Keep(VerifiedBatch batch, CommitGroup group, WitnessEffects effects)
    {
        Header ??= batch.Statement.Statement.Header;
        if (batch.Sequence < _window.RecordedEnd || batch.Sequence.Value >= Limit)
        {
            return;
        }

        SlotState slot = _window.At(batch.Sequence);
        if (slot.Original is { } first && first.Digest != batch.Digest)
        {
            Prove(first, batch.Statement, effects);
        }

        if (slot.Covered == batch.Digest)
        {
            OnCoveredBatch(slot, batch, group, effects);
        }
        else if (slot.RecordedOf(batch.Digest) is null)
        {
            effects.Records.Add(new BatchRecord(batch, AckBase: null));
        }

        MarkKept(slot, batch.Statement, effects);
    }

    /// <summary>The record of a kept batch is replayed. The batch itself came before it.</summary>
    public void RestoreKept(BatchRef batch)
    {
        if (_window.Find(batch.Sequence) is { } slot && slot.RecordedOf(batch.Digest) is { } statement)
        {
            slot.Keep(statement);
        }
    }

    /// <summary>Follows kept batches down from this one, and returns the first that is not kept or is at the tip.</summary>
    private BatchRef? WalkKept(BatchRef batch)
    {
        while (batch.Sequence >= _window.RecordedEnd && _window.Find(batch.Sequence)?.KeptOf(batch.Digest) is { } kept)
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
    private bool MayAck(CommitGroup group, WitnessEffects effects) => _witness.MayAck(this) && (!_hasOldAcks || TryRenew(group, effects));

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
            if (slot.IsAckOld && !isSafe)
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
