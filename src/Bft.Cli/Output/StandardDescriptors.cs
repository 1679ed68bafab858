using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Bft.Storage;
using Microsoft.Win32.SafeHandles;

namespace Bft.Cli.Output;

/// <summary>Standard input, output and error that the caller closed (`&lt;&amp;-`).</summary>
/// <remarks>
/// The runtime opens files of its own under numbers that are free, so descriptor 0 or 1 may be something else by now: reading it could hang, and
/// writing to it do harm. What came through exec has no close-on-exec flag, what the runtime opened has.
/// </remarks>
internal static partial class StandardDescriptors
{
    private const int GetFlags = 1;
    private const int CloseOnExec = 1;

    public static bool HasInput { get; } = IsInherited(0);

    public static bool HasOutput { get; } = IsInherited(1);

    private static bool HasError { get; } = IsInherited(2);

    /// <summary>Standard input; empty when the caller closed it.</summary>
    public static Stream OpenInput() => HasInput ? Console.OpenStandardInput() : Stream.Null;

    /// <summary>Tells whether an open file, such as /dev/tty, is a terminal. On Windows the answer is always no.</summary>
    public static bool IsTerminal(SafeFileHandle file) =>
        (OperatingSystem.IsLinux() || OperatingSystem.IsMacOS()) && IsTty(file) == 1;

    /// <summary>What is said to nobody is said to nothing.</summary>
    public static void SilenceThoseClosed()
    {
        if (!HasOutput)
        {
            Console.SetOut(TextWriter.Null);
        }

        if (!HasError)
        {
            Console.SetError(TextWriter.Null);
        }
    }

    /// <summary>The call and its constants are the same on Linux and macOS. Windows does not reuse standard handles.</summary>
    private static bool IsInherited(int descriptor)
    {
        if (Platform.UsesLinuxCalls || OperatingSystem.IsMacOS())
        {
            return Control(descriptor, GetFlags) is var flags and >= 0 && (flags & CloseOnExec) == 0;
        }

        return true;
    }

    [SupportedOSPlatform("linux")]
    [SupportedOSPlatform("macos")]
    [LibraryImport("libc", EntryPoint = "fcntl")]
    private static partial int Control(int descriptor, int command);

    [SupportedOSPlatform("linux")]
    [SupportedOSPlatform("macos")]
    [LibraryImport("libc", EntryPoint = "isatty")]
    private static partial int IsTty(SafeFileHandle file);
}
