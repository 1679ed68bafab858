using Bft.Cli.Files;
using Bft.Storage;

namespace Bft.Cli.Output;

/// <summary>Standard output as the place for a subscriber's messages.</summary>
/// <param name="flushesEachWrite">Whether to flush to disk after each write, in case the shell redirected it to a file.</param>
internal sealed class StandardRecords(bool flushesEachWrite) : IRecordOutput
{
    private readonly StandardOutput _output = StandardOutput.Open();

    public bool IsTerminal => !Console.IsOutputRedirected;

    /// <exception cref="ClosedOutputException">Nobody reads any more.</exception>
    public void Write(ReadOnlySpan<byte> records)
    {
        _output.Write(records);
        if (flushesEachWrite && Platform.UsesLinuxCalls)
        {
            LinuxOutput.Flush(records.Length);
        }
    }

    public void Dispose() => _output.Dispose();
}
