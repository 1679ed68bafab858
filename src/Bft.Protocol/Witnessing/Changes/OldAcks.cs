using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>E7: the acks that one stream has from earlier epochs, and their renewal in the present one.</summary>
internal readonly struct OldAcks(StreamWitness stream, SlotWindow window, IWholeWitness witness)
{
    /// <summary>D6: the old acks of members that had missed a removal could be a quorum of a smaller committee.</summary>
    private bool HasLostItsRight =>
#if PLANTED
        !Crypto.Planted.Is("removed-client-renewed") &&
#endif
        witness.Directory?.Refuses(stream.Header!) == true;

    /// <summary>Makes all acks above the tip old, and returns whether there are any.</summary>
    public bool Outdate()
    {
        bool hasAny = false;
        foreach (SlotState slot in window.AboveTip.Where(slot => slot.Acked is not null))
        {
            slot.IsAckOld = true;
            hasAny = true;
        }

        return hasAny;
    }

    /// <summary>An old ack may contradict what its committee certified. Then neither it nor any ack above it is renewed.</summary>
    public bool TryRenew(CommitGroup group, WitnessEffects effects)
    {
        Crypto.Digest? before = stream.RecordedTip?.Digest;
        foreach (SlotState slot in window.AboveTip.Where(slot => slot.Acked is not null))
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
                group.Acks.Add((stream, new AckStatement(acked.Reference, slot.AckBase)));
            }

            before = acked.Digest;
        }

        return true;
    }
}
