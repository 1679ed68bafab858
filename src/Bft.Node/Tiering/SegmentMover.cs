using Bft.Storage;

namespace Bft.Node;

/// <summary>Uploads sealed segments, deletes their local copies, and deletes the objects that are no longer needed (S4).</summary>
/// <remarks>It has no thread or clock of its own. One thread calls it, and that thread waits for the store.</remarks>
/// <param name="tier">What is where.</param>
/// <param name="segmentBytes">The space that the newest segment reserves.</param>
internal sealed class SegmentMover(SegmentTier tier, long segmentBytes)
{
    /// <summary>One connection to a distant store is slower than a witness can write.</summary>
    private const int UploadsMax = 4;

    private const int DeletionsMax = 64;

    /// <summary>Pinned records beyond this size are mostly batches, which are soon certified.</summary>
    private const int PinnedTipBytes = 16 * 1024;

    private readonly Dictionary<long, LocalSegment> _sealed = []; // bound: the local segments
    private readonly SortedDictionary<long, long> _pinnedBodies = []; // bound: the segments with uncertified batches
    private TierManifest? _saved;
    private bool _hasReadBack;

    /// <summary>Is told the folder of an earlier data directory of this witness, whose objects nothing uses.</summary>
    public Action<string>? FoundEarlierFolder { get; init; }

    /// <summary>Is told why the store refused to delete an object. The next audit tries again.</summary>
    public Action<string>? DeletionRefused { get; init; }

    private IDisk Disk => tier.Disk;

    /// <summary>Does some of the work that is due, and returns false if there was none.</summary>
    /// <exception cref="ObjectStoreException">The store failed. Nothing is lost, and the next step tries again.</exception>
    /// <exception cref="DiskException">The disk refused.</exception>
    public bool Step()
    {
        using StoreWaiting waiting = StoreWaiting.Allow();
        try
        {
            long[] abandoned = Save();
            if (!tier.IsOwnerConfirmed && PrefixOwner.TakeOwnership(tier) is { } earlier)
            {
                FoundEarlierFolder?.Invoke(earlier);
            }

            TierPlan plan = tier.Plan;
            Unpin(plan);
            long bytes = Survey(plan) + _pinnedBodies.Values.Sum();

            // Freeing the disk comes first, and uploading second. The rest must not hold them up if the store refuses it.
            bool hasWorked = Evict(plan, bytes - tier.LocalBytes, out ObjectStoreException? failure);
            hasWorked |= Upload();
            hasWorked |= BringBack(plan);
            foreach (long segment in abandoned.Take(DeletionsMax))
            {
                TryDelete(tier.Manifest.KeyOf(segment));
                tier.OnObjectDeleted(segment);
            }

            return failure is null ? hasWorked || abandoned.Length > 0 : throw failure;
        }
        catch (ObjectStoreException)
        {
            // The next step then asks the store even if it has nothing else to do, and so learns when it is back.
            tier.IsOwnerConfirmed = false;
            throw;
        }
    }

    /// <summary>Deletes an object that nothing needs. A refusal, as from a locked bucket, must not stop other work.</summary>
    public bool TryDelete(string key)
    {
        try
        {
            StoreWaiting.For(tier.Options.Store.DeleteAsync(key));
            return true;
        }
        catch (StoreRefusedException refusal)
        {
            DeletionRefused?.Invoke(refusal.Message);
            return false;
        }
    }

    /// <summary>Makes the manifest durable, and returns the objects that it no longer lists.</summary>
    public long[] Save()
    {
        (TierManifest manifest, long[] abandoned) = tier.Snapshot();
#if PLANTED
        if (Crypto.Planted.Is("tiering-evicts-unrecorded") && _saved is not null)
        {
            return [];
        }
#endif
        if (!ReferenceEquals(manifest, _saved))
        {
            manifest.Save(Disk);
            _saved = manifest;
        }

        return abandoned;
    }

    private void Unpin(TierPlan plan)
    {
        foreach (long segment in _pinnedBodies.Keys.Where(segment => 2 * plan.PinnedBytes(segment) < _pinnedBodies[segment]).ToArray())
        {
            PinnedRecords.Refresh(tier, plan, segment);
            _pinnedBodies.Remove(segment);
            NotePinned(plan, segment);
        }
    }

    private void NotePinned(TierPlan plan, long segment)
    {
        if (plan.PinnedBytes(segment) > PinnedTipBytes)
        {
            _pinnedBodies[segment] = plan.PinnedBytes(segment);
        }
    }

    /// <summary>Looks at the segments that were sealed since the last step, and returns the size of all local ones.</summary>
    private long Survey(TierPlan plan)
    {
        List<long> local = Disk.Segments();
        foreach (long gone in _sealed.Keys.Except(local).ToArray())
        {
            _sealed.Remove(gone);
        }

        long bytes = segmentBytes;
        foreach (long segment in local.SkipLast(1))
        {
            if (!_sealed.TryGetValue(segment, out LocalSegment found))
            {
                found = Inspect(segment);
                if (plan.Sealed.Contains(segment))
                {
                    _sealed.Add(segment, found);
                }
            }

            bytes += found.Length;
        }

        return bytes;
    }

