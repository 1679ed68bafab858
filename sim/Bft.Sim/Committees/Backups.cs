using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Sim;

/// <summary>B1: takes snapshots of the witnesses' disks, and restores all members from snapshots of different times.</summary>
/// <remarks>
/// A Byzantine member may keep its disk, and so knows what the others have lost. After most restores the faults pause until the members
/// have taken over, as B4 assumes. After the others they go on, and a snapshot's last batches may then be given up.
/// </remarks>
internal sealed class Backups(SimulatedCluster cluster)
{
    private const long Millisecond = 1_000_000;
    private const int SnapshotsMax = 4;
    private const int BatchesBefore = 5;
    private const int StepsMax = 400;

    private readonly SortedDictionary<int, List<SimulatedDisk>> _snapshots = [];
    private Committee? _merging;
    private int _steps;

    public bool IsMerging => _merging is not null;

    private bool HasFalseFloors => cluster.Plan.HasFalseFloors;

    private Restores Checker => field ??= cluster.Checks.OfType<Restores>().Single();

    public void Step(ref Lot lot)
    {
        if (!cluster.Plan.HasRestores)
        {
            return;
        }

        if (_merging is { } merging && MembersOf(merging).All(one => !IsReliable(one) || (one.IsUp && one.TakenOver == merging.Epoch.Value)))
        {
            _merging = null;
            cluster.PauseFaults(false);
        }

        _steps++;
        foreach (WitnessParty witness in cluster.Operators.Newest.Epoch.Value < cluster.Schedule.Restores.Max() ? cluster.Witnesses : [])
        {
            // A false floor must pass the snapshots, so those end early.
            if (witness.IsUp && (HasFalseFloors ? Checker.CoveredBatches <= BatchesBefore && lot.Below(2) == 0 : lot.Below(8) == 0))
            {
                TakeSnapshot(witness, ref lot);
            }
        }
    }

    /// <summary>Returns the committee after the restore, or null while there is too little to lose.</summary>
    public Committee? TryRestore(Committee present, ref Lot lot)
    {
        if (Checker.CoveredBatches < (HasFalseFloors ? 4 * BatchesBefore : BatchesBefore) && _steps < StepsMax)
        {
            return null;
        }

        RestoreDeclaration declaration = new(present);
        foreach (WitnessIndex member in present.Members.Take(present.Size.Quorum))
        {
            declaration.TrySign(cluster.Schedule.SignerOf(member.Value, present.Epoch.Value));
        }

        Committee restored = declaration.Declared!;
        cluster.Simulation.Note(TraceKind.DiskFault, -1, "all witnesses are restored");
        WitnessParty? survivor = !HasFalseFloors && lot.Below(2) == 0 ? lot.Of<WitnessParty>([.. MembersOf(present)]) : null;
        foreach (WitnessParty member in MembersOf(present))
        {
            member.Crash(isPowerCut: true, ref lot, "disaster");
            if (member != survivor && (!member.IsByzantine || (!HasFalseFloors && lot.Below(2) == 0)))
            {
                // If one disk survives, the others are as far behind it as they can be.
                List<SimulatedDisk> own = _snapshots.GetValueOrDefault(member.Id) ?? [new SimulatedDisk()];
                member.Disk = (HasFalseFloors && lot.Below(4) > 0 ? own[^1] : survivor is null ? lot.Of(own) : own[0]).Clone();
                member.IsDiskLost = true;
            }

            member.Ship(restored);
            cluster.Simulation.After(lot.Between(1, 1_500) * Millisecond, member.Start);
        }

        _merging = lot.Below(4) > 0 ? restored : null;
        _steps = 0;
        cluster.PauseFaults(IsMerging);
        Checker.OnRestored(restored.Epoch.Value, IsMerging, MembersOf(present).Where(IsReliable).Select(member => member.Id));
        if (cluster.Plan.IsCombined)
        {
            cluster.Snapshots.OnRestored(restored.EraStart, MembersOf(present).Where(IsReliable).SelectMany(
                member => cluster.ContentsAfterPowerCut(member.Id)!.Store.Streams.Where(log => log.Tip is not null),
                (member, log) => (log.Header.Id, member.Id)));
        }

        RestartClients(ref lot);
        return restored;
    }

    private bool IsReliable(WitnessParty witness) => cluster.IsReliable(witness.Id) && !witness.IsGone;

    private IEnumerable<WitnessParty> MembersOf(Committee committee) => cluster.Witnesses.Where(witness => committee.Set.Contains(witness.Index));

    private void TakeSnapshot(WitnessParty witness, ref Lot lot)
    {
        _snapshots.TryAdd(witness.Id, []);
        List<SimulatedDisk> own = _snapshots[witness.Id];
        if (own.Count == SnapshotsMax)
        {
            // The first one stays, so that some restores go back by several epochs.
            own.RemoveAt(1 + lot.Below(own.Count - 1));
        }

        own.Add(witness.Disk.Clone());
        own[^1].CapacityBytes = long.MaxValue;
        own[^1].Crash(UnflushedFate.Mixed, ref lot);
    }

    /// <summary>Some clients run through the restore, and others start again with their journals and cursors.</summary>
    private void RestartClients(ref Lot lot)
    {
        foreach (Party client in cluster.All.Where(party => party is PublisherParty or ReceiverParty && !party.IsByzantine))
        {
            if (client is PublisherParty publisher and not ReplicaParty)
            {
                publisher.Left += BatchesBefore;
            }

            if (lot.Below(2) == 0)
            {
                client.Crash(isPowerCut: false, ref lot, "stopped for the restore");
                cluster.Simulation.After(lot.Between(1, 3_000) * Millisecond, client.Start);
            }
        }
    }
}
