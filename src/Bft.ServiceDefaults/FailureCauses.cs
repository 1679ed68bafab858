namespace Bft.ServiceDefaults;

/// <summary>Decides which repeats of one failure are logged, so that the last line names the present cause. Thread-safe.</summary>
/// <remarks>A remote party can choose the wording, so the number of lines is limited too.</remarks>
internal sealed class FailureCauses
{
    /// <summary>After this many lines in <see cref="RepeatMs"/>, a new cause waits for <see cref="PauseMs"/>.</summary>
    public const int LinesMax = 5;

    /// <summary>A cause that stays the same is logged again after this time.</summary>
    public const long RepeatMs = 600_000;

    public const long PauseMs = 60_000;

    private readonly Lock _lock = new();
    private readonly Queue<long> _times = new(); // bound: LinesMax + RepeatMs / PauseMs
    private (string? Reason, long AtMs) _last;

    /// <summary>Returns true if the caller should log this failure.</summary>
    public bool IsNews(string reason, long nowMs)
    {
        lock (_lock)
        {
            while (_times.TryPeek(out long oldest) && nowMs - oldest >= RepeatMs)
            {
                _times.Dequeue();
            }

            if (_times.Count > 0 && (reason == _last.Reason || (_times.Count >= LinesMax && nowMs - _last.AtMs < PauseMs)))
            {
                return false;
            }

            _times.Enqueue(nowMs);
            _last = (reason, nowMs);
            return true;
        }
    }

    /// <summary>The failure is over. The next one is a new outage, and is logged at once.</summary>
    public void Clear()
    {
        lock (_lock)
        {
            _times.Clear();
        }
    }
}
