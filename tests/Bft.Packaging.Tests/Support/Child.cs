using System.Diagnostics;
using System.Text;

namespace Bft.Packaging.Tests.Support;

/// <summary>A process that a test started. Disposing kills it if it still runs.</summary>
internal sealed class Child : IDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(40);

    private readonly Process _process;
    private readonly StringBuilder _output = new();
    private readonly StringBuilder _standardOutput = new();

    public Child(ProcessStartInfo start)
    {
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        _process = Process.Start(start)!;
        _process.OutputDataReceived += OnLine;
        _process.OutputDataReceived += (_, line) => _standardOutput.Append(line.Data).Append('\n');
        _process.ErrorDataReceived += OnLine;
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    public int Id => _process.Id;

    public bool HasExited => _process.HasExited;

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
        await child.EndAsync(exitCode);
        return child.Output;
    }

    /// <summary>Runs a program that must succeed, and returns only its standard output.</summary>
    public static async Task<string> ReadAsync(ProcessStartInfo start)
    {
        using Child child = new(start);
        await child.EndAsync(exitCode: 0);
        return child._standardOutput.ToString();
    }

    public async Task<bool> SucceedsAsync()
    {
        await _process.WaitForExitAsync().WaitAsync(Timeout);
        return _process.ExitCode == 0;
    }

    /// <summary>Waits for the end of the process, and checks its exit code.</summary>
    public async Task EndAsync(int exitCode)
    {
        await _process.WaitForExitAsync().WaitAsync(Timeout);
        ProcessStartInfo start = _process.StartInfo;
        Assert.True(
            _process.ExitCode == exitCode,
            $"{start.FileName} {string.Join(' ', start.ArgumentList)} exited with {_process.ExitCode}:\n{Output}");
    }

    /// <summary>Waits for a condition that this process must bring about.</summary>
    public async Task WaitUntilAsync(string what, Func<Task<bool>> condition)
    {
        Stopwatch waited = Stopwatch.StartNew();
        while (!await condition())
        {
            Assert.False(HasExited || waited.Elapsed.TotalMinutes > 3, $"Waited in vain until {what}:\n{Output}");
            await Task.Delay(100);
        }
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
