using System.Collections.Concurrent;
using System.Text;

namespace Bft.ServiceDefaults;

/// <summary>
/// Passes lines to the log's destination on a thread of its own, so that a destination that blocks or fails never stops
/// the process. Lines that do not fit into the queue, or that cannot be written, are dropped and counted.
/// </summary>
/// <remarks>Thread-safe. Only <see cref="WriteLine(string)"/> is supported.</remarks>
internal sealed class LogQueue : TextWriter
{
    public const int LinesMax = 1024;

    /// <summary>How long a stop waits for the last lines to be written.</summary>
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(2);

    /// <summary>How often a quiet process tries to report the lines that it has dropped.</summary>
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly BlockingCollection<string> _lines = new(LinesMax); // bound: LinesMax
    private readonly TaskCompletionSource _drained = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TextWriter _destination;
    private readonly Action<TextWriter, long> _reportDropped;
    private long _dropped;
    private long _reported;
    private bool _mayBeTorn;

    /// <param name="destination">May block for ever, or throw.</param>
    /// <param name="reportDropped">Writes a line that says how many lines were dropped since the last such line.</param>
    public LogQueue(TextWriter destination, Action<TextWriter, long> reportDropped)
    {
        _destination = destination;
        _reportDropped = reportDropped;

        // A background thread does not keep the process alive when it is stuck in a write.
        new Thread(Run) { Name = "log", IsBackground = true }.Start();
    }

    /// <summary>The number of lines dropped since the start.</summary>
    public long Dropped => Volatile.Read(ref _dropped);

    public override Encoding Encoding => _destination.Encoding;

    public override void Write(char value) => throw new NotSupportedException("The log takes whole lines.");

    public override void WriteLine(string? value)
    {
        try
        {
            if (!_lines.TryAdd(value ?? ""))
            {
                Interlocked.Increment(ref _dropped);
            }
        }
        catch (InvalidOperationException)
        {
            // The server has stopped, and one of its tasks ended late.
        }
    }

    /// <summary>Gives the destination a short time to take the remaining lines.</summary>
    public override async ValueTask DisposeAsync()
    {
        _lines.CompleteAdding();
        await _drained.Task.WaitAsync(DrainTimeout, TimeProvider.System).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await base.DisposeAsync();
    }

    private void Run()
    {
        while (!_lines.IsCompleted)
        {
            // A line is dropped only while the queue is full or by this thread, so an endless wait misses none.
            _lines.TryTake(out string? line, Dropped > _reported ? RetryInterval : Timeout.InfiniteTimeSpan);
            long unreported = Dropped - _reported;
            if (unreported > 0 && TryWrite(() => _reportDropped(_destination, unreported)))
            {
                _reported += unreported;
            }

            if (line is not null && !TryWrite(() => _destination.WriteLine(line)))
            {
                Interlocked.Increment(ref _dropped);
            }
        }

        _drained.SetResult();
    }

    private bool TryWrite(Action write)
    {
        try
        {
            // A full disk may have taken half of the previous line.
            if (_mayBeTorn)
            {
                _destination.WriteLine();
            }

            write();
            _destination.Flush();
            _mayBeTorn = false;
        }
#pragma warning disable CA1031 // No failure of the log may stop the process.
        catch (Exception)
        {
            _mayBeTorn = true;
        }
#pragma warning restore CA1031

        return !_mayBeTorn;
    }
}
