using System.Security.Cryptography;
using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Client;

/// <summary>The directory that holds a publisher's journal, taken by this process.</summary>
internal sealed class PublisherFolder : IDisposable
{
    private const int DeletionWaitMs = 5000;
    private const int FreeBytesMin = 16 << 20;

    private readonly DirectoryLock _lock;

    private PublisherFolder(DirectoryLock taken, PublisherJournal journal)
    {
        _lock = taken;
        Journal = journal;
    }

    public PublisherJournal Journal { get; }

    /// <summary>Opens the journal, with what it holds; null when another publisher uses it (this run then has an incarnation of its own).</summary>
    /// <param name="folder">Created when it is missing.</param>
    /// <param name="own">Names the cluster, key and topic whose journal it must be.</param>
    /// <param name="onDamaged">Told where a journal that cannot be read was put: its incarnation is not continued (P7).</param>
    /// <exception cref="DiskException">The disk refused.</exception>
    public static PublisherFolder? TryOpen(string folder, StreamHeader own, Action<string> onDamaged)
    {
        DirectoryLock? taken = TryLock(folder);
        if (taken is null)
        {
            return null;
        }

        try
        {
            string run = Path.Combine(folder, "run");
            JournalId newId = JournalId.FromRandom(RandomNumberGenerator.GetBytes(JournalId.Bytes));
            try
            {
                return new PublisherFolder(taken, OpenOwn(run, newId, own));
            }
            catch (Exception damage) when (damage is JournalDamageException or JournalMismatchException)
            {
                string aside = Path.Combine(folder, $"damaged-{TimeProvider.System.WallMs}");
                Directory.Move(run, aside);
                onDamaged($"{damage.Message} The journal was moved to {aside}, and the publisher starts a new session.");
                return new PublisherFolder(taken, PublisherJournal.Open(FileDisk.At(run), newId));
            }
        }
        catch
        {
            taken.Dispose();
            throw;
        }
    }

    /// <summary>The same, but a consumer's own topics do without a journal on a full disk. They rely only on certificates.</summary>
    public static PublisherFolder? TryOpenFor(string folder, StreamHeader own, Action<string> onTrouble)
    {
        bool isOptional = BuiltInTopics.IsOfConsumer(own.Topic.Name);
        try
        {
            if (!isOptional || OperatingSystem.IsWindows() || new DriveInfo(FileDisk.At(folder).Directory).AvailableFreeSpace > FreeBytesMin)
            {
                return TryOpen(folder, own, onTrouble);
            }
        }
        catch (DiskException full) when (isOptional && DiskException.IsNoRoom(full))
        {
            // The notice below says so.
        }

        onTrouble($"The disk of {folder} is full, so '{own.Topic}' is published without a journal.");
        return null;
    }

    /// <summary>Deletes the folder if nobody uses it, and if a purge has deleted all that its journal holds.</summary>
    public static void DeleteIfSpent(string folder, ClusterId cluster, ulong purgedUpTo)
    {
        // Opening a journal writes to it, so one that has to stay is looked at once for each purge.
        string kept = Path.Combine(folder, FormattableString.Invariant($"kept-{purgedUpTo}"));
        using DirectoryLock? deleting = File.Exists(kept) ? null : LockDeletions(folder);
        using DirectoryLock? taken = deleting is not null && Directory.Exists(folder) ? DirectoryLock.TryTake(folder) : null;
        if (taken is null)
        {
            return;
        }

        JournalId newId = JournalId.FromRandom(RandomNumberGenerator.GetBytes(JournalId.Bytes));
        using (PublisherJournal journal = PublisherJournal.Open(FileDisk.At(Path.Combine(folder, "run")), newId))
        {
            if (!journal.Found.IsSpent(cluster, purgedUpTo) || Directory.GetDirectories(folder, "damaged-*").Length > 0)
            {
                File.WriteAllBytes(kept, []);
                return;
            }
        }

        // The rename makes the deletion atomic, and the loop finishes any that a crash has interrupted.
        Directory.Move(folder, Path.Combine(DeletionsOf(folder), Guid.NewGuid().ToString("N")));
        FileDisk.FlushName(folder);
        foreach (string deleted in Directory.GetDirectories(DeletionsOf(folder)))
        {
            Directory.Delete(deleted, recursive: true);
        }
    }

    public void Dispose()
    {
        Journal.Dispose();
        _lock.Dispose();
    }

    private static PublisherJournal OpenOwn(string run, JournalId newId, StreamHeader own)
    {
        PublisherJournal journal = PublisherJournal.Open(FileDisk.At(run), newId);
        if (journal.Found.IsOfAnother(own))
        {
            journal.Dispose();
            throw new JournalMismatchException(run, "it belongs to another cluster, key or topic.");
        }

        return journal;
    }

    private static string DeletionsOf(string folder) => Path.GetDirectoryName(folder) + "-deleted";

    /// <summary>
    /// A deletion holds the folder's lock and takes its file away, so a failure counts only while none is running.
    /// </summary>
    private static DirectoryLock? TryLock(string folder)
    {
        try
        {
            DirectoryLock? taken = DirectoryLock.TryTake(folder);
            if (taken is { IsInPlace: true } || !Directory.Exists(DeletionsOf(folder)))
            {
                return taken;
            }

            taken?.Dispose();
        }
        catch (DiskException) when (Directory.Exists(DeletionsOf(folder)))
        {
            // The folder may have been moved before its lock file was open. Any other failure comes again below.
        }

        using DirectoryLock? deleting = LockDeletions(folder);
        return deleting is null ? null : DirectoryLock.TryTake(folder);
    }

    private static DirectoryLock? LockDeletions(string folder)
    {
        DirectoryLock? taken = null;
        SpinWait.SpinUntil(() => (taken = DirectoryLock.TryTake(DeletionsOf(folder))) is not null, DeletionWaitMs);
        return taken;
    }
}
