using Bft.Node;

namespace Bft.Sim;

/// <summary>S4: no segment that a witness needs is ever in neither place, and in the end the store holds nothing else.</summary>
internal sealed class SegmentPlaces(SimulatedCluster cluster) : Checker
{
    /// <summary>This is a part of that property, in runs that have object stores.</summary>
    public override string Name => "stored-data";

    public override bool IsSettled => Core.All(witness => witness.Tiering!.QuietAudits > 1);

    private IEnumerable<WitnessParty> Core =>
        cluster.Witnesses.Where(witness => witness is { IsUp: true, Tiering: not null } && cluster.IsInCore(witness.Id));

    public override void OnStarted(int party) => OnSegmentsMoved(party);

    public override void OnSegmentsMoved(int witness)
    {
        if (cluster.All[witness] is not WitnessParty { Tiering: not null } party || !Facts.IsCorrect(witness))
        {
            return;
        }

        // The process may die now, so only what the files say counts.
        TierManifest? recorded = party.Disk.IsDurable ? TierManifest.Load(party.Disk) : DurableManifest(party.Disk);
        List<long> local = party.Disk.Segments();
        foreach (long segment in NeededSegments(party.Store).Except(local).Where(segment => segment < local[^1]))
        {
            string? key = recorded?.Segments.ContainsKey(segment) == true ? recorded.KeyOf(segment) : null;
            if (key is null || !(party.Bucket.IsIntact(key) || party.Bucket.Rotten.Contains(key)))
            {
                Fail($"{party.Name} needs segment {segment}, which is neither on its disk nor recorded and intact in its store (S4).", witness);
            }
        }

        if (Facts.Plan.StoreRotPpm == 0)
        {
            CheckTips(party);
        }
    }

    public override void OnEnd()
    {
        foreach (WitnessParty witness in Core)
        {
            TierManifest manifest = witness.Tiering!.Tier.Manifest;
            string[] held = [.. witness.Bucket.Keys.Where(key => key.StartsWith(manifest.Folder, StringComparison.Ordinal))];
            if (witness.Tiering.QuietAudits <= 1)
            {
                Fail($"{witness.Name} never finishes moving segments (S4).", witness.Id);
            }
            else if (held.Except(manifest.Segments.Keys.Select(manifest.KeyOf), StringComparer.Ordinal).FirstOrDefault() is { } left)
            {
                Fail($"{witness.Name} leaves the unused object {left} in its store (S4).", witness.Id);
            }
        }
    }

    private static SortedSet<long> NeededSegments(BatchStore store)
    {
        SortedSet<long> needed = [];
        foreach (StreamLog log in store.Streams)
        {
            for (long row = 0; row < log.Index.Slots.Count; row++)
            {
                needed.Add(log.Index.Slots[row].Segment);
            }

            for (long row = 0; row < log.Index.Certificates.Count; row++)
            {
                needed.Add(log.Index.Certificates[row].Segment);
            }

            needed.UnionWith(log.Candidates().Select(candidate => (long)candidate.Slot.Segment));
        }

        return needed;
    }

    private static TierManifest? DurableManifest(SimulatedDisk disk)
    {
        SimulatedDisk copy = disk.Clone();
        copy.Crash(UnflushedFate.Lost);
        return TierManifest.Load(copy);
    }

    /// <summary>The core answers publishers with these, and it cannot wait for the store.</summary>
    private void CheckTips(WitnessParty witness)
    {
        foreach (StreamLog log in witness.Store.Streams.Where(log => log.End > log.FirstKept))
        {
            if (log.TipStatement() is null || !log.TryReadTip(out _))
            {
                Fail($"{witness.Name} cannot read the tip of {log.Header.Id} without its object store (S4).", witness.Id);
            }
        }
    }
}
