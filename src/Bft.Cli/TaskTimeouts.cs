namespace Bft.Cli;

internal static class TaskTimeouts
{
    /// <summary>Waits for the task or the timeout, and leaves the task's exception to its owner.</summary>
    public static async Task<bool> EndsWithinAsync(this Task task, TimeSpan timeout, TimeProvider time)
    {
        await task.WaitAsync(timeout, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return task.IsCompleted;
    }
}
