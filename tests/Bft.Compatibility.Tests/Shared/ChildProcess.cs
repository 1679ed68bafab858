using System.Collections.Concurrent;
using System.Diagnostics;

namespace Bft.Compatibility.Tests;

/// <summary>A started program whose output is collected. Disposing kills it if it still runs.</summary>
internal sealed class ChildProcess : IAsyncDisposable
{
    private readonly Process _process;
    private readonly ConcurrentQueue<string> _output = new();
    private readonly ConcurrentQueue<string> _errors = new();
    private readonly string _command;

    /// <param name="program">The program to start.</param>
    /// <param name="folder">Its working directory.</param>
    /// <param name="arguments">Its arguments.</param>
    /// <param name="onLine">Takes each line of standard output, which is then not collected.</param>
    public ChildProcess(string program, string folder, string[] arguments, Action<string>? onLine = null)
    {
        _command = $"{program} {string.Join(' ', arguments)}";
        ProcessStartInfo start = new(program, arguments)
        {
            WorkingDirectory = folder,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };

        // A bft command must use the cluster in its working directory, whatever the developer's shell has set.
        start.Environment["BFT_CLUSTER"] = "cluster.yaml";
        start.Environment.Remove("BFT_IDENTITY");
        _process = new Process { StartInfo = start };
        _process.OutputDataReceived += (_, line) => Pass(line, onLine ?? _output.Enqueue);
        _process.ErrorDataReceived += (_, line) => Pass(line, _errors.Enqueue);
        _process.Start();
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    public StreamWriter Input => _process.StandardInput;

    public string[] Output => [.. _output];

    public int Id => _process.Id;

    public bool HasExited => _process.HasExited;

    /// <summary>Runs a program to its end and returns the lines of its standard output.</summary>
    /// <exception cref="InvalidOperationException">It ended with another exit code.</exception>
    public static async Task<string[]> RunAsync(
        string program, string folder, string[] arguments, CancellationToken cancellationToken, int exitCode = 0)
    {
        await using ChildProcess child = new(program, folder, arguments);
        await child.FinishAsync(cancellationToken, exitCode);
        return child.Output;
    }

    /// <summary>Closes the program's standard input and waits until it ends.</summary>
    /// <exception cref="InvalidOperationException">It ended with another exit code.</exception>
    public async Task FinishAsync(CancellationToken cancellationToken, int exitCode = 0)
    {
        Input.Close();
        await _process.WaitForExitAsync(cancellationToken);
        if (_process.ExitCode != exitCode)
        {
            throw new InvalidOperationException($"Expected exit code {exitCode}, but got {_process.ExitCode}: {this}");
        }
    }

    public async Task KillAsync()
    {
        _process.Kill(entireProcessTree: true);
        await _process.WaitForExitAsync(CancellationToken.None);
    }

    public async ValueTask DisposeAsync()
    {
        await KillAsync();
        _process.Dispose();
    }

    public override string ToString() => string.Join('\n', [_command, .. _output.TakeLast(30), .. _errors.TakeLast(30)]);

    private static void Pass(DataReceivedEventArgs line, Action<string> take)
    {
        if (line.Data is not null)
        {
            take(line.Data);
        }
    }
}
