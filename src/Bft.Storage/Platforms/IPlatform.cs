namespace Bft.Storage;

/// <summary>The file operations that differ between operating systems.</summary>
/// <remarks>
/// Paths are full paths. A member throws <see cref="DiskException"/> when the system refuses an operation, unless it
/// says otherwise. The locks of all implementations exclude one another.
/// </remarks>
internal interface IPlatform
{
    /// <summary>Creates a directory that only this user can open, unless the name exists. Its parent exists.</summary>
    void CreateDirectory(string path);

    /// <summary>Throws unless the path names a directory that this user can read.</summary>
    void CheckDirectory(string path);

    /// <inheritdoc cref="IDisk.FlushDirectory"/>
    void FlushDirectory(string path);

    /// <inheritdoc cref="IDisk.Open"/>
    IDiskFile Open(string path);

    /// <summary>Creates a file that must not exist and that only this user can open, and reserves space.</summary>
    IDiskFile Create(string path, long preallocatedBytes);

    /// <inheritdoc cref="IDisk.Delete"/>
    void Delete(string path);

    /// <inheritdoc cref="IDisk.Rename"/>
    void Rename(string from, string to);

    /// <inheritdoc cref="FileDisk.Flush"/>
    void Flush(FileStream file);

    /// <summary>Locks a file, which is created if it is missing. Returns null if somebody else has the lock.</summary>
    IFileLock? TryLock(string path);

    /// <summary>Opens a file for <see cref="FileTurn"/>. Returns null if it is somebody else's turn.</summary>
    /// <exception cref="IOException">The file cannot be opened; the type is the one that the framework throws.</exception>
    FileStream? TryOpenInTurn(string path, FileMode mode, FileAccess access);

    /// <summary>Reads a private key, after checking, if strict, that no other user can read or replace it.</summary>
    /// <exception cref="KeyFileException">The file is missing, too long or not protected.</exception>
    SecretBytes ReadKey(string path, int bytesMax, bool isStrict);

    /// <summary>Writes a private key durably to a new file in a directory that exists.</summary>
    /// <exception cref="KeyFileException">The file exists, or its directory is not protected.</exception>
    void WriteKey(string path, ReadOnlySpan<byte> content);
}

/// <summary>An exclusive lock on a file. It ends when it is disposed or when its process ends.</summary>
internal interface IFileLock : IDisposable
{
    /// <inheritdoc cref="DirectoryLock.IsInPlace"/>
    bool IsInPlace { get; }

    /// <inheritdoc cref="DirectoryLock.Identity"/>
    string Identity { get; }
}
