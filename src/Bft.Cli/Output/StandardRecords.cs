using Bft.Cli.Files;
using Bft.Storage;

namespace Bft.Cli.Output;

/// <summary>Standard output as the place for a subscriber's messages.</summary>
/// <param name="isDurable">
/// Whether the messages are committed next. A write then returns only when a file has them on disk, or a pipe's reader has taken them.
/// </param>
/// <param name="stop">Ends the wait for a pipe's reader.</param>
internal sealed class StandardRecords(bool isDurable, CancellationToken stop = default) : IRecordOutput
{
    private readonly StandardOutput _output = StandardOutput.Open();

    public bool IsTerminal => !Console.IsOutputRedirected;

    public bool IsCommitted => isDurable;

    /// <exception cref="ClosedOutputException">Nobody reads any more.</exception>
    public void Write(ReadOnlySpan<byte> records)
    {
        _output.Write(records);
        if (!isDurable)
        {
            return;
        }

        if (Platform.UsesLinuxCalls)
        {
            LinuxOutput.Flush(records.Length, stop);
        }
        else
        {
            PortableOutput.Flush();
        }
    }

    public void Dispose() => _output.Dispose();
}
