using Bft.Protocol.Certifying;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>Counts everybody's acks, and certifies what a quorum acked. Rules C1 to C3, W6 and W7.</summary>
internal sealed class AckTally(Roster roster, Offenders offenders, Fetches fetches)
{
    private readonly SortedDictionary<StreamId, (KnownStream Stream, SortedSet<Sequence> Slots)> _touched = []; // acked in since the last look for quorums

    public void Count(KnownStream stream, VerifiedAck ack, WitnessEffects effects)
    {
        StreamWitness witness = stream.Witness;
        Sequence slot = ack.Batch.Sequence;
        if (slot < witness.StoredEnd)
        {
            effects.Ignored.Add(IgnoreReason.BelowTip);
            return;
        }

        // C3: what a peer may make me remember is two windows: one may be behind by one, the publisher ahead by one.
        if (slot.Value >= witness.StoredEnd.Value + (2 * (ulong)roster.Committee.Limits.WindowSlots))
        {
            effects.Ignored.Add(IgnoreReason.OutOfWindow);
            return;
        }

        AckOutcome outcome = stream.Collector.OnAck(ack, out _);
        stream.IsDivergent |= witness.AckedAt(slot) is { } acked && acked.Digest != ack.Batch.Digest;
        stream.IsDivergent |= stream.Collector.HasOther(ack.Batch) || outcome == AckOutcome.Conflicting;
        if (stream.IsDivergent)
        {
            offenders.Compare(stream, ack, effects);
        }

        if (witness.Lacks(ack.Batch) && stream.Collector.VotesFor(ack.Batch) >= roster.Committee.Size.OneCorrect)
        {
            // W6: a correct witness has it. Also when the ack is told again (W8): what was held may have made room since.
            fetches.Want(stream, ack.Batch);
        }

        if (outcome != AckOutcome.Counted)
        {
            effects.Ignored.Add(IgnoreReason.RepeatedAck);
            return;
        }

        if (!_touched.TryGetValue(witness.Id, out (KnownStream, SortedSet<Sequence> Slots) touched))
        {
            touched = (stream, []);
            _touched.Add(witness.Id, touched);
        }

        touched.Slots.Add(slot);
    }

    /// <summary>W7: makes certificates where acks were counted since the last call.</summary>
    public void Certify(CommitGroup open, WitnessEffects effects)
    {
        if (_touched.Count == 0)
        {
            return;
        }

        foreach ((KnownStream stream, SortedSet<Sequence> slots) in _touched.Values)
        {
            // From the highest slot down: one certificate covers the slots below it as far as its acks reach and statements are here.
            foreach (Sequence slot in slots.Reverse())
            {
                if (!stream.Witness.IsCovered(slot) && stream.Collector.TryCertify(slot) is { } certificate)
                {
                    stream.Witness.OnCertificate(certificate, [], open, effects);
                }
            }

            fetches.Want(stream);
        }

        _touched.Clear();
    }

    public void Forget(StreamId stream) => _touched.Remove(stream);
}
