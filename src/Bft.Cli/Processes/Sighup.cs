using System.Runtime.InteropServices;

namespace Bft.Cli.Processes;

/// <summary>Lets a server that was started with nohup reload on SIGHUP.</summary>
internal static partial class Sighup
{
    private const int Number = 1;
    private const nint Ignore = 1;

    /// <summary>Call this before registering a handler, because the runtime installs none for an ignored signal.</summary>
    public static void StopIgnoring()
    {
        // This has room for a struct sigaction, whose first field is the handler.
        Span<nint> action = stackalloc nint[64];
        if (OperatingSystem.IsLinux() && GetAction(Number, 0, action) == 0 && action[0] == Ignore)
        {
            // A handler without an effect keeps the promise of nohup. The default one would end the process.
            _ = SetHandler(Number, NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "getpid"));
        }
    }

    [LibraryImport("libc", EntryPoint = "sigaction")]
    private static partial int GetAction(int signal, nint newAction, Span<nint> oldAction);

    [LibraryImport("libc", EntryPoint = "signal")]
    private static partial nint SetHandler(int signal, nint handler);
}
