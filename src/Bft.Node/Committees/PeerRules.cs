using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>E4, E11: which witnesses exchange what with one another, by their standing.</summary>
internal static class PeerRules
{
    /// <summary>Members call everybody who has a standing. Followers and leavers call only the members.</summary>
    public static IEnumerable<WitnessIndex> PeersOf(ClusterFile cluster, WitnessIndex self, WitnessStanding? standing) =>
        Enumerable.Range(0, CommitteeSize.Max).Select(index => new WitnessIndex(index)).Where(peer => peer != self && standing is not null
            && cluster.StandingOf(peer) is { } other && (standing == WitnessStanding.Member || other == WitnessStanding.Member));

    public static PublicKey? FollowerKeyOf(ClusterFile cluster, WitnessIndex index) =>
        cluster.StandingOf(index) == WitnessStanding.Follower ? cluster.EntryOf(index)?.Key : null;

    /// <summary>
    /// A leaver may have been removed for a stolen key, so it is sent requests, heartbeats and purges, and no data.
    /// </summary>
    public static bool MayReceive(WitnessStanding? standing, IExchangeRequest frame) =>
        standing != WitnessStanding.Leaver || frame is HeartbeatFrame or PurgeFrame
            || (frame is CommitteeFrame committee && CommitteeMessage.IsRequest(committee.Message.Span));
}
