using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace Bft.Storage;

/// <summary>Flushes files and directories on macOS with F_FULLFSYNC, because fsync leaves data in the drive's cache.</summary>
/// <remarks>
/// The framework hides the errors of a flush and cannot open a directory, so this class calls the system itself.
/// It passes no optional argument to open and fcntl: Apple's processors take those in a way that .NET does not support.
/// </remarks>
[SupportedOSPlatform("macos")]
internal static partial class MacFlush
{
    private const int ReadOnlyCloseOnExec = 0x1000000; // O_RDONLY | O_CLOEXEC
    private const int FullSync = 51; // F_FULLFSYNC

    private const int Interrupted = 4; // EINTR
    private const int BadDescriptor = 9; // EBADF
    private const int NoDevice = 19; // ENODEV
    private const int Invalid = 22; // EINVAL
    private const int WrongDevice = 25; // ENOTTY
    private const int NotSupported = 45; // ENOTSUP

    public static void OfFile(SafeFileHandle file, string path)
    {
        int errno = ErrorOf(() => Control(file, FullSync));
        if (errno == BadDescriptor || IsUnsupported(errno))
        {
            // Network file systems may offer only fsync. Pipes and devices offer neither, and have nothing to flush.
            errno = ErrorOf(() => Sync(file));
        }

        if (errno != 0 && !IsUnsupported(errno))
        {
            throw new DiskException(path, "fsync", errno);
        }
    }

    public static void OfDirectory(string path)
    {
        int descriptor = -1;
        if (ErrorOf(() => descriptor = Open(path, ReadOnlyCloseOnExec)) is not 0 and int errno)
        {
            throw new DiskException(path, "open", errno);
        }

        using SafeFileHandle directory = new(descriptor, ownsHandle: true);
        OfFile(directory, path);
    }

    private static bool IsUnsupported(int errno) => errno is NoDevice or Invalid or WrongDevice or NotSupported;

    /// <summary>Makes a call, again if a signal interrupts it, and returns its error number or 0.</summary>
    private static int ErrorOf(Func<int> call)
    {
        int errno;
        do
        {
            errno = call() < 0 ? Marshal.GetLastPInvokeError() : 0;
        }
        while (errno == Interrupted);

        return errno;
    }

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Control(SafeFileHandle file, int command);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int Sync(SafeFileHandle file);
}
