namespace Bft.Amqp.Tests.Differential;

/// <summary>Restarts a broker when all scripts that still run have come to their restart, since one takes seconds.</summary>
internal sealed class SharedRestarts(IBroker broker, int scripts)
{
    private readonly Lock _lock = new();
    private TaskCompletionSource<Task> _next = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _running = scripts;
    private int _arrived;

    /// <summary>Waits until the restart begins, and returns the task of that restart.</summary>
    public Task<Task> ArriveAsync()
    {
        lock (_lock)
        {
            Task<Task> begun = _next.Task;
            _arrived++;
            RestartIfAllWait();
            return begun;
        }
    }

    public void Leave()
    {
        lock (_lock)
        {
            _running--;
            RestartIfAllWait();
        }
    }

    private void RestartIfAllWait()
    {
        if (_arrived > 0 && _arrived == _running)
        {
            _next.SetResult(Task.Run(broker.RestartAsync));
            (_next, _arrived) = (new(TaskCreationOptions.RunContinuationsAsynchronously), 0);
        }
    }
}
