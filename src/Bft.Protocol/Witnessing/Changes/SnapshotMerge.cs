using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>B4: what is different in the take-over after a restore from backups.</summary>
/// <remarks>
/// The snapshots may be of different times, so a single member may have the only copy of a batch, or be the only one that knows of
/// a deletion. A quorum of inventories is therefore not enough. No ack depends on them, because all earlier streams are closed,
/// so the witness may give up on a member that does not answer or cannot prove its inventory.
/// A clock alone cannot decide that, because silent members make each round of fetches slower.
/// </remarks>
internal sealed class SnapshotMerge(Committee committee, Fetches fetches, NodeLimits limits)
{
    private const int StalledTimeouts = 20;

    /// <summary>A stream with a single floor needs a round to find it, one to skip the bodies and one to skip the statements.</summary>
    private const int Rounds = 4;

    private WitnessSet _heard;
    private long _stalledTicks;
    private long _quorumTicks;
    private bool _awaitsMember = true;

    /// <summary>Whether nothing more has come of the snapshots for 20 s, and all peers were asked for what was missing then.</summary>
    public bool HasStalled { get; private set; }

    public void OnTick(WitnessSet heard)
    {
        if (committee.CountIn(heard) >= committee.Size.Quorum)
        {
            _stalledTicks++;
            _quorumTicks++;
        }

        bool awaitsMember = committee.CountIn(heard) < committee.Size.Count && _quorumTicks <= StalledTimeouts * limits.FetchTimeoutTicks;
        if (heard != _heard || awaitsMember != _awaitsMember)
        {
            _heard = heard;
            _awaitsMember = awaitsMember;
            fetches.StartOver();
        }

        // What is missed only later does not count, or a faulty member could show one old certificate after the other.
        long overdueTicks = _stalledTicks - (StalledTimeouts * limits.FetchTimeoutTicks);
        HasStalled = overdueTicks > 0 && fetches.HasAskedAll(Rounds, ageTicksMin: overdueTicks);
#if PLANTED
        HasStalled |= Crypto.Planted.Is("restore-reads-a-quorum") && _stalledTicks > 0;
#endif
    }

    public void OnStored(StreamHeader stream)
    {
        if (committee.HasClosed(stream.Incarnation))
        {
            _stalledTicks = 0;
            HasStalled = false;
        }
    }

    /// <summary>A floor leaves a gap, at which readers stop. So a single one does not count where nothing may be deleted.</summary>
    /// <remarks>The topic may show only in the statements above the floor. Until then the floor counts, and nothing is recorded.</remarks>
    public bool TrustsOneFloor(KnownStream stream, Predicate<Topic> mayDelete)
    {
#if PLANTED
        if (Crypto.Planted.Is("restore-needs-two-floors"))
        {
            return false;
        }
#endif
        // A member that has yet to answer may have what the floor would skip.
        if (_awaitsMember || stream.FruitlessRounds == 0)
        {
            return false;
        }

        if (stream.Witness.Header is { } known)
        {
            return IsDeletable(known);
        }

        stream.Witness.GiveUpOnlyIf(IsDeletable);
        return true;

        bool IsDeletable(StreamHeader header) => committee.HasClosed(header.Incarnation) && mayDelete(header.Topic);
    }
}
