using System.Runtime.InteropServices;
using System.Runtime.Versioning;

namespace Bft.Cli.Output;

/// <summary>Writes standard output with write(2), for <see cref="StandardOutput"/>.</summary>
[SupportedOSPlatform("linux")]
internal static partial class LinuxOutput
{
    private const int Descriptor = 1;
    private const int Interrupted = 4;
    private const int TryAgain = 11;
    private const int BadDescriptor = 9;
    private const int BrokenPipe = 32;
    private const short Writable = 4;
    private const short Closed = 8; // POLLERR

    public static bool IsUnread
    {
        get
        {
            Poll poll = new() { Descriptor = Descriptor };
            return WaitFor(ref poll, 1, 0) > 0 && (poll.Happened & Closed) != 0;
        }
    }

    public static void Write(ReadOnlySpan<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            nint written = WriteTo(Descriptor, buffer, (nuint)buffer.Length);
            if (written >= 0)
            {
                buffer = buffer[(int)written..];
                continue;
            }

            int errno = Marshal.GetLastPInvokeError();
            switch (errno)
            {
                case Interrupted:
                    break;
                case TryAgain:
                    // Somebody made the pipe non-blocking; the other end reads when it reads.
                    Poll poll = new() { Descriptor = Descriptor, Events = Writable };
                    _ = WaitFor(ref poll, 1, -1);
                    break;
                case BrokenPipe or BadDescriptor:
                    throw new ClosedOutputException();
                default:
                    throw new IOException($"Standard output cannot be written: {Marshal.GetPInvokeErrorMessage(errno)}.");
            }
        }
    }

    [LibraryImport("libc", EntryPoint = "write", SetLastError = true)]
    private static partial nint WriteTo(int descriptor, ReadOnlySpan<byte> buffer, nuint count);

    [LibraryImport("libc", EntryPoint = "poll", SetLastError = true)]
    private static partial int WaitFor(ref Poll descriptors, nuint count, int timeoutMilliseconds);

    [StructLayout(LayoutKind.Sequential)]
    private struct Poll
    {
        public int Descriptor;
        public short Events;
        public short Happened;
    }
}
