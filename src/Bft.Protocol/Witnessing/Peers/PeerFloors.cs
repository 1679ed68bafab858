using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>What the peers have deleted, so that this witness gives it up (S3), and what they store, so that it may delete that (S2).</summary>
internal sealed class PeerFloors(
    Roster roster, KnownStreams streams, Succession succession, TipExchange tips, Fetches fetches, OpenCommits commits)
{
    /// <summary>B4: tells whether a retention or a share may delete a topic's messages.</summary>
    public Predicate<Topic> MayDelete { get; set; } = static _ => false;

    private Committee Committee => roster.Committee;

    /// <summary>S3: a peer that was asked for what is missing named its floor.</summary>
    /// <param name="peer">Whose.</param>
    /// <param name="floor">Its lowest body; its lowest statement when it was asked without bodies.</param>
    /// <param name="certificate">Its proof, verified.</param>
    /// <param name="isOfStatements">It was asked without bodies.</param>
    /// <param name="effects">What follows.</param>
    public void OnFloor(WitnessIndex peer, Slot floor, VerifiedCertificate certificate, bool isOfStatements, WitnessEffects effects)
    {
        if (streams.Find(floor.Stream) is { Witness.IsBehind: true } stream)
        {
            succession.TakeOver.OnFloor(peer, floor);
            Sequence bodiesFrom = stream.Witness.BodiesFrom;
            SkippingOf(stream).TrustsOneFloor = succession.TakeOver.Merge?.TrustsOneFloor(stream, MayDelete) == true;
            bool isBelieved = isOfStatements && succession.Believes(certificate, effects);
            SkippingOf(stream).OnFloor(peer, floor, certificate, isOfStatements, isBelieved, commits.Open, effects);
            if (SkippingOf(stream).TrustsOneFloor && stream.Witness.BodiesFrom > bodiesFrom)
            {
                fetches.StartOver(stream);
            }
        }
    }

    /// <summary>S3: a peer that was asked for a slot stores nothing so high.</summary>
    public void OnLacking(WitnessIndex peer, Slot slot)
    {
        if (streams.Find(slot.Stream) is { Witness.IsBehind: true } stream)
        {
            SkippingOf(stream).OnLacking(peer, slot.Sequence);
        }
    }

    /// <summary>S2: a peer says that it stores a stream up to this slot.</summary>
    public void OnPeerTip(WitnessIndex peer, Slot tip) => streams.Find(tip.Stream)?.OnPeerTip(roster, peer, tip.Sequence);

    /// <summary>S2: returns the slot from which retention must keep everything, because other witnesses may still need it.</summary>
    public Sequence ReplicatedEnd(StreamId stream)
    {
        if (streams.Find(stream) is not { Witness.StoredTip: { } tip } known)
        {
            return default;
        }

        // A peer does not repeat a tip that was lost on the way, once the digests are equal.
        foreach (WitnessIndex peer in known.ReplicatedEnd <= tip.Sequence ? Committee.Members.Where(tips.HasSameTips) : [])
        {
            known.OnPeerTip(roster, peer, tip.Sequence);
        }

        return known.ReplicatedEnd;
    }

    private Skipping SkippingOf(KnownStream stream) => stream.Skipping ??= new Skipping(
        succession.TakeOver.CountsPreviousFloors(stream.Witness) ? [Committee, Committee.Previous!] : [Committee], roster.Self, stream.Witness);
}
