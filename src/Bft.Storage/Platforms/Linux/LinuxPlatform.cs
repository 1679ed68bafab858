using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace Bft.Storage;

/// <summary>File operations through Linux's own system calls. Witnesses use no other implementation.</summary>
[SupportedOSPlatform("linux")]
internal sealed class LinuxPlatform : IPlatform
{
    private const int KeepSize = 1; // FALLOC_FL_KEEP_SIZE
    private const int ExclusiveNow = 2 | 4; // LOCK_EX | LOCK_NB

    public static LinuxPlatform Instance { get; } = new();

    /// <summary>Takes the lock of <see cref="FileTurn"/>: shared if the file is open only for reading.</summary>
    public static bool TryTakeTurn(FileStream file)
    {
        Posix.RecordLock whole = new() { Type = file.CanWrite ? Posix.WriteLock : Posix.ReadLock };
        if (Posix.FControl(file.SafeFileHandle, Posix.SetLockOfOpenFile, whole) == 0)
        {
            return true;
        }

        int errno = Marshal.GetLastPInvokeError();
        return errno == Posix.WouldBlock ? false : throw new DiskException(file.Name, "fcntl", errno);
    }

    public void CreateDirectory(string path)
    {
        if (Posix.MakeDirectory(path, Posix.OwnerAll) != 0
            && Marshal.GetLastPInvokeError() is not Posix.Exists and int errno)
        {
            throw new DiskException(path, "mkdir", errno);
        }
    }

    public void CheckDirectory(string path) => Posix.Open(path, Posix.ReadOnly | Posix.Directory).Dispose();

    public void FlushDirectory(string path) => Posix.FlushDirectory(path);

    public IDiskFile Open(string path) => new LinuxFile(path, Posix.Open(path, Posix.ReadWrite | Posix.NoFollow));

    public IDiskFile Create(string path, long preallocatedBytes)
    {
        int flags = Posix.ReadWrite | Posix.Create | Posix.Exclusive | Posix.NoFollow;
        SafeFileHandle handle = Posix.Open(path, flags, Posix.OwnerReadWrite);
        if (preallocatedBytes > 0 && Posix.FAllocate(handle, KeepSize, 0, preallocatedBytes) != 0)
        {
            DiskException refused = new(path, "fallocate", Marshal.GetLastPInvokeError());
            if (refused.Errno != Posix.NotSupported) // some file systems have none: then writes allocate
            {
                handle.Dispose();
                _ = Posix.Unlink(path); // empty: it would stand in the way of the next try
                throw refused;
            }
        }

        return new LinuxFile(path, handle);
    }

    public void Delete(string path)
    {
        SafeFileHandle file = Posix.TryOpen(path, Posix.ReadWrite | Posix.NoFollow);
        if (Posix.Unlink(path) != 0)
        {
            DiskException refused = new(path, "unlink", Marshal.GetLastPInvokeError());
            file.Dispose();
            throw refused;
        }

        if (!file.IsInvalid)
        {
            DeletedFiles.Add(file);
        }
    }

    public void Rename(string from, string to) => Posix.Check(Posix.Rename(from, to), from, "rename");

    public void Flush(FileStream file)
    {
        // Pipes and devices answer EINVAL or EROFS: they have nothing to flush.
        if (Posix.FSync(file.SafeFileHandle) != 0
            && Marshal.GetLastPInvokeError() is not (Posix.Invalid or Posix.ReadOnlySystem) and int errno)
        {
            throw new DiskException(file.Name, "fsync", errno);
        }
    }

    public IFileLock? TryLock(string path)
    {
        SafeFileHandle handle = Posix.Open(path, Posix.ReadWrite | Posix.Create | Posix.NoFollow, Posix.OwnerReadWrite);
        if (Posix.FLock(handle, ExclusiveNow) == 0)
        {
            return new LinuxLock(path, handle);
        }

        int errno = Marshal.GetLastPInvokeError();
        handle.Dispose();
        return errno == Posix.WouldBlock ? null : throw new DiskException(path, "flock", errno);
    }

    public FileStream? TryOpenInTurn(string path, FileMode mode, FileAccess access)
    {
        // The framework takes a shared flock here, which conflicts with the portable implementation's exclusive one.
        FileStream? file = ShareMode.TryOpen(
            path, new FileStreamOptions { Mode = mode, Access = access, Share = FileShare.ReadWrite, BufferSize = 0 });
        bool isTaken = false;
        try
        {
            isTaken = file is not null && TryTakeTurn(file);
            return isTaken ? file : null;
        }
        finally
        {
            if (!isTaken)
            {
                file?.Dispose();
            }
        }
    }

    public SecretBytes ReadKey(string path, int bytesMax, bool isStrict) =>
        LinuxKeyFiles.Read(path, bytesMax, isStrict);

    public void WriteKey(string path, ReadOnlySpan<byte> content) => LinuxKeyFiles.Write(path, content);

    private sealed class LinuxFile(string path, SafeFileHandle handle) : OpenFile(path, handle)
    {
        public override void Forget(long offset, long length) =>
            _ = Posix.FAdvise(Handle, offset, length, Posix.DoNotNeed);

        public override void Truncate(long length) => Posix.Check(Posix.FTruncate(Handle, length), Path, "ftruncate");

        public override void Dispose() => Handle.Dispose();

        protected override void FlushToDisk() => Posix.Check(Posix.FDataSync(Handle), Path, "fdatasync");
    }

    private sealed class LinuxLock(string path, SafeFileHandle handle) : IFileLock
    {
        public bool IsInPlace => FileStatus.TryOf(path) is { } there && there.IsSameFile(FileStatus.Of(handle, path));

        public string Identity
        {
            get
            {
                FileStatus file = FileStatus.Of(handle, path);
                string boot = File.ReadAllText("/proc/sys/kernel/random/boot_id");
                return FormattableString.Invariant($"{boot} {file.Device} {file.Number}");
            }
        }

        public void Dispose() => handle.Dispose();
    }
}
