using System.Security.Cryptography;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Roles;
using Bft.Storage;

namespace Bft.Node;

/// <summary>What a data directory holds, and what of it is damaged.</summary>
internal sealed record DataReport(WitnessIndex Witness, uint Epoch, int Topics, long Batches, StoreFindings Findings);

/// <summary>Opens a data directory as a start does, and reads all that it stores. It needs no key, and changes nothing.</summary>
/// <param name="directory">The data directory.</param>
/// <param name="cluster">The cluster that it must belong to.</param>
/// <param name="tieringFile">Names the object store that has its evicted segments, if there are any.</param>
internal sealed class DataCheck(string directory, ClusterFile cluster, string? tieringFile)
{
    /// <exception cref="NodeFailure">A witness could not start on the directory, or the check could not finish.</exception>
    public DataReport Run(CancellationToken cancellationToken)
    {
        try
        {
            RequireSegments();
            using FileStream? shared = ShareLock();
            TieringFile? tiering = tieringFile is null ? null : TieringFile.Load(tieringFile);
            using S3ObjectStore? objects = tiering is null ? null : new(tiering, StoreCredentials.Of(tiering), cancellationToken);
            try
            {
                return Read(new WitnessIndex(0), objects, cancellationToken);
            }
            catch (ForeignJournalException other) when (other.Witness is { } owner)
            {
                // The journal's first record has said whose it is.
                return Read(new WitnessIndex(owner), objects, cancellationToken);
            }
        }
        catch (ObjectStoreException failure) when (failure is not ForeignStoreException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new NodeFailure(NodeExitCode.Disk, $"{failure.Message} The check is incomplete.", failure);
        }
        catch (Exception failure) when (failure is JournalDamageException or JournalMismatchException or ForeignJournalException
            or ForeignStoreException or StoreDamageException)
        {
            throw NodeFailure.Of(failure);
        }
    }

    private void RequireSegments()
    {
        UntouchedDisk disk = new(directory);
        List<long> local = disk.Segments();
        if (local.Count == 0)
        {
            throw new NodeFailure(NodeExitCode.JournalDamaged,
                $"{directory} has no journal file. Name a witness's data directory, such as witness/data.");
        }

        if (tieringFile is null && TierManifest.Load(disk) is { } manifest && manifest.Segments.Keys.Except(local).Any())
        {
            throw new NodeFailure(NodeExitCode.Settings,
                $"Some journal files of {directory} are only in {manifest.Location}. Pass --tiering FILE, so that they are read too.");
        }
    }

    /// <summary>A running witness changes the files, which would look like damage. A copy may lack the lock file.</summary>
    private FileStream? ShareLock()
    {
        string path = Path.Combine(directory, DirectoryLock.FileName);
        return !File.Exists(path) ? null : ShareMode.TryOpen(path, new FileStreamOptions())
            ?? throw new NodeFailure(NodeExitCode.DataInUse, $"A witness is running on {directory}. Stop it, or check a snapshot.");
    }

    private DataReport Read(WitnessIndex witness, S3ObjectStore? objects, CancellationToken cancellationToken)
    {
        Committee committee = CommitteeFiles.LoadCopy(Path.Combine(directory, ClusterFile.ChainFileName), cluster.Committee);
        UntouchedDisk disk = new(directory);
        SegmentTier? tier = objects is null ? null
            : new(disk, new TierOptions(objects, long.MaxValue, Tiering.OwnerOf(witness, committee), "", Task.Run)) { IsOwnerConfirmed = true };

        // A replay signs nothing, so any key will do.
        using Ed25519Signer key = new(RandomNumberGenerator.GetBytes(Ed25519Signer.SeedLength));
        WitnessRole role = new(committee.At(Protocol.Model.Epoch.Zero)!, witness, key, NodeLimits.Default);
        BatchStore store = new();
        JournalOptions options = new() { NewId = JournalId.FromRandom(RandomNumberGenerator.GetBytes(JournalId.Bytes)), Tier = tier };
        using WitnessJournal journal = WitnessJournal.Open(disk, options, committee, witness, Ed25519.Instance, role, store);
        if (journal.IsNew)
        {
            throw new NodeFailure(NodeExitCode.JournalDamaged, $"The journal in {directory} has no readable record.");
        }

        if (tier is not null)
        {
            StoreWaiting.For(PrefixOwner.CheckAsync(tier));
        }

        long batches = store.Streams.Sum(log =>
            (long)(log.End.Value - log.Floor.Value - (log.Bodiless.CountBelow(log.End) - log.Bodiless.CountBelow(log.Floor))));
        StoreFindings findings = StoreCheck.Run(disk, journal, store, cancellationToken);
        return new DataReport(witness, role.Committee.Epoch.Value, store.TopicNames.Count(), batches, findings);
    }
}
