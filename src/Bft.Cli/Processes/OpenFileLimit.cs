using System.Runtime.InteropServices;

namespace Bft.Cli.Processes;

/// <summary>Raises the soft limit on open files to the hard one, as the ordinary runtime does and Native AOT does not.</summary>
internal static partial class OpenFileLimit
{
    private const int OpenFiles = 7; // RLIMIT_NOFILE

    public static void Raise()
    {
        if (OperatingSystem.IsLinux() && GetLimit(OpenFiles, out Limit limit) == 0 && limit.Soft < limit.Hard)
        {
            // If the system refuses, the servers fit their connections to the lower limit, and log that.
            _ = SetLimit(OpenFiles, new Limit(limit.Hard, limit.Hard));
        }
    }

    [LibraryImport("libc", EntryPoint = "getrlimit")]
    private static partial int GetLimit(int resource, out Limit limit);

    [LibraryImport("libc", EntryPoint = "setrlimit")]
    private static partial int SetLimit(int resource, in Limit limit);

    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct Limit(nuint Soft, nuint Hard);
}
