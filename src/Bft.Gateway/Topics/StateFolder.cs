using System.Text;
using System.Text.Json;
using Bft.Crypto;
using Bft.Messaging;
using Bft.Storage;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Keeps the gateway's state as one JSON file for each session, group, cursor and topic. Each is replaced whole.</summary>
internal sealed class StateFolder(string folder, Lock gate, ILogger log)
{
    private const string Extension = ".1.json"; // with the version of the format
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly JsonSerializerOptions Json = new(JsonSerializerOptions.Web)
    {
        RespectNullableAnnotations = true,
        RespectRequiredConstructorParameters = true,
    };

    private readonly Dictionary<(string Kind, string Key), Func<object?>> _changed = []; // bound: the things that have a file
    private readonly Dictionary<(string Kind, string Key), (Func<object?> Snapshot, TaskCompletionSource Done)> _urgent = [];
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

    /// <summary>Saves a thing within about a second. Call it under the lock, which the snapshot also runs under. Null deletes the file.</summary>
    public void SaveSoon(string kind, string key, Func<object?> snapshot) => _changed[(kind, key)] = snapshot;

    /// <summary>The same, but at once. The task completes when the file is on disk.</summary>
    public Task SaveAsync(string kind, string key, Func<object?> snapshot)
    {
        TaskCompletionSource done = _urgent.GetValueOrDefault((kind, key)).Done ?? new(TaskCreationOptions.RunContinuationsAsynchronously);
        _urgent[(kind, key)] = (snapshot, done);
        _changed.Remove((kind, key));
        _signal.Set();
        return done.Task;
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await using Timer timer = new(_ => _signal.Set(), null, Interval, Interval);
        for (long dueAt = 0; !cancellationToken.IsCancellationRequested;)
        {
            await ((Task)_signal.WaitAsync(cancellationToken).AsTask()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            WriteUrgent();
            if (Environment.TickCount64 >= dueAt)
            {
                WriteChanged();
                dueAt = Environment.TickCount64 + ((long)Interval.TotalMilliseconds / 2);
            }
        }

        WriteUrgent();
        WriteChanged();
    }

    private void WriteChanged()
    {
        (string, string)[] keys;
        lock (gate)
        {
            keys = [.. _changed.Keys];
        }

        foreach ((string, string) key in keys)
        {
            Func<object?>? snapshot;
            lock (gate)
            {
                _changed.Remove(key, out snapshot);
            }

            _ = snapshot is null ? null : Write(key, snapshot);
            WriteUrgent();
        }
    }

    private void WriteUrgent()
    {
        KeyValuePair<(string, string), (Func<object?>, TaskCompletionSource)>[] all;
        lock (gate)
        {
            all = [.. _urgent];
            _urgent.Clear();
        }

        foreach (((string, string) key, (Func<object?> snapshot, TaskCompletionSource done)) in all)
        {
            _ = Write(key, snapshot) is { } failure ? done.TrySetException(failure) : done.TrySetResult();
        }
    }

    private IOException? Write((string Kind, string Key) key, Func<object?> snapshot)
    {
        object? content;
        lock (gate)
        {
            content = snapshot();
        }

        string name = $"{key.Kind}-{Sha256.Hash(Encoding.UTF8.GetBytes(key.Key)).ToString()[..32]}{Extension}";
        try
        {
            if (content is not null)
            {
                DurableFile.Replace(folder, name, [JsonSerializer.SerializeToUtf8Bytes(content, Json)]);
            }
            else if (File.Exists(Path.Combine(folder, name)))
            {
                File.Delete(Path.Combine(folder, name));
                FileDisk.At(folder).FlushDirectory();
            }

            return null;
        }
        catch (Exception error) when (error is IOException or DiskException or UnauthorizedAccessException)
        {
            log.SaveFailed(error.Message);
            lock (gate)
            {
                _changed.TryAdd(key, snapshot);
            }

            return new IOException("The gateway cannot write to its disk.", error);
        }
    }
}
