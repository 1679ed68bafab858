namespace Bft.Storage;

/// <summary>The right to use a directory, held by one process at a time: a file lock, so a process that dies in any way gives it back.</summary>
/// <remarks>Two processes on one journal would sign for one slot twice (P2, W1).</remarks>
internal sealed class DirectoryLock : IDisposable
{
    internal const string FileName = "lock";
    private readonly IFileLock _lock;

    private DirectoryLock(IFileLock taken) => _lock = taken;

    /// <summary>False when the directory was removed, moved or replaced since: what is open in it is written on, and nobody finds it again.</summary>
    public bool IsInPlace => _lock.IsInPlace;

    /// <summary>Two locks with the same identity are never held at once. A copy of the directory has another one.</summary>
    internal string Identity => _lock.Identity;

    /// <summary>Takes the lock of a directory, which is created if it is missing.</summary>
    /// <returns>Null if somebody else holds it, in this process or another.</returns>
    /// <exception cref="DiskException">The lock file cannot be opened or locked.</exception>
    public static DirectoryLock? TryTake(string directory)
    {
        directory = Path.GetFullPath(directory);
        FileDisk.CreateMissing(directory);

        // Where a directory may be deleted with this file, the caller must check IsInPlace, or two could hold a lock.
        return Platform.Current.TryLock(Path.Combine(directory, FileName)) is { } taken ? new DirectoryLock(taken) : null;
    }

    public void Dispose() => _lock.Dispose();
}
