namespace Bft.Messaging;

/// <summary>U2: finds the records of a group's topic that the witnesses may delete, because a snapshot replaces them.</summary>
/// <remarks>
/// The last covered record of each stream stays. The snapshot may have seen only a part of it, and a stream that began
/// with the rest of a record would look as if progress were lost.
/// </remarks>
internal sealed class ReplacedRecords
{
    /// <summary>A snapshot covers a stream up to near its end. A start that is forgotten only makes the witnesses keep more.</summary>
    private const int StartsMax = 512;

    private readonly Dictionary<StreamKey, Reading> _streams = []; // bound: the streams of the group's topic
    private IReadOnlyDictionary<StreamKey, ulong> _covers = new Dictionary<StreamKey, ulong>();

    public void OnMessage(GroupMessage message, LogEntry entry)
    {
        if (!_streams.TryGetValue(message.Stream, out Reading? stream))
        {
            stream = _streams[message.Stream] = new Reading();
        }

        if (message.Sequence >= stream.Next && RecordCodec.TryParsePart(message.Payload) is not { Number: > 0 })
        {
            stream.Starts.Enqueue(message.Sequence);
        }

        if (stream.Starts.Count > StartsMax)
        {
            stream.Starts.Dequeue();
        }

        stream.Next = message.Sequence + 1;
        if (entry.Record?.Snapshot is { HasAllTopics: true } scope)
        {
            _covers = scope.Covers;
        }
    }

    public void OnPurged(IEnumerable<StreamKey> streams)
    {
        foreach (StreamKey stream in streams)
        {
            _streams.Remove(stream);
        }
    }

    /// <summary>Returns the first batch that must stay in each stream.</summary>
    public Dictionary<StreamKey, ulong> FirstKept()
    {
        foreach ((StreamKey key, Reading stream) in _streams)
        {
            while (stream.Starts.TryPeek(out ulong start) && start < _covers.GetValueOrDefault(key))
            {
                stream.FirstKept = stream.Starts.Dequeue();
            }
        }

        return _streams.ToDictionary(one => one.Key, one => one.Value.FirstKept);
    }

    private sealed class Reading
    {
        /// <summary>The batches above <see cref="FirstKept"/> with which a record begins.</summary>
        public Queue<ulong> Starts { get; } = new(); // bound: StartsMax

        public ulong Next { get; set; }

        public ulong FirstKept { get; set; }
    }
}
