namespace Bft.Client;

/// <summary>Lets any number of feeds share one question to the witnesses, and its answer. Thread-safe.</summary>
internal sealed class SharedAnswer<T>(TimeProvider time, Func<Task<T>> ask)
{
    private readonly Lock _lock = new();
    private Task<T>? _answer;
    private long _askedAtMs;

    /// <summary>Completes when the last question has ended.</summary>
    public Task Ended => _answer ?? Task.CompletedTask;

    /// <summary>Returns the answer that is on its way, or else one that was asked for at most so long ago.</summary>
    public Task<T> GetAsync(int ageMaxMs)
    {
        lock (_lock)
        {
            if (_answer is null || (_answer.IsCompleted && time.MonotonicMs - _askedAtMs >= ageMaxMs))
            {
                _askedAtMs = time.MonotonicMs;
                _answer = Task.Run(ask);
            }

            return _answer;
        }
    }
}
