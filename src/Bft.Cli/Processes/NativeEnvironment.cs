using System.Runtime.InteropServices;

namespace Bft.Cli.Processes;

/// <summary>Sets variables for native code and for exec. The runtime's own method changes only its copy of them.</summary>
internal static partial class NativeEnvironment
{
    public static void Set(string name, string value, bool overwrite = true) => _ = SetVariable(name, value, overwrite ? 1 : 0);

    [LibraryImport("libc", EntryPoint = "setenv", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int SetVariable(string name, string value, int overwrite);
}
