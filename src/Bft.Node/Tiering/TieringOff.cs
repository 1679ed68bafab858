using Bft.Storage;
using Bft.Wire.Dialing;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Starts a witness without tiering on a data directory that has used it.</summary>
internal static class TieringOff
{
    private const long SpareBytes = 256L << 20;

    /// <summary>The SDK repeats a request, but not a download that is cut half-way.</summary>
    private static readonly Backoff Downloading = new(FirstMs: 250, MaxMs: 500, RetriesMax: 3);

    /// <summary>Downloads every evicted segment. An interrupted download goes on at the next start.</summary>
    /// <exception cref="NodeFailure">The disk is too small, or the store failed.</exception>
    public static void BringBack(SegmentTier tier, long freeBytes, TimeProvider time, ILogger log)
    {
        long[] segments = [.. tier.Evicted];
        if (segments.Length == 0)
        {
            return;
        }

        long bytes = segments.Sum(segment => tier.Manifest.Segments[segment].Length);
        if (bytes + SpareBytes > freeBytes)
        {
            throw new NodeFailure(NodeExitCode.Settings,
                $"Tiering cannot be turned off: the object store holds {bytes >> 20} MiB of segments, and the disk has "
                + $"only {freeBytes >> 20} MiB free. Enlarge the disk until {SpareBytes >> 20} MiB are left over, "
                + "or start without --tiering-off.");
        }

        try
        {
            // No object is taken for missing unless this is the right store.
            if (StoreWaiting.For(PrefixOwner.CheckAsync(tier)) != tier.Manifest.Folder)
            {
                throw new NodeFailure(NodeExitCode.Disk,
                    $"Tiering is not turned off, because {tier.Options.Store.Location} lacks this witness's object bft-owner, "
                    + "and may lack its segments too. Restore the objects. If they are lost, start without --tiering-off "
                    + "until the witness has repaired them from its peers.");
            }

            Retry retry = new(Downloading, time) { When = failure => failure is ObjectStoreException and not StoreRefusedException };
            foreach ((int index, long segment) in segments.Index())
            {
                log.BringingBack(index + 1, segments.Length);
                if (!retry.Run(() => SegmentTransfer.TryDownload(tier, segment, orEmpty: true)))
                {
                    log.ObjectMissing(tier.Manifest.KeyOf(segment));
                }
            }
        }
        catch (ObjectStoreException failure) when (failure is not ForeignStoreException)
        {
            throw new NodeFailure(NodeExitCode.Disk,
                $"{failure.Message} Tiering is not turned off yet. Start the witness again to download the rest.", failure);
        }
    }

    /// <summary>Forgets the store, if all segments are local.</summary>
    /// <exception cref="NodeFailure">Some are not.</exception>
    public static void Finish(IDisk disk, ILogger log)
    {
        if (TierManifest.Load(disk) is not { } manifest)
        {
            return;
        }

        if (manifest.Segments.Keys.Except(disk.Segments()).Count() is > 0 and int evicted)
        {
            throw new NodeFailure(NodeExitCode.Settings,
                $"This witness keeps {evicted} journal segments only in {manifest.Location}, so it cannot start without "
                + "--tiering FILE. To turn tiering off, start it once with --tiering FILE --tiering-off, which downloads them.");
        }

        disk.FlushDirectory();
        foreach (string name in PinnedRecords.Segments(disk).Select(PinnedRecords.NameOf).Append(TierFiles.Temporary).ToArray())
        {
            disk.DeleteIfPresent(name);
        }

        TierManifest.Delete(disk);
        log.TieringTurnedOff(manifest.Folder, manifest.Location);
    }
}
