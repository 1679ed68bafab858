using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Bft.Cli.Files;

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
    private const int Invalid = 22;
    private const int ReadOnly = 30;
    private const int FromStart = 0;
    private const int FromHere = 1;
    private const int FromEnd = 2;
    private const short Writable = 4;
    private const short Closed = 8; // POLLERR

    public static bool IsUnread => HasError(Descriptor);

    public static bool IsFile => Seek(Descriptor, 0, FromHere) >= 0;

    public static bool HasError(int descriptor)
    {
        Poll poll = new() { Descriptor = descriptor };
        return WaitFor(ref poll, 1, 0) > 0 && (poll.Happened & Closed) != 0;
    }

    public static void Write(ReadOnlySpan<byte> buffer)
    {
        int length = buffer.Length;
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
                    TakeBack(length - buffer.Length);
                    throw StandardOutput.Failure(FileProblem.Explain(errno));
            }
        }
    }

    /// <summary>Flushes a file to disk, or waits for a pipe's reader. If a flush fails, the last write is taken back.</summary>
    /// <param name="writtenBytes">The length of the last write.</param>
    /// <param name="stop">Ends the wait for a pipe's reader.</param>
    public static void Flush(int writtenBytes, CancellationToken stop)
    {
        if (Sync(Descriptor) == 0)
        {
            return;
        }

        // Pipes, sockets and terminals answer EINVAL or EROFS, because they have nothing to flush.
        int errno = Marshal.GetLastPInvokeError();
        if (errno is not (Invalid or ReadOnly))
        {
            TakeBack(writtenBytes);
            throw StandardOutput.Failure(FileProblem.Explain(errno));
        }

        PipeDrain.Wait(Descriptor, stop);
    }

    /// <summary>Removes the bytes just written, if standard output is a file and nothing follows them.</summary>
    private static void TakeBack(int bytes)
    {
        long position = Seek(Descriptor, 0, FromHere);
        if (bytes > 0 && position >= bytes)
        {
            bool isTruncated = Seek(Descriptor, 0, FromEnd) == position && Truncate(Descriptor, position - bytes) == 0;
            _ = Seek(Descriptor, isTruncated ? position - bytes : position, FromStart);
        }
    }

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int Sync(int descriptor);

    [LibraryImport("libc", EntryPoint = "lseek")]
    private static partial long Seek(int descriptor, long offset, int origin);

    [LibraryImport("libc", EntryPoint = "ftruncate")]
    private static partial int Truncate(int descriptor, long length);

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
