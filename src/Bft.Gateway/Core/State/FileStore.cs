using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Keeps the state of MQTT and HTTP clients in a file, for a gateway without a standby.</summary>
internal sealed class FileStore : StateStore, IDisposable
{
    /// <summary>Changes pile up while the disk fails, so the gateway stops at this many.</summary>
    private const int UnsavedMax = 2_000_000;
    private const int DelayMs = 1000;

    private readonly StateLog _file;
    private readonly StateLock _stateLock;
    private readonly ILogger _log;
    private Dictionary<string, object?> _unsaved = new(StringComparer.Ordinal); // bound: one commit's changes, or UnsavedMax
    private volatile string? _failure;

    /// <summary>Reads the file, if there is one.</summary>
    public FileStore(string folder, StateLock stateLock, ILogger log)
        : base(stateLock, log)
    {
        _file = new StateLog(folder);
        _stateLock = stateLock;
        _log = log;
        OnLoaded(_file.ReadAndRepair(log));
    }

    public override string? Failure => _failure;

    /// <summary>Saves until the token is cancelled, and then once more. The caller must not hold the lock.</summary>
    /// <exception cref="GatewayException">The last changes could not be saved.</exception>
    public async Task RunAsync(TimeProvider time, CancellationToken cancellationToken)
    {
        await using ITimer timer = time.SetEvery(Timeout.InfiniteTimeSpan, Wanted);
        for (bool isLast = false; !isLast;)
        {
            await Wanted.WaitAsync(cancellationToken).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            isLast = cancellationToken.IsCancellationRequested;
            long? waitMs = _stateLock.Locked(() => TimeUntilCommit(time.MonotonicMs, DelayMs));
            if (waitMs != 0 && !isLast)
            {
                timer.Change(TimeSpan.FromMilliseconds(waitMs ?? Timeout.Infinite), Timeout.InfiniteTimeSpan);
                continue;
            }

            // A flush blocks its thread, which the pool's other work must not have to wait for.
            await Task.Factory.StartNew(Commit, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            if (_failure is { } failure && (isLast || _unsaved.Count > UnsavedMax))
            {
                throw new GatewayException($"the gateway cannot save its state: {failure}");
            }
        }
    }

    public void Dispose() => _file.Dispose();

    protected override void PutJson(string name, object? value) => _unsaved[name] = value;

    private void Commit()
    {
        Dictionary<string, object?> changes;
        long commit;
        using (_stateLock.Enter())
        {
            commit = BeginCommit();
            changes = _unsaved;
            _unsaved = new(StringComparer.Ordinal);
        }

        try
        {
            if (changes.Count > 0)
            {
                _file.Commit(changes.Select(
                    change => KeyValuePair.Create(change.Key, (change.Value as Lazy<JsonObject>)?.Value ?? change.Value)));
                changes.Clear();
            }

            using (_stateLock.Enter())
            {
                OnCommitted(commit);
            }

            if (_file.IsBloated)
            {
                _file.Compact();
            }

            _failure = null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            OnFailed(error, commit, changes);
        }
    }

    private void OnFailed(Exception error, long commit, Dictionary<string, object?> changes)
    {
        if (Interlocked.Exchange(ref _failure, error.Message) != error.Message)
        {
            _log.SaveFailed(error.Message);
        }

        using (_stateLock.Enter())
        {
            OnChanged();
            foreach ((string key, object? value) in changes)
            {
                _unsaved.TryAdd(key, value); // A newer value takes precedence.
            }

            FailUpTo(commit, new IOException("The gateway cannot write to its disk.", error));
        }
    }
}
