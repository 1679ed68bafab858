using System.IO.Pipes;
using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Bft.Cli.Files;
using Microsoft.Win32.SafeHandles;

namespace Bft.Cli.Output;

/// <summary>Writes standard output through the framework, for <see cref="StandardOutput"/>.</summary>
/// <remarks>A pipe gets a pipe stream, which reports that its reader is gone. Anything else gets the console's stream.</remarks>
internal static partial class PortableOutput
{
    private const int UnixDescriptor = 1;
    private const int WindowsDevice = -11; // STD_OUTPUT_HANDLE

    private static readonly Stream Output = TryOpenPipe() ?? Console.OpenStandardOutput();

    public static void Write(ReadOnlySpan<byte> buffer)
    {
        try
        {
            Output.Write(buffer);
        }
        catch (IOException) when (Output is PipeStream)
        {
            throw new ClosedOutputException();
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            throw StandardOutput.Failure(FileProblem.Explain(error));
        }
    }

    /// <summary>Waits until a pipe's reader has taken all that was written. Only Windows offers that to the framework.</summary>
    public static void Flush()
    {
        try
        {
            if (OperatingSystem.IsWindows() && Output is PipeStream pipe)
            {
                pipe.WaitForPipeDrain();
            }
        }
        catch (IOException)
        {
            throw new ClosedOutputException();
        }
    }

    private static AnonymousPipeClientStream? TryOpenPipe()
    {
        nint handle = OperatingSystem.IsWindows() ? GetStandardHandle(WindowsDevice) : UnixDescriptor;
        try
        {
            return new AnonymousPipeClientStream(PipeDirection.Out, new SafePipeHandle(handle, ownsHandle: false));
        }
        catch (Exception notPipe) when (notPipe is IOException or ArgumentException)
        {
            return null;
        }
    }

    [SupportedOSPlatform("windows")]
    [LibraryImport("kernel32", EntryPoint = "GetStdHandle")]
    private static partial nint GetStandardHandle(int device);
}