    /// <summary>A checkpoint stays, because a start reads the index from it. So does a file that might be one.</summary>
    private LocalSegment Inspect(long segment)
    {
        try
        {
            using IDiskFile file = Disk.Open(SegmentName.Of(segment));
            BlockCursor cursor = new(file, segment);
            return new LocalSegment(file.Length, IsMovable: cursor.TryAdvance() && cursor.Twin is null);
        }
        catch (Exception refused) when (refused is DiskException or JournalMismatchException)
        {
            return default;
        }
    }

    private IEnumerable<long> Movable(bool isUploaded) => _sealed
        .Where(each => each.Value.IsMovable && tier.Manifest.Segments.ContainsKey(each.Key) == isUploaded)
        .Select(each => each.Key)
        .Order();

    private bool Evict(TierPlan plan, long excess, out ObjectStoreException? failure)
    {
        bool hasWorked = false;
        failure = null;
        foreach (long segment in Movable(isUploaded: true).Except(plan.Wanted).OrderBy(each => _sealed[each].Failures).ToArray())
        {
            if (excess <= 0)
            {
                break;
            }

            if (2 * plan.PinnedBytes(segment) > _sealed[segment].Length + PinnedTipBytes)
            {
                // Most of it would have to stay.
                continue;
            }

            StoredObject? stored;
            try
            {
                stored = Confirm(tier.Manifest.KeyOf(segment));
            }
            catch (ObjectStoreException error)
            {
                // One object that keeps failing must hold up neither the uploads nor the other segments.
                _sealed[segment] = _sealed[segment] with { Failures = _sealed[segment].Failures + 1 };
                failure = new ObjectStoreException($"{error.Message} The object is {tier.Manifest.KeyOf(segment)}.", error);
                break;
            }

            hasWorked = true;
            if (!tier.Manifest.Segments.TryGetValue(segment, out UploadedSegment uploaded))
            {
                continue;
            }

            bool isThere = stored is not null && UploadedSegment.Of(stored) == uploaded;
#if PLANTED
            isThere |= Crypto.Planted.Is("tiering-evicts-unchecked");
#endif
            if (!isThere)
            {
                tier.Record(segment, null);
                continue;
            }

            if (plan.Pinned.TryGetValue(segment, out List<JournalPosition>? records))
            {
                using IDiskFile file = Disk.Open(SegmentName.Of(segment));
                PinnedRecords.Write(Disk, segment, records, (record, bytes) => file.Read(record.Offset, bytes));
                Disk.FlushDirectory();
            }

            tier.Evict(segment);
            NotePinned(plan, segment);
            excess -= _sealed[segment].Length - plan.PinnedBytes(segment);
            _sealed.Remove(segment);
        }

        return hasWorked;
    }

    /// <summary>The upload may be days old, so the store is asked once more before the last other copy goes.</summary>
    private StoredObject? Confirm(string key)
    {
        // A store may take objects that it will not return, or not in ranges.
        _hasReadBack = _hasReadBack || StoreWaiting.For(tier.Options.Store.ReadAsync(key, 1, new byte[1])) is not null;
        return StoreWaiting.For(tier.Options.Store.FindAsync(key));
    }

    private bool Upload()
    {
        (long Segment, Task<UploadedSegment> Done)[] uploads =
            [.. Movable(isUploaded: false).Take(UploadsMax).Select(segment => (segment, SegmentTransfer.UploadAsync(tier, segment)))];
        ObjectStoreException? failure = null;
        foreach ((long segment, Task<UploadedSegment> done) in uploads)
        {
            try
            {
                tier.Record(segment, StoreWaiting.For(done));
            }
            catch (DiskException)
            {
                // Retention deleted it, or it is damaged, which the scrub reports. The other segments go on.
                _sealed[segment] = _sealed[segment] with { IsMovable = false };
            }
            catch (ObjectStoreException error)
            {
                failure ??= Disk.Segments().Contains(segment) ? error : null;
            }
        }

        return failure is null ? uploads.Length > 0 : throw failure;
    }

    private bool BringBack(TierPlan plan)
    {
        long[] wanted = [.. plan.Wanted.Where(segment => tier.Evicted.Contains(segment) && !tier.IsMissing(segment))];
        foreach (long segment in wanted)
        {
            tier.SetMissing(segment, isMissing: !SegmentTransfer.TryDownload(tier, segment));
        }

        if (wanted.Length > 0)
        {
            tier.HasArrivals = true;
        }

        return wanted.Length > 0;
    }

    private readonly record struct LocalSegment(long Length, bool IsMovable, long Failures = 0);
}
