using System.Collections.Concurrent;
using System.Diagnostics;
using System.IO.Pipes;

namespace Bft.Testing;

/// <summary>Runs a command of bft in a process that has finished an earlier one, if there is such a process.</summary>
/// <remarks>
/// A new process spends a second or more on compiling code, which is most of what a short command or a test's witness
/// costs. The process is still the real program and runs one command at a time, so signals, pipes and kills work as usual.
/// </remarks>
public sealed class PooledProcess : IProgramRun
{
    private static readonly ConcurrentDictionary<string, ConcurrentStack<Process>> Pools = new();

    private readonly AnonymousPipeServerStream[] _pipes = [new(PipeDirection.Out), new(PipeDirection.In), new(PipeDirection.In)];
    private readonly ConcurrentStack<Process> _idle;
    private readonly Process _process;
    private bool _isKilled;
    private bool _isDisposed;

    private PooledProcess(ProcessStartInfo start)
    {
        // Witnesses, gateways and clients run different code. The runtime and the program read some variables only once.
        string role = start.ArgumentList is [("node" or "gateway") and var server, ..] ? server : "client";
        string key = string.Join('\0', [start.FileName, role, .. start.Environment.Select(pair => $"{pair}").Order()]);
        _idle = Pools.GetOrAdd(key, _ => new ConcurrentStack<Process>());
        _process = _idle.TryPop(out Process? idle) && !idle.HasExited ? idle : StartLoop(start);
        Input = new StreamWriter(_pipes[0]) { AutoFlush = true };
        Ended = RunAsync(start);
    }

    /// <summary>How long a server may take to stop before it is cheaper to kill it and start a new process.</summary>
    public static TimeSpan StopTime { get; } = TimeSpan.FromSeconds(2);

    public int Id => _process.Id;

    public StreamWriter Input { get; }

    public Stream Output => _pipes[1];

    public Stream Error => _pipes[2];

    public Task<int> Ended { get; }

    /// <summary>Starts today's bft. The long tier and BFT_TEST_PROGRAM get a new process for each command.</summary>
    public static IProgramRun Start(ProcessStartInfo start) =>
        TestRun.IsLong || TestedProgram.Override is not null ? new NewProcess(start) : new PooledProcess(start);

    public void Kill(bool entireProcessTree)
    {
        if (!Ended.IsCompleted)
        {
            _isKilled = true;
            _process.Kill(entireProcessTree);
        }
    }

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isDisposed, true))
        {
            return;
        }

        Kill(entireProcessTree: true);
        _pipes[0].Dispose();
        if (!_isKilled && !_process.HasExited)
        {
            _idle.Push(_process);
        }
    }

    private static Process StartLoop(ProcessStartInfo command)
    {
        ProcessStartInfo start = new(command.FileName)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        start.Environment.Clear();
        foreach (KeyValuePair<string, string?> variable in command.Environment)
        {
            start.Environment.Add(variable);
        }

        start.Environment[CommandLoop.HookVariable] = typeof(CommandLoop).Assembly.Location;
        return Process.Start(start)!;
    }

    private async Task<int> RunAsync(ProcessStartInfo start)
    {
        string[] request =
        [
            .. _pipes.Select(pipe => $"/proc/{Environment.ProcessId}/fd/{pipe.GetClientHandleAsString()}"),
            start.WorkingDirectory,
            .. start.ArgumentList,
        ];
        BinaryWriter requests = new(_process.StandardInput.BaseStream);
        requests.Write(request.Length);
        foreach (string part in request)
        {
            requests.Write(part);
        }

        await ReadAnswerAsync().ConfigureAwait(false);
        foreach (AnonymousPipeServerStream pipe in _pipes)
        {
            pipe.DisposeLocalCopyOfClientHandle();
        }

        return await ReadAnswerAsync().ConfigureAwait(false);
    }

    /// <summary>Returns the next number from <see cref="CommandLoop"/>, or the exit code if its process ends.</summary>
    private async Task<int> ReadAnswerAsync()
    {
        try
        {
            byte[] answer = new byte[sizeof(int)];
            await _process.StandardOutput.BaseStream.ReadExactlyAsync(answer).ConfigureAwait(false);
            return BitConverter.ToInt32(answer);
        }
        catch (EndOfStreamException)
        {
            await _process.WaitForExitAsync().ConfigureAwait(false);
            return _process.ExitCode;
        }
    }
}
