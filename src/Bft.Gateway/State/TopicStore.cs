using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Holds the values of the gateway's own topic, and collects the changes for its next record.</summary>
/// <remarks>A key of AMQP begins with its virtual host's topic and a zero. A key with a JSON value begins with the zero.</remarks>
internal sealed class TopicStore(StateLock? stateLock, ILogger log) : StateStore(stateLock, log)
{
    public const string JsonPrefix = "\0";

    private readonly Dictionary<string, StrongBox<long>> _bytesByTopic = new(StringComparer.Ordinal); // bound: the virtual hosts
    private Dictionary<string, byte[]?> _unsaved = new(StringComparer.Ordinal); // bound: the saved keys, and the present ones
    private long _unsavedJsonBytes;

    /// <summary>The values as of the last commit that was taken. Only <see cref="Take"/> changes them.</summary>
    public Dictionary<string, byte[]> Values { get; private set; } = new(StringComparer.Ordinal); // bound: their owners' limits

    /// <summary>About the size of a snapshot.</summary>
    public long Bytes { get; private set; }

    /// <summary>How large the state may be, which the policy of the topic decides.</summary>
    public long BytesMax { get; set; } = long.MaxValue / 4;

    /// <summary>The most that growing values will add to <see cref="Bytes"/> at the next commit. Their owners raise it.</summary>
    public long ExpectedBytes { get; set; }

    /// <summary>The part of <see cref="Bytes"/> that belongs to MQTT and HTTP clients.</summary>
    public long JsonBytes => BytesUnder("").Value;

    /// <summary>MQTT and HTTP clients leave half of the room to the queues.</summary>
    public override bool HasRoom => JsonBytes + _unsavedJsonBytes < BytesMax / 2 && Bytes < BytesMax;

    /// <summary>Tells whether a value belongs to MQTT and HTTP clients.</summary>
    public static bool IsJson(string key) => key.StartsWith(JsonPrefix, StringComparison.Ordinal);

    /// <summary>Takes the saved values, before the first commit.</summary>
    public void Restore(Dictionary<string, byte[]> values)
    {
        Values = values;
        foreach ((string key, byte[] value) in values)
        {
            Count(key, BytesOf(key, value));
        }

        OnLoaded(values.Where(pair => IsJson(pair.Key))
            .Select(pair => KeyValuePair.Create(pair.Key[JsonPrefix.Length..], (ReadOnlyMemory<byte>)pair.Value)));
    }

    /// <summary>Returns the running count of <see cref="Bytes"/> for the keys that begin with a topic and a zero.</summary>
    public StrongBox<long> BytesUnder(string topic) =>
        _bytesByTopic.TryGetValue(topic, out StrongBox<long>? bytes) ? bytes : _bytesByTopic[topic] = new();

    /// <summary>Saves a value within a second. Null deletes the key.</summary>
    public void Put(string key, byte[]? value)
    {
        OnChanged();
        if (value is null && !Values.ContainsKey(key))
        {
            _unsaved.Remove(key);
        }
        else
        {
            _unsaved[key] = value;
        }
    }

    /// <summary>Ends a commit, and returns its number and the values that differ from the last one's.</summary>
    public (long Number, List<KeyValuePair<string, byte[]?>> Changes) Take()
    {
        long commit = BeginCommit();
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
        _unsavedJsonBytes = 0;
        return (commit, changes);
    }

    protected override void PutJson(string name, byte[]? json)
    {
        Put(JsonPrefix + name, json);
        _unsavedJsonBytes += BytesOf(name, json);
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
