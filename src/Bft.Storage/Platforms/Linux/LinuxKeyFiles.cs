using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace Bft.Storage;

/// <summary>Key files on Linux: mode 0600 in a directory of mode 0700, both this user's, and no symbolic link.</summary>
[SupportedOSPlatform("linux")]
internal static class LinuxKeyFiles
{
    public static SecretBytes Read(string path, int bytesMax, bool isStrict)
    {
        using SafeFileHandle? directory = isStrict ? OpenDirectory(path) : null;
        // Without NonBlocking, opening a pipe would wait for its writer for ever.
        const int Flags = Posix.ReadOnly | Posix.NonBlocking;
        using SafeFileHandle file = directory is null
            ? Posix.TryOpen(path, Flags)
            : Posix.TryOpenAt(directory, Path.GetFileName(path), Flags | Posix.NoFollow);
        if (file.IsInvalid)
        {
            throw Marshal.GetLastPInvokeError() switch
            {
                Posix.FileNotFound => KeyFileProblems.Missing(path),
                Posix.SymbolicLinkLoop when isStrict => KeyFileProblems.IsLink(path),
                int errno => KeyFileProblems.CannotOpen(path, Marshal.GetPInvokeErrorMessage(errno)),
            };
        }

        FileStatus status = FileStatus.Of(file, path);
        if (!status.IsRegularFile)
        {
            throw KeyFileProblems.IsNotRegular(path);
        }

        if (directory is not null)
        {
            CheckDirectory(directory, path);
            CheckAccess(path, status);
        }

        return KeyFile.ReadAll(file, path, bytesMax);
    }

    public static void Write(string path, ReadOnlySpan<byte> content)
    {
        using SafeFileHandle directory = OpenDirectory(path);
        CheckDirectory(directory, path);
        int flags = Posix.ReadWrite | Posix.Create | Posix.Exclusive | Posix.NoFollow;
        using SafeFileHandle file = Posix.TryOpenAt(directory, Path.GetFileName(path), flags, Posix.OwnerReadWrite);
        if (file.IsInvalid)
        {
            throw Marshal.GetLastPInvokeError() is Posix.Exists
                ? KeyFileProblems.Exists(path)
                : new DiskException(path, "open", Marshal.GetLastPInvokeError());
        }

        try
        {
            RandomAccess.Write(file, content, 0);
            Posix.Check(Posix.FSync(file), path, "fsync");
            Posix.Check(Posix.FSync(directory), Path.GetDirectoryName(path)!, "fsync");
        }
        catch
        {
            // Half a key would stand in the way of a whole one.
            _ = Posix.Unlink(path);
            throw;
        }
    }

    private static SafeFileHandle OpenDirectory(string path)
    {
        SafeFileHandle directory = Posix.TryOpen(Path.GetDirectoryName(path)!, Posix.ReadOnly | Posix.Directory);
        return directory.IsInvalid
            ? throw KeyFileProblems.CannotOpenDirectory(path, Marshal.GetLastPInvokeErrorMessage())
            : directory;
    }

    private static void CheckDirectory(SafeFileHandle directory, string path)
    {
        string name = Path.GetDirectoryName(path)!;
        CheckAccess(name, FileStatus.Of(directory, name));
    }

    private static void CheckAccess(string path, FileStatus status)
    {
        uint user = Posix.EffectiveUser();
        if (status.Owner != user)
        {
            string problem = $"belongs to user {status.Owner}, but this process runs as user {user}";
            throw KeyFileProblems.IsExposed(path, status.IsDirectory, problem, $"chown {user} '{path}'");
        }

        KeyFileProblems.CheckMode(path, status.IsDirectory, status.Permissions);
    }
}
