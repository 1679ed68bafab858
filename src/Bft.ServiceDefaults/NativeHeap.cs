using System.Runtime.InteropServices;

namespace Bft.ServiceDefaults;

/// <summary>Returns the free pages of the C library's heap to the operating system.</summary>
/// <remarks>
/// glibc has up to eight arenas for each core, and each keeps what was once allocated in it. The runtime's threads come
/// and go, and so fill one arena after another. Fewer arenas would stop that too, but threads would contend for them.
/// </remarks>
internal static class NativeHeap
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(10);

    /// <summary>Trims until the timer is disposed. It affects the whole process, so only programs call it.</summary>
    public static IDisposable KeepTrimmed() => TimeProvider.System.CreateTimer(_ => TryTrim(), null, Interval, Interval);

    /// <summary>Returns false if the C library is not glibc.</summary>
    public static bool TryTrim()
    {
        try
        {
            _ = Trim(0);
            return true;
        }
        catch (Exception error) when (error is DllNotFoundException or EntryPointNotFoundException)
        {
            return false;
        }
    }

    [DllImport("libc", EntryPoint = "malloc_trim")]
    private static extern int Trim(nuint keptBytes);
}
