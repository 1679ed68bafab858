using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Something that changes more often than it needs to be saved.</summary>
internal interface ISaved
{
    /// <summary>
    /// Puts its present values into the store. It is called under the lock, and the values must not change afterwards.
    /// </summary>
    void Save();
}

/// <summary>Owns the lock of the gateway's state, and saves what has changed under it in atomic commits.</summary>
/// <remarks>
/// The disk always holds the state of one moment, at most about a second ago. So after a crash, the positions in the topics
/// fit the sessions and the retained messages, and reading on from there loses nothing. Callers must hold the lock.
/// </remarks>
internal sealed class StateStore(string folder, ILogger log) : IDisposable
{
    /// <summary>Changes pile up while the disk fails, so the gateway stops at this many.</summary>
    private const int UnsavedMax = 2_000_000;
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly StateLog _file = new(folder);
    private readonly Signal _signal = new();
    private HashSet<ISaved> _changed = []; // bound: the things that are saved
    private Dictionary<string, object?> _unsaved = new(StringComparer.Ordinal); // bound: one commit's changes, or UnsavedMax
    private ILookup<string, KeyValuePair<string, ReadOnlyMemory<byte>>>? _loaded;
    private TaskCompletionSource? _commit;
    private volatile string? _failure;

    /// <summary>The files of the first version, until their content is in the log.</summary>
    public Version1Files Old { get; } = new(folder, log);

    /// <summary>Why the last commit failed, or null if it succeeded. Any thread may read it.</summary>
    public string? Failure => _failure;

    public Lock.Scope Enter() => _lock.EnterScope();

    public T Locked<T>(Func<T> work)
    {
        using (Enter())
        {
            return work();
        }
    }

    /// <summary>Waits until a condition holds. It is checked under the lock, at first and whenever the signal is set.</summary>
    public Task WaitUntilAsync(Signal changed, Func<bool> isMet, CancellationToken cancellationToken) =>
        changed.WaitUntilAsync(_lock, isMet, cancellationToken);

    /// <summary>Reads the disk. Call it before <see cref="Load"/>.</summary>
    public void Open()
    {
        Dictionary<string, ReadOnlyMemory<byte>> values = _file.Read();
        if (_file.DamagedLines > 0)
        {
            File.Copy(_file.Path, _file.Path + ".damaged", overwrite: true);
            log.DamagedLines(_file.DamagedLines, _file.Path);
            _file.Compact();
        }
        else if (_file.UncommittedBytes > 0)
        {
            log.StateCutShort(_file.Path, _file.UncommittedBytes);
        }

        Old.AreOutdated = values.Count > 0;
        _loaded = values.ToLookup(pair => pair.Key.Split('/', 2)[0], StringComparer.Ordinal);
    }

    /// <summary>
    /// Passes each saved value of a kind with its key to a function. One that is refused with an exception is deleted.
    /// </summary>
    public void Load<T>(string kind, Action<string, T> restore)
    {
        // A type that cannot be saved fails here at every start, and not only once it has a value.
        JsonTypeInfo<T> format = StateJson.Of<T>();
        foreach ((string name, ReadOnlyMemory<byte> json) in _loaded![kind])
        {
            try
            {
                T value = JsonSerializer.Deserialize(json.Span, format) ?? throw new FormatException("It is null.");
                restore(name[(kind.Length + 1)..], value);
            }
            catch (Exception error) when (error is JsonException or FormatException or ArgumentException)
            {
                log.DamagedValue(name, error.Message);
                _unsaved[name] = null;
            }
        }
    }

    /// <summary>Saves a value within about a second. Null deletes the key.</summary>
    public void Put(string kind, string key, object? value) => _unsaved[$"{kind}/{key}"] = value;

    public void SaveLater(ISaved changed) => _changed.Add(changed);

    public void CancelSave(ISaved removed) => _changed.Remove(removed);

    /// <summary>Completes when all changes so far are on disk. Callers that wait at the same time share one commit.</summary>
    public Task SaveAsync()
    {
        _signal.Set();
        return (_commit ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
    }

    /// <summary>Saves until the token is cancelled, and then once more. The caller must not hold the lock.</summary>
    /// <exception cref="GatewayException">The last changes could not be saved.</exception>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        _loaded = null;
        await using Timer timer = new(_ => _signal.Set(), null, TimeSpan.Zero, Interval);
        for (bool isLast = false; !isLast;)
        {
            await _signal.WaitAsync(cancellationToken).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            isLast = cancellationToken.IsCancellationRequested;

            // A flush blocks its thread, which the pool's other work must not have to wait for.
            await Task.Factory.StartNew(Commit, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            if (_failure is { } failure && (isLast || _unsaved.Count > UnsavedMax))
            {
                throw new GatewayException($"the gateway cannot save its state: {failure}");
            }
        }
    }

    public void Dispose() => _file.Dispose();

    private void Commit()
    {
        Dictionary<string, object?> changes;
        TaskCompletionSource? done;
        using (Enter())
        {
            foreach (ISaved changed in Interlocked.Exchange(ref _changed, []))
            {
                changed.Save();
            }

            (changes, done, _unsaved, _commit) = (_unsaved, _commit, new(StringComparer.Ordinal), null);
        }

        try
        {
            if (changes.Count > 0)
            {
                _file.Commit(changes.Select(change => KeyValuePair.Create(change.Key, (change.Value as Lazy<JsonObject>)?.Value ?? change.Value)));
                changes.Clear();
                Old.Delete();
            }

            done?.SetResult();
            if (_file.IsBloated)
            {
                _file.Compact();
            }

            _failure = null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            OnFailed(error, changes);
            done?.TrySetException(new IOException("The gateway cannot write to its disk.", error));
        }
    }

    private void OnFailed(Exception error, Dictionary<string, object?> changes)
    {
        if (Interlocked.Exchange(ref _failure, error.Message) != error.Message)
        {
            log.SaveFailed(error.Message);
        }

        using (Enter())
        {
            foreach ((string key, object? value) in changes)
            {
                _unsaved.TryAdd(key, value); // A newer value takes precedence.
            }
        }
    }
}
