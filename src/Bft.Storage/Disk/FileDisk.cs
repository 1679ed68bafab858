namespace Bft.Storage;

/// <summary>A directory of the real file system.</summary>
internal sealed class FileDisk : IDisk
{
    private readonly IPlatform _platform = Platform.Current;

    private FileDisk(string directory) => Directory = directory;

    /// <summary>Of all directories of the process.</summary>
    public static FlushTimes Flushes { get; } = new();

    /// <value>The full path.</value>
    public string Directory { get; }

    /// <summary>Opens a directory; one that is missing is created durably, for this user alone (mode 0700).</summary>
    /// <exception cref="DiskException">It cannot be opened or created.</exception>
    public static FileDisk At(string directory)
    {
        directory = Path.GetFullPath(directory);
        CreateMissing(directory);
        Platform.Current.CheckDirectory(directory);
        return new FileDisk(directory);
    }

    /// <summary>Makes what was written to any file durable. Unlike the framework's flush, it reports a failure.</summary>
    /// <exception cref="DiskException">The disk refused.</exception>
    public static void Flush(FileStream file)
    {
        ArgumentNullException.ThrowIfNull(file);
        file.Flush();
        Platform.Current.Flush(file);
    }

    /// <summary>Makes the name of a file or directory durable, by flushing the directory that contains it.</summary>
    /// <remarks>It does nothing if this user may not read that directory, or its file system cannot flush one.</remarks>
    /// <exception cref="DiskException">The disk refused.</exception>
    public static void FlushName(string path)
    {
        const int Denied = 13;
        const int Invalid = 22;
        try
        {
            path = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
            Platform.Current.FlushDirectory(Path.GetDirectoryName(path) ?? path);
        }
        catch (DiskException refused) when (refused.Errno is Denied or Invalid)
        {
            // Nothing more can be done there, and nothing is wrong with the disk.
        }
    }

    public IReadOnlyList<string> List()
    {
        try
        {
            string[] names = [.. System.IO.Directory.EnumerateFiles(Directory).Select(path => Path.GetFileName(path))];
            Array.Sort(names, StringComparer.Ordinal);
            return names;
        }
        catch (Exception cause) when (DiskException.IsRefusal(cause))
        {
            throw new DiskException(Directory, "readdir", cause);
        }
    }

    public IDiskFile Open(string name) => _platform.Open(PathOf(name));

    public IDiskFile Create(string name, long preallocatedBytes = 0) => _platform.Create(PathOf(name), preallocatedBytes);

    /// <summary>Returns the space that a file really takes, or null if the system does not say.</summary>
    public long? AllocatedBytesOf(string name) => Platform.UsesLinuxCalls ? FileStatus.TryOf(PathOf(name))?.AllocatedBytes : null;

    public void Delete(string name) => _platform.Delete(PathOf(name));

    public void Rename(string from, string to) => _platform.Rename(PathOf(from), PathOf(to));

    public void FlushDirectory() => _platform.FlushDirectory(Directory);

    /// <summary>Creates each missing directory of a path for this user alone, and makes its name durable.</summary>
    internal static void CreateMissing(string directory)
    {
        if (System.IO.Directory.Exists(directory) || Path.GetDirectoryName(directory) is not { } parent)
        {
            return;
        }

        CreateMissing(parent);
        Platform.Current.CreateDirectory(directory);
        Platform.Current.FlushDirectory(parent);
    }

    private string PathOf(string name)
    {
        if (name.Length == 0 || name is "." or ".." || name.AsSpan().ContainsAny(Path.GetInvalidFileNameChars()))
        {
            throw new ArgumentException($"'{name}' is not a plain file name.", nameof(name));
        }

        return Path.Combine(Directory, name);
    }
}
