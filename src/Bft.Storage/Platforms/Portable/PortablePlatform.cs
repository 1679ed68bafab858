using Microsoft.Win32.SafeHandles;

namespace Bft.Storage;

/// <summary>File operations for clients on Windows and macOS, through the framework wherever it offers them.</summary>
/// <remarks>
/// On Linux this implementation exists to be tested. It makes no system call of its own there, so it cannot flush a
/// directory.
/// </remarks>
internal sealed class PortablePlatform : IPlatform
{
    private const UnixFileMode OwnerReadWrite = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>A journal opens a file more than once and deletes it while it is open; Windows must be told.</summary>
    private const FileShare Everything = FileShare.ReadWrite | FileShare.Delete;

    public static PortablePlatform Instance { get; } = new();

    public void CreateDirectory(string path) => Run(path, "mkdir", () =>
    {
        if (OperatingSystem.IsWindows())
        {
            WindowsAccess.CreateDirectory(path);
        }
        else
        {
            Directory.CreateDirectory(path, OwnerReadWrite | UnixFileMode.UserExecute);
        }
    });

    public void CheckDirectory(string path) =>
        Run(path, "open", () => Directory.EnumerateFileSystemEntries(path).Any());

    public void FlushDirectory(string path)
    {
        if (OperatingSystem.IsWindows())
        {
            WindowsFlush.OfDirectory(path);
        }
        else if (OperatingSystem.IsMacOS())
        {
            MacFlush.OfDirectory(path);
        }
    }

    public IDiskFile Open(string path) => Run(path, "open", () =>
    {
        RefuseLink(path);
        return new PortableFile(path, new FileStream(path, OptionsFor(FileMode.Open, Everything)));
    });

    public IDiskFile Create(string path, long preallocatedBytes) => Run(path, "open", () =>
    {
        FileStreamOptions options = OptionsFor(FileMode.CreateNew, Everything);
        options.PreallocationSize = Math.Max(0, preallocatedBytes);
        return new PortableFile(path, CreateNew(path, options));
    });

    public void Delete(string path) => Run(path, "unlink", () =>
    {
        _ = File.GetAttributes(path); // throws if the file is missing, which File.Delete accepts
        File.Delete(path);
    });

    public void Rename(string from, string to) => Run(from, "rename", () => File.Move(from, to, overwrite: true));

    public void Flush(FileStream file) => Flush(file.SafeFileHandle, file.Name);

    public IFileLock? TryLock(string path) => Run(path, "open", () =>
    {
        RefuseLink(path);
        return TryOpenAlone(path, OptionsFor(FileMode.OpenOrCreate, FileShare.None)) is { } file
            ? new PortableLock(file)
            : null;
    });

    /// <remarks>
    /// Readers take the exclusive lock too. A shared one would not exclude a writer of the Linux implementation.
    /// </remarks>
    public FileStream? TryOpenInTurn(string path, FileMode mode, FileAccess access) => TryOpenAlone(
        path, new FileStreamOptions { Mode = mode, Access = access, Share = FileShare.None, BufferSize = 0 });

    public SecretBytes ReadKey(string path, int bytesMax, bool isStrict) =>
        PortableKeyFiles.Read(path, bytesMax, isStrict);

    public void WriteKey(string path, ReadOnlySpan<byte> content)
    {
        PortableKeyFiles.CheckPlaceForNew(path);
        FileStream file = Run(path, "open", () => CreateNew(path, OptionsFor(FileMode.CreateNew, FileShare.Delete)));
        try
        {
            file.Write(content);
            Flush(file);
            FlushDirectory(Path.GetDirectoryName(path)!);
        }
        catch
        {
            // Half a key would stand in the way of a whole one.
            File.Delete(path);
            throw;
        }
        finally
        {
            file.Dispose();
        }
    }

    private static void Flush(SafeFileHandle file, string path)
    {
        if (OperatingSystem.IsMacOS())
        {
            MacFlush.OfFile(file, path);
        }
        else
        {
            Run(path, "fsync", () => RandomAccess.FlushToDisk(file));
        }
    }

    private static FileStreamOptions OptionsFor(FileMode mode, FileShare share)
    {
        FileStreamOptions options = new() { Mode = mode, Access = FileAccess.ReadWrite, Share = share, BufferSize = 0 };
        if (!OperatingSystem.IsWindows() && mode != FileMode.Open)
        {
            options.UnixCreateMode = OwnerReadWrite;
        }

        if (!OperatingSystem.IsWindows() && !OperatingSystem.IsMacOS())
        {
            // The framework hides the errors of fsync. With O_SYNC, the write reports them instead.
            options.Options = FileOptions.WriteThrough;
        }

        return options;
    }

    private static FileStream CreateNew(string path, FileStreamOptions options) =>
        OperatingSystem.IsWindows() ? WindowsAccess.CreateFile(path, options.Share) : new FileStream(path, options);

    private static FileStream? TryOpenAlone(string path, FileStreamOptions options)
    {
        if (ShareMode.TryOpen(path, options) is not { } file)
        {
            return null;
        }

        try
        {
            // Outside Windows the framework silently takes no lock if the file system or a setting does not allow it.
            using FileStream? second = ShareMode.TryOpen(
                path, new FileStreamOptions { Access = options.Access, Share = FileShare.None, BufferSize = 0 });
            return second is null
                ? file
                : throw new IOException(
                    $"The file {path} cannot be locked. Use a file system that supports locks, and do not set "
                    + "System.IO.DisableFileLocking or DOTNET_SYSTEM_IO_DISABLEFILELOCKING.");
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    private static void RefuseLink(string path)
    {
        if (new FileInfo(path).LinkTarget is not null)
        {
            throw new IOException("The file is a symbolic link.");
        }
    }

    private static void Run(string path, string operation, Action action) => Run(path, operation, () =>
    {
        action();
        return true;
    });

    /// <summary>Runs a call of the framework, and turns its refusal into a <see cref="DiskException"/>.</summary>
    private static T Run<T>(string path, string operation, Func<T> action)
    {
        try
        {
            return action();
        }
        catch (Exception cause) when (DiskException.IsRefusal(cause))
        {
            throw new DiskException(path, operation, cause);
        }
    }

    private sealed class PortableFile(string path, FileStream file) : OpenFile(path, file.SafeFileHandle)
    {
        public override void Truncate(long length) =>
            Run(Path, "ftruncate", () => RandomAccess.SetLength(Handle, length));

        public override void Dispose() => file.Dispose();

        protected override void FlushToDisk() => PortablePlatform.Flush(Handle, Path);
    }

    private sealed class PortableLock(FileStream file) : IFileLock
    {
        /// <remarks>The framework cannot tell whether two files are one, so a replaced file goes unnoticed.</remarks>
        public bool IsInPlace => File.Exists(file.Name);

        public string Identity { get; } = Guid.NewGuid().ToString();

        public void Dispose() => file.Dispose();
    }
}
