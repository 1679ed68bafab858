using System.Diagnostics;
using System.Text;

namespace Bft.Packaging.Tests.Support;

/// <summary>A process that a test started. Disposing kills it if it still runs.</summary>
internal sealed class Child : IDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(40);

    private readonly Process _process;
    private readonly StringBuilder _output = new();

    public Child(ProcessStartInfo start)
    {
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        _process = Process.Start(start)!;
        _process.OutputDataReceived += OnLine;
        _process.ErrorDataReceived += OnLine;
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    public int Id => _process.Id;

    /// <summary>Standard output and standard error so far.</summary>
    public string Output
    {
        get
        {
            lock (_output)
            {
                return _output.ToString();
            }
        }
    }

    /// <summary>Runs a program to its end, checks its exit code, and returns its output.</summary>
    public static async Task<string> RunAsync(ProcessStartInfo start, int exitCode = 0)
    {
        using Child child = new(start);
        await child._process.WaitForExitAsync().WaitAsync(Timeout);
        Assert.True(
            child._process.ExitCode == exitCode,
            $"{start.FileName} {string.Join(' ', start.ArgumentList)} exited with {child._process.ExitCode}:\n{child.Output}");
        return child.Output;
    }

    public async Task WaitForAsync(string text)
    {
        Stopwatch waited = Stopwatch.StartNew();
        while (!Output.Contains(text, StringComparison.Ordinal) && !_process.HasExited && waited.Elapsed.TotalMinutes < 3)
        {
            await Task.Delay(50);
        }

        if (_process.HasExited)
        {
            await _process.WaitForExitAsync(); // This also waits for the rest of the output.
        }

        Assert.True(Output.Contains(text, StringComparison.Ordinal), $"'{text}' is not in:\n{Output}");
    }

    public void Dispose()
    {
        _process.Kill(entireProcessTree: true);
        _process.WaitForExit(TimeSpan.FromSeconds(30));
        _process.Dispose();
    }

    private void OnLine(object sender, DataReceivedEventArgs line)
    {
        lock (_output)
        {
            _output.Append(line.Data is null ? "" : line.Data + "\n");
        }
    }
}
