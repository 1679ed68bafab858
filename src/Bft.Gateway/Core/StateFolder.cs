using System.Text;
using System.Text.Json;
using Bft.Crypto;
using Bft.Storage;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Keeps the gateway's state as one JSON file for each session, group, cursor and topic. Thread-safe.</summary>
/// <remarks>One task writes all files, and replaces each whole.</remarks>
internal sealed class StateFolder(string folder, ILogger log)
{
    public static readonly JsonSerializerOptions Json = new(JsonSerializerOptions.Web)
    {
        RespectNullableAnnotations = true,
        RespectRequiredConstructorParameters = true,
    };

    private const string Extension = ".1.json"; // with the version of the format
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, Func<object?>> _changed = new(StringComparer.Ordinal); // bound: the things that have a file
    private readonly OrderedDictionary<string, TaskCompletionSource> _urgent = new(StringComparer.Ordinal); // bound: _changed
    private readonly Signal _signal = new();

    /// <summary>Passes each saved thing of a kind to a function, which may throw <see cref="FormatException"/>.</summary>
    public void Load<T>(string kind, Action<T> restore)
    {
        foreach (string path in Directory.EnumerateFiles(folder, $"{kind}-*{Extension}"))
        {
            try
            {
                restore(JsonSerializer.Deserialize<T>(File.ReadAllBytes(path), Json) ?? throw new FormatException("The file holds null."));
            }
            catch (Exception error) when (error is JsonException or FormatException or ArgumentException)
            {
                log.Damaged(path);
                File.Move(path, path + ".damaged", overwrite: true);
            }
        }
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await using Timer timer = new(_ => _signal.Set(), null, Interval, Interval);
        for (long dueAt = 0; !cancellationToken.IsCancellationRequested;)
        {
            await _signal.WaitAsync(cancellationToken).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            WriteUrgent();
            if (Environment.TickCount64 >= dueAt)
            {
                WriteChanged();
                dueAt = Environment.TickCount64 + ((long)Interval.TotalMilliseconds / 2);
            }
        }

        WriteChanged();
    }

    private string[] Copy(IEnumerable<string> names)
    {
        lock (_lock)
        {
            return [.. names];
        }
    }

    private void WriteUrgent() => Array.ForEach(Copy(_urgent.Keys), Write);

    private void WriteChanged()
    {
        foreach (string name in Copy(_changed.Keys))
        {
            WriteUrgent(); // A client is waiting for these.
            Write(name);
        }
    }

    private void Write(string name)
    {
        Func<object?>? snapshot;
        TaskCompletionSource? done;
        lock (_lock)
        {
            _urgent.Remove(name, out done);
            if (!_changed.Remove(name, out snapshot))
            {
                return;
            }
        }

        try
        {
            if (snapshot() is { } content)
            {
                DurableFile.Replace(folder, name, [JsonSerializer.SerializeToUtf8Bytes(content, Json)]);
            }
            else if (File.Exists(Path.Combine(folder, name)))
            {
                File.Delete(Path.Combine(folder, name));
                FileDisk.At(folder).FlushDirectory();
            }

            done?.SetResult();
        }
        catch (Exception error) when (error is IOException or DiskException or UnauthorizedAccessException)
        {
            log.SaveFailed(error.Message);
            lock (_lock)
            {
                _changed.TryAdd(name, snapshot); // A newer state that is waiting takes precedence.
            }

            done?.SetException(new IOException("The gateway cannot write to its disk.", error));
        }
    }

    /// <summary>The file of one thing. Its snapshot runs on the writing task, with no lock held. Null deletes the file.</summary>
    internal sealed class Item(StateFolder state, string kind, string key, Func<object?> snapshot)
    {
        private readonly string _name = $"{kind}-{Sha256.Hash(Encoding.UTF8.GetBytes(key)).ToString()[..32]}{Extension}";

        /// <summary>Saves the thing within about a second.</summary>
        public void SaveSoon()
        {
            lock (state._lock)
            {
                state._changed[_name] = snapshot;
            }
        }

        /// <summary>Saves the thing at once, in the order of the calls. The task completes when the file is on disk.</summary>
        public Task SaveAsync()
        {
            lock (state._lock)
            {
                state._changed[_name] = snapshot;
                state._urgent.TryAdd(_name, new(TaskCreationOptions.RunContinuationsAsynchronously));
                state._signal.Set();
                return state._urgent[_name].Task;
            }
        }
    }
}
