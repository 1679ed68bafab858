using Bft.Protocol.Membership;

namespace Bft.Protocol.Tests.Support;

internal static class TestRestore
{
    /// <summary>Returns the committee after a restore from backups.</summary>
    public static Committee Restored(this TestCluster cluster)
    {
        Votes unsigned = new(CommitteeChange.RestoreOf(cluster.Committee), VoteKind.Confirmation, Attempt: 1, []);
        IEnumerable<WitnessIndex> signers = cluster.Quorum.Select(index => new WitnessIndex(index));
        return cluster.Committee.After(unsigned with
        {
            Signatures = [.. signers.SelectMany(one => unsigned.SignedBy(one, cluster.SignerOf(one)).Signatures)],
        });
    }
}
