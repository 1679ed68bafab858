using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;

namespace Bft.Cli.Processes;

/// <summary>A witness in a process of its own: this program, run as `bft node`.</summary>
public sealed partial class WitnessProcess : IDisposable
{
    private readonly Process _process;
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private WitnessProcess(int index, Process process)
    {
        Index = index;
        _process = process;
    }

    public int Index { get; }

    public int Id => _process.Id;

    /// <summary>Starts it. It ends when this process does, however that comes about: its standard input is ours.</summary>
    public static WitnessProcess Start(string clusterFile, int index) =>
        Start(index, BftProgram.Start(Arguments(clusterFile, index)));

    /// <summary>The command line of an ordinary witness.</summary>
    public static string[] Arguments(string clusterFile, int index) =>
        ["node", "--cluster", clusterFile, "--index", index.ToString(CultureInfo.InvariantCulture), "--stop-with-input"];

    /// <summary>Starts something else in a witness's place, or a witness in its own way. It says "ready", and ends when its input does.</summary>
    public static WitnessProcess Start(int index, ProcessStartInfo start)
    {
        Process process = new() { StartInfo = start, EnableRaisingEvents = true };
        WitnessProcess witness = new(index, process);
        process.OutputDataReceived += (_, line) => witness.OnLine(line.Data);
        process.ErrorDataReceived += (_, line) => witness.OnLine(line.Data);
        process.Exited += (_, _) =>
        {
            witness._ready.TrySetException(new InvalidOperationException($"witness {index} exited: {witness.LastLine}"));
            witness._ended.TrySetResult();
        };
        process.Start();
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        return witness;
    }

    /// <summary>Completes when it serves.</summary>
    public Task WhenReadyAsync(CancellationToken cancellationToken) => _ready.Task.WaitAsync(cancellationToken);

    /// <summary>Completes when the process is over, however that came about.</summary>
    public Task Ended => _ended.Task;

    /// <summary>Sends SIGHUP, on which it reads cluster.yaml again.</summary>
    internal void Reload() => _ = Signal(Id, 1);

    /// <summary>SIGKILL: no farewell, no flush.</summary>
    public async Task KillAsync()
    {
        _process.Kill();
        await _process.WaitForExitAsync();
    }

    /// <summary>Asks it to end, and waits until it has.</summary>
    public async Task StopAsync(TimeSpan limit)
    {
        if (_process.HasExited)
        {
            return;
        }

        _process.StandardInput.Close();
        using CancellationTokenSource timeout = TimeProvider.System.StartTimeout(limit); // Another process has no other clock.
        await _process.WaitForExitAsync(timeout.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!_process.HasExited)
        {
            await KillAsync();
        }
    }

    public void Dispose() => _process.Dispose();

    /// <summary>What it said last.</summary>
    public string LastLine { get; private set; } = "it printed nothing.";

    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial int Signal(int process, int signal);

    private void OnLine(string? line)
    {
        LastLine = line ?? LastLine;
        if (line?.Contains(" ready ", StringComparison.Ordinal) == true)
        {
            _ready.TrySetResult();
        }
    }
}
