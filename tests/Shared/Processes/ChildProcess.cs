using System.Collections.Concurrent;
using System.Diagnostics;
using System.Reflection;

namespace Bft.Testing;

/// <summary>A started program whose output is collected. Disposing kills it if it still runs.</summary>
public sealed class ChildProcess : IAsyncDisposable
{
    /// <summary>Longer than any step takes on a slow machine; a test that waits so long has failed.</summary>
    public static readonly TimeSpan StepTimeout = TimeSpan.FromSeconds(120);

    /// <summary>Today's bft, if the project file names it.</summary>
    internal static readonly string? BuiltProgram = typeof(ChildProcess).Assembly
        .GetCustomAttributes<AssemblyMetadataAttribute>()
        .Where(entry => entry.Key == "BftProgram")
        .Select(entry => Path.GetFullPath(entry.Value!))
        .SingleOrDefault();

    private readonly IProgramRun _process;
    private readonly Task _ended;
    private readonly ConcurrentQueue<string> _output = new();
    private readonly ConcurrentQueue<string> _log = new();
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
        _process = program == BuiltProgram ? PooledProcess.Start(start) : new NewProcess(start);
        _ended = Task.WhenAll(
            _process.Ended, ReadLinesAsync(_process.Output, onLine ?? Collect), ReadLinesAsync(_process.Error, _log.Enqueue));
    }

    public StreamWriter Input => _process.Input;

    public string[] Output => [.. _output];

    /// <summary>Standard output and standard error so far.</summary>
    public string Log => string.Join('\n', _log);

    /// <summary>Completes when a witness accepts connections.</summary>
    public Task Ready => SaysAsync(" ready on ");

    public int Id => _process.Id;

    public bool HasExited => _process.Ended.IsCompleted;

    public bool StopsWithInput => _command.Contains(" --stop-with-input", StringComparison.Ordinal);

    public Task Ended => _ended;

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
        await _ended.WaitAsync(cancellationToken);
        if (await _process.Ended != exitCode)
        {
            throw new InvalidOperationException($"Expected exit code {exitCode}, but got {await _process.Ended}: {this}");
        }
    }

    /// <summary>Waits until the program ends by itself, and returns its exit code.</summary>
    public async Task<int> EndedAsync()
    {
        await _ended.WaitAsync(StepTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return _ended.IsCompleted ? await _process.Ended : throw new TimeoutException($"It did not end: {this}");
    }

    public int CountOf(string words) => _log.Count(line => line.Contains(words, StringComparison.Ordinal));

    /// <summary>Waits until so many lines of the log have these words.</summary>
    public async Task SaysAsync(string words, int times = 1)
    {
        long begun = Stopwatch.GetTimestamp();
        while (CountOf(words) < times && !_ended.IsCompleted && Stopwatch.GetElapsedTime(begun) < StepTimeout)
        {
            await Task.Delay(10);
        }

        if (CountOf(words) < times)
        {
            throw new InvalidOperationException($"It has not said '{words}': {_command}\n{Log}");
        }
    }

    /// <summary>Sends SIGHUP, and waits until the log has one more line with these words.</summary>
    public async Task HangUpAsync(string words)
    {
        int before = CountOf(words);
        await SignalAsync("HUP");
        await SaysAsync(words, before + 1);
    }

    /// <summary>Sends SIGSTOP. The process holds its connections, and does nothing.</summary>
    public Task FreezeAsync() => SignalAsync("STOP");

    public Task ThawAsync() => SignalAsync("CONT");

    public async Task SignalAsync(string name)
    {
        using Process kill = Process.Start("sh", ["-c", $"kill -{name} {Id}"]);
        await kill.WaitForExitAsync();
    }

    /// <summary>Sends SIGKILL at once, without the search for children that <see cref="KillAsync"/> makes.</summary>
    public void Kill() => _process.Kill(entireProcessTree: false);

    public Task KillAsync()
    {
        _process.Kill(entireProcessTree: true);
        return _ended;
    }

    public async ValueTask DisposeAsync()
    {
        await KillAsync();
        _process.Dispose();
    }

    public override string ToString() => string.Join('\n', [_command, .. _log.TakeLast(60)]);

    private void Collect(string line)
    {
        _output.Enqueue(line);
        _log.Enqueue(line);
    }

    private static async Task ReadLinesAsync(Stream pipe, Action<string> take)
    {
        using StreamReader reader = new(pipe);
        while (await reader.ReadLineAsync().ConfigureAwait(false) is { } line)
        {
            take(line);
        }
    }
}
