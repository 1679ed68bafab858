using System.Diagnostics;

namespace Bft.Testing;

/// <summary>Runs a program in a process of its own.</summary>
public sealed class NewProcess : IProgramRun
{
    private readonly Process _process;

    public NewProcess(ProcessStartInfo start)
    {
        _process = Process.Start(start)!;
        Ended = WaitAsync();
    }

    public int Id => _process.Id;

    public StreamWriter Input => _process.StandardInput;

    public Stream Output => _process.StandardOutput.BaseStream;

    public Stream Error => _process.StandardError.BaseStream;

    public Task<int> Ended { get; }

    public void Kill(bool entireProcessTree)
    {
        if (!Ended.IsCompleted)
        {
            _process.Kill(entireProcessTree);
        }
    }

    public void Dispose()
    {
        Kill(entireProcessTree: true);
        if (_process.StartInfo.RedirectStandardInput)
        {
            Input.BaseStream.Dispose();
        }
    }

    private async Task<int> WaitAsync()
    {
        await _process.WaitForExitAsync().ConfigureAwait(false);
        return _process.ExitCode;
    }
}
