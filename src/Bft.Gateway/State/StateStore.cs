using System.Text.Json;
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

/// <summary>Counts the commits of what the protocols save, and tells those who wait. Callers must hold the state's lock.</summary>
/// <remarks>
/// Changes are saved in commits, which are numbered from 1. Each holds all changes up to one moment, and a crash leaves all
/// of it or none. So the positions in the topics always fit the sessions and queues, and reading on from there loses nothing.
/// </remarks>
/// <param name="stateLock">Is asserted at each change. It is null where only one thread exists.</param>
/// <param name="log">Is told of values that cannot be loaded.</param>
internal abstract class StateStore(StateLock? stateLock, ILogger log)
{
    public const string NoRoom = "The gateway's own topic has no room for more state.";

    private readonly Queue<(long Commit, TaskCompletionSource Done)> _waiting = new(); // bound: one for each commit under way
    private HashSet<ISaved> _changed = []; // bound: the things that are saved
    private ILookup<string, KeyValuePair<string, ReadOnlyMemory<byte>>>? _loaded;
    private IOException? _end;
    private long _taken;
    private bool _hasChanges; // since the last commit was taken
    private long? _noticedAtMs;

    /// <summary>The last commit that somebody has asked for.</summary>
    public long Requested { get; private set; }

    /// <summary>The last commit that every later start is sure to find.</summary>
    public long Committed { get; private set; }

    public bool IsWanted => Requested > _taken;

    /// <summary>Whether no commit is needed.</summary>
    public bool IsIdle => !_hasChanges && !IsWanted;

    /// <summary>Is set when there is work for the loop that commits.</summary>
    public Signal Wanted { get; } = new();

    /// <summary>Whether further sessions, filters, wills and cursors fit.</summary>
    public abstract bool HasRoom { get; }

    /// <summary>
    /// Passes each saved value of a kind with its key to a function. One that is refused with an exception is deleted.
    /// </summary>
    public void Load<T>(ValueKind<T> kind, Action<string, T> restore)
    {
        foreach ((string name, ReadOnlyMemory<byte> json) in _loaded![kind.Name])
        {
            string key = name[(kind.Name.Length + 1)..];
            try
            {
                restore(key, JsonSerializer.Deserialize(json.Span, kind.Format) ?? throw new FormatException("It is null."));
            }
            catch (Exception error) when (error is JsonException or FormatException or ArgumentException)
            {
                log.DamagedValue(name, error.Message);
                Delete(kind, key);
            }
        }
    }

    /// <summary>Saves a value as JSON within about a second.</summary>
    public void Put<T>(ValueKind<T> kind, string key, T value) =>
        PutJson($"{kind.Name}/{key}", JsonSerializer.SerializeToUtf8Bytes(value, kind.Format));

    public void Delete<T>(ValueKind<T> kind, string key) => PutJson($"{kind.Name}/{key}", null);

    public void SaveLater(ISaved changed)
    {
        OnChanged();
        _changed.Add(changed);
    }

    public void CancelSave(ISaved removed) => _changed.Remove(removed);

    /// <summary>Returns how many milliseconds the next commit may still wait, or null if none is needed.</summary>
    /// <param name="nowMs">The monotonic clock.</param>
    /// <param name="delayMs">How long changes gather. That counts from the first call that notices them.</param>
    public long? TimeUntilCommit(long nowMs, int delayMs)
    {
        if (IsIdle)
        {
            return null;
        }

        _noticedAtMs ??= nowMs;
        return IsWanted ? 0 : Math.Max(0, _noticedAtMs.Value + delayMs - nowMs);
    }

    /// <summary>Asks for a commit of all changes so far, without the usual delay.</summary>
    public void Request()
    {
        stateLock?.AssertTaken();
        Requested = _taken + 1;
        Wanted.Set();
    }

    /// <summary>Completes when all changes so far are committed. It fails with an <see cref="IOException"/> otherwise.</summary>
    public Task SaveAsync()
    {
        if (_end is not null)
        {
            return Task.FromException(_end);
        }

        Request();
        if (_waiting.Count == 0 || _waiting.Last().Commit < Requested)
        {
            _waiting.Enqueue((Requested, new(TaskCreationOptions.RunContinuationsAsynchronously)));
        }

        return _waiting.Last().Done.Task;
    }

    public void OnCommitted(long commit)
    {
        Committed = commit;
        while (_waiting.TryPeek(out var next) && next.Commit <= commit)
        {
            _waiting.Dequeue().Done.SetResult();
        }
    }

    /// <summary>Fails all who wait for a commit, now and later.</summary>
    public void Close(string reason)
    {
        _end ??= new IOException(reason);
        while (_waiting.TryDequeue(out var next))
        {
            next.Done.SetException(_end);
        }
    }

    protected abstract void PutJson(string name, byte[]? json);

    protected void OnChanged()
    {
        stateLock?.AssertTaken();
        if (!_hasChanges)
        {
            _hasChanges = true;
            Wanted.Set();
        }
    }

    /// <summary>Takes the JSON of each value that a start has found.</summary>
    protected void OnLoaded(IEnumerable<KeyValuePair<string, ReadOnlyMemory<byte>>> values) =>
        _loaded = values.ToLookup(pair => pair.Key.Split('/', 2)[0], StringComparer.Ordinal);

    /// <summary>Lets all that has changed put its values, and returns the number of the commit that must hold them.</summary>
    protected long BeginCommit()
    {
        _loaded = null;

        // Saving one thing may change another, which belongs to the same moment.
        while (_changed.Count > 0)
        {
            foreach (ISaved changed in Interlocked.Exchange(ref _changed, []))
            {
                changed.Save();
            }
        }

        _hasChanges = false;
        _noticedAtMs = null;
        return ++_taken;
    }
}
