using System.Runtime.CompilerServices;

namespace Bft.Gateway;

/// <summary>Collects the changes for the next commit to the gateway's own topic. Callers must hold the state's lock.</summary>
/// <remarks>Commits are numbered from 1. Each holds all changes up to one moment.</remarks>
internal sealed class StateChanges
{
    private readonly Dictionary<string, StrongBox<long>> _bytesByTopic = new(StringComparer.Ordinal); // bound: the virtual hosts
    private HashSet<ISaved> _changed = []; // bound: the things that are saved
    private Dictionary<string, byte[]?> _unsaved = new(StringComparer.Ordinal); // bound: the saved keys, and the present ones
    private long _taken;

    /// <summary>The values as of the last commit that was taken. Only <see cref="Take"/> changes them.</summary>
    public Dictionary<string, byte[]> Values { get; private set; } = new(StringComparer.Ordinal); // bound: their owners' limits

    /// <summary>About the size of a snapshot.</summary>
    public long Bytes { get; private set; }

    /// <summary>The most that growing values will add to <see cref="Bytes"/> at the next commit. Their owners raise it.</summary>
    public long ExpectedBytes { get; set; }

    /// <summary>The last commit that somebody waits for.</summary>
    public long Requested { get; private set; }

    /// <summary>The last commit that every later start is sure to find.</summary>
    public long Committed { get; set; }

    /// <summary>Is set when a commit is requested.</summary>
    public Signal Wanted { get; } = new();

    public bool IsWanted => Requested > _taken;

    /// <summary>Takes the saved values, before the first commit.</summary>
    public void Restore(Dictionary<string, byte[]> values)
    {
        Values = values;
        foreach ((string key, byte[] value) in values)
        {
            Count(key, BytesOf(key, value));
        }
    }

    /// <summary>Returns the running count of <see cref="Bytes"/> for the keys that begin with a topic and a zero.</summary>
    public StrongBox<long> BytesUnder(string topic) =>
        _bytesByTopic.TryGetValue(topic, out StrongBox<long>? bytes) ? bytes : _bytesByTopic[topic] = new();

    /// <summary>Saves a value within a second. Null deletes the key.</summary>
    public void Put(string key, byte[]? value)
    {
        if (value is null && !Values.ContainsKey(key))
        {
            _unsaved.Remove(key);
        }
        else
        {
            _unsaved[key] = value;
        }
    }

    public void SaveLater(ISaved changed) => _changed.Add(changed);

    public void CancelSave(ISaved removed) => _changed.Remove(removed);

    /// <summary>Asks for a commit of all changes so far, without the usual delay.</summary>
    public void Request()
    {
        Requested = _taken + 1;
        Wanted.Set();
    }

    /// <summary>Ends a commit, and returns its number and the values that differ from the last one's.</summary>
    public (long Number, List<KeyValuePair<string, byte[]?>> Changes) Take()
    {
        // Saving one thing may change another, which belongs to the same moment.
        while (_changed.Count > 0)
        {
            Interlocked.Exchange(ref _changed, []).ToList().ForEach(changed => changed.Save());
        }

        List<KeyValuePair<string, byte[]?>> changes = [];
        foreach ((string key, byte[]? value) in Interlocked.Exchange(ref _unsaved, new(StringComparer.Ordinal)))
        {
            Values.Remove(key, out byte[]? before);
            Count(key, BytesOf(key, value) - BytesOf(key, before));
            if (value is not null)
            {
                Values[key] = value;
            }

            if (value is null || before is null || !value.AsSpan().SequenceEqual(before))
            {
                changes.Add(new(key, value));
            }
        }

        ExpectedBytes = 0;
        return (++_taken, changes);
    }

    private static int BytesOf(string key, byte[]? value) => value is null ? 0 : key.Length + value.Length + 4;

    private void Count(string key, int bytes)
    {
        Bytes += bytes;
        if (key.IndexOf('\0', StringComparison.Ordinal) is >= 0 and int end)
        {
            BytesUnder(key[..end]).Value += bytes;
        }
    }
}
