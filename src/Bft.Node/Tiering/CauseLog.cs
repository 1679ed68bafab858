namespace Bft.Node;

/// <summary>Logs a lasting failure when it begins, when its cause changes, and as a reminder. Thread-safe.</summary>
/// <param name="write">Writes one line with the cause.</param>
/// <param name="time">The clock.</param>
internal sealed class CauseLog(Action<string> write, TimeProvider time)
{
    /// <summary>A store may word each answer differently, so further lines keep the distance <see cref="ChangeInterval"/>.</summary>
    private const int PromptLinesMax = 5;

    private static readonly TimeSpan ChangeInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan ReminderInterval = TimeSpan.FromMinutes(10);

    private readonly Lock _lock = new();
    private string? _cause;
    private long _writtenAt;
    private int _lines;

    public void Report(string cause)
    {
        lock (_lock)
        {
            TimeSpan quiet = time.GetElapsedTime(_writtenAt);
            _lines = quiet >= ReminderInterval ? 0 : _lines;
            if (_lines == 0 || (cause != _cause && (_lines < PromptLinesMax || quiet >= ChangeInterval)))
            {
                (_cause, _writtenAt) = (cause, time.GetTimestamp());
                _lines++;
                write(cause);
            }
        }
    }

    /// <summary>Makes the next failure count as a new one.</summary>
    public void Reset()
    {
        lock (_lock)
        {
            _lines = 0;
        }
    }
}
