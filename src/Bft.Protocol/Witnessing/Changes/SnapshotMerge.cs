using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>B4: what is different in the take-over after a restore from backups.</summary>
/// <remarks>
/// The snapshots may be of different times, so a single member may have the only copy of a batch, or be the only one that knows of
/// a deletion. A quorum of inventories is therefore not enough. No ack depends on them, because all earlier streams are closed,
/// so the witness may give up on a member that does not answer or cannot prove its inventory.
/// </remarks>
internal sealed class SnapshotMerge(Committee committee, NodeLimits limits)
{
    private const int StalledTimeouts = 20;

    private long _stalledTicks;

    /// <summary>Whether nothing more has come of the snapshots for 20 s, although a quorum has answered.</summary>
    public bool HasStalled =>
#if PLANTED
        (Crypto.Planted.Is("restore-reads-a-quorum") && _stalledTicks > 0) ||
#endif
        _stalledTicks > StalledTimeouts * limits.FetchTimeoutTicks;

    public void OnTick(WitnessSet heard)
    {
        if (committee.CountIn(heard) >= committee.Size.Quorum)
        {
            _stalledTicks++;
        }
    }

    public void OnStored(StreamHeader stream)
    {
        if (committee.HasClosed(stream.Incarnation))
        {
            _stalledTicks = 0;
        }
    }

    /// <summary>A floor deletes the bodies below it, so a single one never counts for stored batches that nothing may delete.</summary>
    public bool TrustsOneFloor(KnownStream stream, Predicate<Topic> mayDelete)
    {
#if PLANTED
        if (Crypto.Planted.Is("restore-needs-two-floors"))
        {
            return false;
        }
#endif
        return stream.FruitlessRounds > 0
            && (stream.Witness.Header is not { } header || (committee.HasClosed(header.Incarnation) && mayDelete(header.Topic)));
    }
}
