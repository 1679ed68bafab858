using System.Collections.Immutable;
using Bft.Node;
using Bft.Storage;

namespace Bft.Sim;

/// <summary>Runs a witness's mover and audit on its ticks, and cuts the power in the middle of their work.</summary>
internal sealed class WitnessTiering(SimulatedCluster cluster, WitnessParty witness, SegmentTier tier, BatchStore store)
{
    private const int AuditTicks = 32;
    private const int PowerEntity = 64;
    private const int FolderEntity = 128;

    private readonly SegmentMover _mover = new(tier, cluster.Plan.SegmentBytes);
    private (TierPlan, TierManifest)? _done;
    private TierManifest? _audited;
    private int _ticks;

    public SegmentTier Tier => tier;

    /// <summary>The audits that began after the chaos and found nothing else to do.</summary>
    /// <remarks>A segment that has moved since the last one leaves work for the next.</remarks>
    public int QuietAudits
    {
        get => tier.Manifest == _audited ? field : 0;
        private set;
    }

    public static SegmentTier? Open(SimulatedCluster cluster, WitnessParty witness, SimulatedDisk disk)
    {
        if (cluster.Plan.LocalBytes == 0 || witness.IsByzantine)
        {
            return null;
        }

        string folder = $"{cluster.Simulation.Choices.Next(ChoiceStream.ObjectStore, FolderEntity + witness.Id).Bits():x16}";
        return new SegmentTier(disk, new TierOptions(witness.Bucket, cluster.Plan.LocalBytes, witness.Name, folder, RunAtOnce)
        {
            BlockBytes = 2048,
        });
    }

    public void OnTick(Action<Scrubbed> found)
    {
        bool isAuditDue = ++_ticks % AuditTicks == 0;
        (TierPlan, TierManifest) state = (tier.Plan, tier.Manifest);
        if (state == _done && !isAuditDue)
        {
            return;
        }

        List<Scrubbed> damaged = [];
        ImmutableSortedSet<long> evicted = tier.Evicted;
        int powerCutAt = witness.Disk.PowerCutAt;
        PlanPowerCut();
        try
        {
            _done = null;
            _done = _mover.Step() ? null : state;
            if (isAuditDue)
            {
                damaged = new TierAudit(tier, _mover, store).Run();
                QuietAudits = cluster.IsHealed && _done is not null && damaged.Count == 0 ? QuietAudits + 1 : 0;
                _audited = tier.Manifest;
            }
        }
        catch (ObjectStoreException)
        {
            // The next tick tries again.
        }

        witness.Disk.PowerCutAt = powerCutAt;
        if (tier.Evicted.Count > evicted.Count)
        {
            cluster.Simulation.Probe("segment evicted (S4)", witness.Id);
        }

        if (witness.Disk.Segments().Exists(evicted.Contains))
        {
            cluster.Simulation.Probe("segment brought back (S4)", witness.Id);
        }

        cluster.ChecksOf(witness).ForEach(check => check.OnSegmentsMoved(witness.Id));
        damaged.ForEach(found);
    }

    private static Task RunAtOnce(Action read)
    {
        read();
        return Task.CompletedTask;
    }

    private void PlanPowerCut()
    {
        Choices choices = cluster.Simulation.Choices;
        if (!cluster.IsHealed && choices.Fault(ChoiceStream.ObjectStore, PowerEntity + witness.Id, cluster.Plan.CrashAtCommitPpm, out Lot lot))
        {
            choices.Record(lot.Id, $"crash {witness.Name} while it moves segments");
            witness.Disk.PowerCutAt = witness.Disk.Operations + lot.Below(24);
        }
    }
}
