using Bft.Configuration;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>B8: the admin of a in a run with restores. It gives its clients their rights, and confirms each restore a while later.</summary>
internal sealed class ConfirmingAdmin(SimulatedCluster cluster, int id, string name) : DirectoryParty(cluster, id, name)
{
    private const int ResendEveryMs = 500;

    private VerifiedBatch? _change;
    private int _era = -1;
    private long _resendAt;

    protected override void OnTick()
    {
        int era = Cluster.Operators.Newest.Restores.Count;
        if (era == _era && Cluster.Changes.IsReadable(_change!))
        {
            return;
        }

        base.OnTick();
        if (era != _era && (era == 0 || Cluster.IsHealed || IsTurn(2, out _)))
        {
            // The snapshots may lack the earlier changes, so each has all entries.
            DirectoryEntry[] entries = [.. World.Consumers, new DirectoryTopic("a/*", ["*@a"], ["*"])];
            IEnumerable<DirectoryRecord> records = entries.Select(entry => new DirectoryRecord(entry, (ulong)era + 1))
                .Append(new DirectoryRecord(new Confirmation("a"), (ulong)era));
            Lot lot = NextLot();
            _change = Sign(new DirectoryChange("a", ClockMs, [.. records]), NewStream(ClusterDirectory.Topic, ref lot));
            _era = era;
        }

        if (era == _era && SteadyMs >= _resendAt)
        {
            _resendAt = SteadyMs + ResendEveryMs;
            SendToAll(_change!);
        }
    }
}
