namespace Bft.Messaging;

/// <summary>The retention of a group's topic. Null means that there is no such limit.</summary>
internal readonly record struct GroupRetention(long? Bytes, long? AgeMs);

/// <summary>Decides when a member writes a snapshot, so that retention deletes only what a snapshot covers.</summary>
/// <param name="retention">The retention of the group's topic.</param>
/// <param name="run">Spreads the members' thresholds, so that they seldom write at the same time.</param>
internal sealed class SnapshotSchedule(GroupRetention retention, ulong run)
{
    /// <summary>
    /// A small snapshot is also written after so many messages of one stream, so that a member that starts need not read
    /// more. A count of all streams would reach many members' thresholds at once in a large group.
    /// </summary>
    public const int MessagesMax = 256;

    /// <summary>The witnesses may have a limit that this client's cluster.yaml lacks, so the manual's is assumed.</summary>
    private const long AssumedBytes = 4_000_000;

    private readonly Dictionary<StreamKey, Written> _streams = []; // bound: the streams of the group's topic
    private readonly double _share = 0.75 + (run % 256 / 1024.0);
    private long _uncoveredBytes;
    private int _longestUncovered; // the most messages that one stream has beyond all snapshots
    private long _oldestNeededMs = long.MaxValue;
    private long _snapshotMs = long.MinValue;

    /// <summary>The size of the newest snapshot.</summary>
    public long SnapshotBytes { get; private set; }

    /// <summary>Whether retention may delete a snapshot before the next one is written.</summary>
    public bool IsAtRisk => SnapshotBytes > retention.Bytes / 3;

    /// <param name="message">Any message of the group's topic.</param>
    /// <param name="entry">What it was.</param>
    /// <param name="writtenMs">When it was written, or earlier.</param>
    public void OnMessage(GroupMessage message, LogEntry entry, long writtenMs)
    {
        Written stream = WrittenIn(message.Stream);
        stream.RecordBytes = message.Bytes + (RecordCodec.TryParsePart(message.Payload)?.Number > 0 ? stream.RecordBytes : 0);
        bool isEnd = entry != default;
        if (message.Sequence >= stream.Covered)
        {
            // One snapshot must not call for another, so the parts of a record count together.
            long bytes = isEnd ? stream.RecordBytes : 0;
            stream.Uncovered.Enqueue((message.Sequence, bytes, isEnd ? writtenMs : long.MaxValue));
            _uncoveredBytes += bytes;
            _longestUncovered = Math.Max(_longestUncovered, stream.Uncovered.Count);
            _oldestNeededMs = Math.Min(_oldestNeededMs, isEnd ? writtenMs : long.MaxValue);
        }

        if (entry.Record?.Snapshot is { } scope)
        {
            (SnapshotBytes, _snapshotMs) = writtenMs >= _snapshotMs ? (stream.RecordBytes, writtenMs) : (SnapshotBytes, _snapshotMs);
            Cover([.. scope.Covers, new(message.Stream, message.Sequence + 1)]);
        }
    }

    /// <summary>No snapshot will cover a purged stream, so its records must not call for one.</summary>
    public void OnPurged(IEnumerable<StreamKey> streams)
    {
        foreach (StreamKey key in streams)
        {
            _uncoveredBytes -= _streams.Remove(key, out Written? stream) ? stream.Uncovered.Sum(record => record.Bytes) : 0;
        }

        _longestUncovered = LongestUncovered();
    }

    /// <summary>Retention must hold the last snapshot, the records after it, and the next snapshot.</summary>
    public bool IsDue(long wallMs)
    {
        long room = Math.Max(((retention.Bytes ?? AssumedBytes) - (2 * SnapshotBytes)) / 3, SnapshotBytes / 4);
        return _uncoveredBytes > room * _share || HasAged(wallMs, _share / 3)
            || (_longestUncovered > MessagesMax * _share && _uncoveredBytes > 2 * SnapshotBytes);
    }

    /// <summary>A member that stops leaves the progress as safe as it can, because nobody may write for a long time.</summary>
    public bool IsDueAtEnd(long wallMs) => IsDue(wallMs) || IsAtRisk || retention.AgeMs is not null;

    private bool HasAged(long wallMs, double share) => _oldestNeededMs <= wallMs - (retention.AgeMs * share);

    private int LongestUncovered() => _streams.Values.Select(stream => stream.Uncovered.Count).DefaultIfEmpty().Max();

    private Written WrittenIn(StreamKey stream) => _streams.TryGetValue(stream, out Written? known) ? known : _streams[stream] = new Written();

    private void Cover(KeyValuePair<StreamKey, ulong>[] covers)
    {
        foreach ((StreamKey key, ulong next) in covers)
        {
            Written stream = WrittenIn(key);
            stream.Covered = Math.Max(stream.Covered, next);
            while (stream.Uncovered.TryPeek(out (ulong Sequence, long Bytes, long) first) && first.Sequence < next)
            {
                _uncoveredBytes -= stream.Uncovered.Dequeue().Bytes;
            }
        }

        _longestUncovered = LongestUncovered();
        _oldestNeededMs = _streams.Values.SelectMany(stream => stream.Uncovered).Select(one => one.WrittenMs).Append(_snapshotMs).Min();
    }

    private sealed class Written
    {
        /// <summary>The first batch that no snapshot covers.</summary>
        public ulong Covered { get; set; }

        /// <summary>The bytes of the record that was read last, or is being read.</summary>
        public long RecordBytes { get; set; }

        public Queue<(ulong Sequence, long Bytes, long WrittenMs)> Uncovered { get; } = new(); // bound: the records since a snapshot
    }
}
