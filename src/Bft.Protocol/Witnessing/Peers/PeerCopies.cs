using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>S2: how far a quorum of witnesses stores one stream, judged by the tips that the peers have shown.</summary>
internal struct PeerCopies
{
    private ulong[]? _ends; // bound: one per witness; null while no peer is known to be above End

    /// <summary>A quorum stores every slot below this one, if this witness does.</summary>
    public Sequence End { get; private set; }

    public void OnTip(Roster roster, WitnessIndex peer, Sequence tip)
    {
        if (tip < End || peer == roster.Self || !roster.Committee.Set.Contains(peer))
        {
            return;
        }

        _ends ??= new ulong[roster.Committee.IndexEnd];
        _ends[peer.Value] = Math.Max(_ends[peer.Value], tip.Value + 1);

        Span<ulong> sorted = stackalloc ulong[_ends.Length];
        _ends.CopyTo(sorted);
        sorted.Sort();
        int peersNeeded = roster.Committee.Size.Quorum - (roster.IsMember ? 1 : 0);
        End = new Sequence(Math.Max(End.Value, sorted[^peersNeeded]));
        _ends = sorted[^1] > End.Value ? _ends : null;
    }
}
