using System.Collections.Concurrent;

namespace Bft.Node.Tests.Support;

/// <summary>One run of a witness in this process, and what it logged.</summary>
public sealed class RunningWitness
{
    private readonly Testing.TestWitness _witness;
    private readonly ConcurrentQueue<string> _lines = new();

    internal RunningWitness(Testing.TestWitness witness, NodeOptions options)
    {
        _witness = witness;
        Ready = witness.StartAsync(_lines.Enqueue, options);
        Ended = witness.Ended;
    }

    /// <summary>Ends when the witness has stopped; fails as it failed.</summary>
    public Task Ended { get; }

    /// <summary>The witness serves; or why not.</summary>
    public Task Ready { get; }

    public string Log => string.Concat(_lines.Select(line => $"{line}\n"));

    public async Task WhenLogged(string part)
    {
        using CancellationTokenSource deadline = new(LocalCluster.Patience);
        while (!Log.Contains(part, StringComparison.Ordinal))
        {
            Assert.False(deadline.IsCancellationRequested, $"'{part}' is not in:\n{Log}");
            await Task.Delay(5);
        }
    }

    public async Task StopAsync() =>
        await _witness.StopAsync().WaitAsync(LocalCluster.Patience).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
