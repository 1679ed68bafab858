using System.Runtime.InteropServices;
using System.Runtime.Versioning;

namespace Bft.Cli.Output;

/// <summary>Waits until the reader of a pipe or a socket has taken all that was written to it.</summary>
/// <remarks>
/// The kernel drops unread bytes when their reader ends, so a message must not be committed while it is still there. No call
/// blocks until a pipe is empty, so this asks at growing intervals. It sleeps in the kernel, and so uses the system's clock.
/// </remarks>
[SupportedOSPlatform("linux")]
internal static partial class PipeDrain
{
    private const nuint SocketQueue = 0x5411; // SIOCOUTQ, which terminals answer too
    private const nuint PipeQueue = 0x541B; // FIONREAD
    private const uint FirstPauseMicroseconds = 10;
    private const uint PauseMicrosecondsMax = 20_000;

    /// <summary>A reader that keeps up gets this long after a signal, so that a clean stop repeats no message.</summary>
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(1);

    /// <param name="descriptor">An output that is no ordinary file. Other devices than pipes and sockets count as read.</param>
    /// <param name="stop">Ends the wait.</param>
    /// <exception cref="ClosedOutputException">The reader has left bytes unread, or has not taken them in time after the stop.</exception>
    public static void Wait(int descriptor, CancellationToken stop)
    {
        long? stoppedAt = null;
        for (uint pause = FirstPauseMicroseconds; !IsDrained(descriptor); pause = Math.Min(2 * pause, PauseMicrosecondsMax))
        {
            if (stop.IsCancellationRequested)
            {
                stoppedAt ??= TimeProvider.System.GetTimestamp();
                if (TimeProvider.System.GetElapsedTime(stoppedAt.Value) > StopTimeout)
                {
                    throw new ClosedOutputException();
                }
            }

            _ = Sleep(pause);
        }
    }

    private static bool IsDrained(int descriptor)
    {
        // A socket empties its queue when its reader closes, but first reports an error if anything was unread.
        if (Control(descriptor, SocketQueue, out int unread) == 0)
        {
            return LinuxOutput.HasError(descriptor) ? throw new ClosedOutputException() : unread == 0;
        }

        // A pipe reports an error whenever its reader has closed, and keeps what was unread.
        bool isClosed = LinuxOutput.HasError(descriptor);
        if (Control(descriptor, PipeQueue, out unread) != 0 || unread == 0)
        {
            return true;
        }

        return isClosed ? throw new ClosedOutputException() : false;
    }

    [LibraryImport("libc", EntryPoint = "ioctl")]
    private static partial int Control(int descriptor, nuint request, out int bytes);

    [LibraryImport("libc", EntryPoint = "usleep")]
    private static partial int Sleep(uint microseconds);
}
