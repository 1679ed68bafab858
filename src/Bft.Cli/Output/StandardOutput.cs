using Bft.Cli.Files;
using Bft.Storage;

namespace Bft.Cli.Output;

/// <summary>Whoever read our standard output is gone.</summary>
internal sealed class ClosedOutputException() : IOException("Standard output is closed.");

/// <summary>Standard output as bytes, unbuffered.</summary>
/// <remarks>
/// The console's own stream swallows EPIPE, so that `| head` would never end us; a FileStream writes to a file at positions
/// of its own, so that what a shell appends to the same file would be overwritten.
/// </remarks>
internal sealed class StandardOutput : SequentialStream
{
    private StandardOutput()
    {
    }

    public override bool CanRead => false;

    public override bool CanWrite => true;

    /// <summary>Whoever read a pipe that this was is gone; a write would say so too.</summary>
    /// <remarks>The portable implementation cannot ask, and finds out at its next write.</remarks>
    public static bool IsUnread => StandardDescriptors.HasOutput && Platform.UsesLinuxCalls && LinuxOutput.IsUnread;

    /// <summary>Whether it is known to be a file, and so no pipe, socket or terminal.</summary>
    public static bool IsFile => StandardDescriptors.HasOutput && Platform.UsesLinuxCalls && LinuxOutput.IsFile;

    public static StandardOutput Open() => new();

    /// <summary>Makes the error for a failed write, from the words of <see cref="FileProblem"/>.</summary>
    public static CommandException Failure(string why) => new(ExitCode.Machine, $"cannot write standard output: {why}");

    /// <exception cref="ClosedOutputException">Nobody reads any more.</exception>
    /// <exception cref="CommandException">The disk is full, or the like.</exception>
    public override void Write(ReadOnlySpan<byte> buffer)
    {
        if (!StandardDescriptors.HasOutput)
        {
            throw new ClosedOutputException();
        }

        if (Platform.UsesLinuxCalls)
        {
            LinuxOutput.Write(buffer);
        }
        else
        {
            PortableOutput.Write(buffer);
        }
    }

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Flush()
    {
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();
}
