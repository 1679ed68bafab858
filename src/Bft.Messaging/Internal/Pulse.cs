namespace Bft.Messaging;

/// <summary>Wakes the tasks that wait for a change of some state. Both members are used under that state's lock.</summary>
internal sealed class Pulse
{
    private TaskCompletionSource? _next;

    public Task Next => (_next ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    public void Fire()
    {
        _next?.SetResult();
        _next = null;
    }
}
