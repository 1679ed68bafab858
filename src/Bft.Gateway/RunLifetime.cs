namespace Bft.Gateway;

/// <summary>A task that lasts as long as the run does.</summary>
internal interface IRunLoop
{
    /// <summary>Returns soon after <see cref="RunLifetime.Stopping"/> is cancelled. A failure ends the run.</summary>
    Task RunAsync();
}

/// <summary>The two steps in which a run stops, and the failure that ends it. Thread-safe.</summary>
internal sealed class RunLifetime : IDisposable
{
    /// <summary>How long one step of the stop waits without progress.</summary>
    public static readonly TimeSpan StopWait = TimeSpan.FromSeconds(3);

    private readonly TaskCompletionSource _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _stopping;
    private readonly CancellationTokenSource _stopped = new();
    private readonly TimeProvider _time;

    /// <param name="time">The clock.</param>
    /// <param name="cancellationToken">Begins the stop.</param>
    public RunLifetime(TimeProvider time, CancellationToken cancellationToken)
    {
        _time = time;
        _stopping = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Stopping = _stopping.Token;
        Stopped = _stopped.Token;
    }

    /// <summary>Is cancelled when clients must leave.</summary>
    public CancellationToken Stopping { get; }

    /// <summary>Is cancelled when their last messages have had their time.</summary>
    public CancellationToken Stopped { get; }

    /// <summary>Fails when a task of <see cref="Run(Func{Task})"/> does, which ends the run.</summary>
    public Task Failed => _failed.Task;

    public Task BeginStopAsync() => _stopping.CancelAsync();

    public Task EndStopAsync() => _stopped.CancelAsync();

    /// <summary>Starts work whose failure must end the run. The returned task does not fail.</summary>
    public Task Run(Func<Task> work) => Task.Run(
        async () =>
        {
            try
            {
                await work();
            }
            catch (Exception error)
            {
                _failed.TrySetException(error);
            }
        },
        CancellationToken.None);

    /// <summary>Starts work that a token ends with an exception, which is no failure.</summary>
    public Task Run(Func<CancellationToken, Task> work, CancellationToken cancellationToken) => Run(async () =>
    {
        try
        {
            await work(cancellationToken);
        }
        catch (Exception error) when (error.IsEndBy(cancellationToken))
        {
            // The work has been ended.
        }
    });

    /// <summary>Waits for work for as long as what is left of it gets less. A fleet's wills in many topics take long.</summary>
    public async Task WaitWhileFallingAsync(Task work, Func<int> left)
    {
        for (int before = int.MaxValue, now; !work.IsCompleted && (now = left()) < before; before = now)
        {
            await work.WaitAsync(StopWait, _time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    public void Dispose()
    {
        _stopping.Dispose();
        _stopped.Dispose();
    }
}
