using Bft.Wire.Frames;

namespace Bft.Compatibility.Tests;

/// <summary>A cluster folder and the processes that run in it. Disposing kills them and deletes the folder.</summary>
/// <param name="timeout">Ends every wait of the test. It only guards against a hang, so it is generous.</param>
internal sealed class ProcessCluster(TimeSpan timeout) : IAsyncDisposable
{
    private readonly CancellationTokenSource _timeout = new(timeout);
    private readonly List<ChildProcess> _started = [];

    public ClusterFolder Folder { get; } = new();

    public CancellationToken Timeout => _timeout.Token;

    public ChildProcess Start(string program, string[] arguments, Action<string>? onLine = null)
    {
        _started.Add(new ChildProcess(program, Folder.Root, arguments, onLine));
        return _started[^1];
    }

    /// <summary>The witness stops cleanly when its standard input closes, so it cannot outlive the test run.</summary>
    public ChildProcess StartWitness(string program, int index) =>
        Start(program, ["node", "--index", $"{index}", "--stop-with-input"]);

    /// <summary>Starts all witnesses with today's program and waits until they acknowledge batches.</summary>
    public async Task<StatusFrame[]> StartWitnessesAsync() =>
        await WhenServingAsync([.. ClusterFolder.Witnesses.Select(index => StartWitness(Programs.Bft, index))]);

    public async Task<StatusFrame[]> WhenServingAsync(IEnumerable<ChildProcess> running)
    {
        Task<StatusFrame[]> serving = Folder.WhenServingAsync(Timeout);
        await UntilAsync("all witnesses serve", () => serving.IsCompletedSuccessfully || serving.IsFaulted, running);
        return await serving;
    }

    /// <summary>Waits for a condition. Fails, with the processes' output, when one of them ends or time runs out.</summary>
    public async Task UntilAsync(string what, Func<bool> condition, IEnumerable<ChildProcess> running)
    {
        while (!condition())
        {
            if (running.FirstOrDefault(process => process.HasExited) is { } ended)
            {
                Assert.Fail($"A process ended while the test waited until {what}: {ended}");
            }

            if (Timeout.IsCancellationRequested)
            {
                Assert.Fail($"Timed out waiting until {what}.\n{string.Join("\n\n", _started)}");
            }

            await Task.Delay(50, CancellationToken.None);
        }
    }

    public Task<string[]> RunAsync(string program, string[] arguments, int exitCode = 0) =>
        ChildProcess.RunAsync(program, Folder.Root, arguments, Timeout, exitCode);

    public async ValueTask DisposeAsync()
    {
        await _timeout.CancelAsync();
        foreach (ChildProcess process in _started)
        {
            await process.DisposeAsync();
        }

        _timeout.Dispose();
        Folder.Dispose();
    }
}
