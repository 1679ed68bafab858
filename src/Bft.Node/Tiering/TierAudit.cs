using Bft.Storage;

namespace Bft.Node;

/// <summary>Compares the store's listing with the manifest, on the mover's thread.</summary>
/// <remarks>
/// It deletes abandoned uploads. The records of an object that is missing or was replaced are read, so that the damaged
/// ones go to <see cref="BatchStore.Damages"/> and are repaired from peers.
/// </remarks>
internal sealed class TierAudit(SegmentTier tier, SegmentMover mover, BatchStore store)
{
    /// <summary>After so many refusals in a row, only one in so many deletions is tried, because uploads wait meanwhile.</summary>
    private const int RefusalsMax = 64;

    /// <summary>Returns the evicted segments in which it found records that cannot be read.</summary>
    /// <exception cref="ObjectStoreException">The store failed.</exception>
    /// <exception cref="DiskException">The disk refused.</exception>
    public List<Scrubbed> Run()
    {
        using StoreWaiting waiting = StoreWaiting.Allow();
        PrefixOwner.TakeOwnership(tier);
        TierManifest manifest = tier.Manifest;
        mover.Save();
        Dictionary<long, UploadedSegment> listed = List(manifest);
        SortedDictionary<long, UploadedSegment?> suspects = [];
        foreach ((long segment, UploadedSegment uploaded) in manifest.Segments)
        {
            // A listing may lag behind on some stores, so only a direct question decides.
            UploadedSegment? found = listed.GetValueOrDefault(segment) == uploaded ? uploaded
                : StoreWaiting.For(tier.Options.Store.FindAsync(manifest.KeyOf(segment))) is { } stored ? UploadedSegment.Of(stored)
                : null;
            if (found != uploaded || tier.IsMissing(segment))
            {
                tier.SetMissing(segment, isMissing: found is null);
            }

            if (found != uploaded && tier.Evicted.Contains(segment))
            {
                suspects.Add(segment, found);
            }
            else if (found != uploaded)
            {
                tier.Record(segment, null);
            }
        }

        List<Scrubbed> damaged = Examine(suspects);
        TierPlan plan = tier.Plan;
        foreach (long segment in PinnedRecords.Segments(tier.Disk).Union(plan.Pinned.Keys).ToArray())
        {
            PinnedRecords.Refresh(tier, plan, segment);
        }

        return damaged;
    }

    private Dictionary<long, UploadedSegment> List(TierManifest manifest)
    {
        Dictionary<long, UploadedSegment> listed = []; // bound: the manifest
        string folder = manifest.Folder + "/";
        string? token = null;
        long leftInRow = 0;
        do
        {
            (IReadOnlyList<StoredObject> objects, token) = StoreWaiting.For(tier.Options.Store.ListAsync(folder, token));
            foreach (StoredObject stored in objects.Where(stored => stored.Key.StartsWith(folder, StringComparison.Ordinal)))
            {
                if (!SegmentName.TryParse(stored.Key[folder.Length..], out long segment))
                {
                    continue;
                }

                if (manifest.Segments.ContainsKey(segment))
                {
                    listed[segment] = UploadedSegment.Of(stored);
                }
                else
                {
                    bool isTried = leftInRow < RefusalsMax || leftInRow % RefusalsMax == 0;
                    leftInRow = isTried && mover.TryDelete(stored.Key) ? 0 : leftInRow + 1;
                }
            }
        }
        while (token is not null);
        return listed;
    }

    private List<Scrubbed> Examine(SortedDictionary<long, UploadedSegment?> suspects)
    {
        List<Scrubbed> damaged = [];
        TierPlan plan = tier.Plan;
        Dictionary<long, JournalReadStatus> outcomes = suspects.Count == 0 ? [] : StoredParts.Check(store, suspects.Keys);
        foreach ((long segment, UploadedSegment? found) in suspects)
        {
            bool isUsed = outcomes.TryGetValue(segment, out JournalReadStatus outcome) || plan.Pinned.ContainsKey(segment);
            if (outcome == JournalReadStatus.Damaged)
            {
                damaged.Add(new Scrubbed(0, segment, $"its object in the store {(found is null ? "is missing" : "was changed")}."));
            }
            else if (!isUsed)
            {
                // All its records were repaired, and lie in newer segments.
                tier.Delete(segment);
            }
            else if (outcome == JournalReadStatus.Ok && found is not null)
            {
                // Its ETag changed but not its records, as when a bucket is copied.
                tier.Record(segment, found);
            }
        }

        return damaged;
    }
}
