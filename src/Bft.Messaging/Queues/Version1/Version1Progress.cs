using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>The progress that members of version 0.2.0 recorded: an offset for each stream and partition.</summary>
/// <remarks>
/// What all partitions have passed becomes a finished range at once. Beyond that, a job's partition is known only when
/// the job is read, so the offsets are kept, and snapshots repeat them until the ranges have passed them.
/// </remarks>
internal sealed class Version1Progress(TopicProgress progress)
{
    private const int MembersMax = 256;

    private readonly Dictionary<StreamKey, StreamId> _streams = []; // bound: the topic's streams
    private readonly OrderedDictionary<StreamKey, GroupRecord> _last = []; // bound: MembersMax
    private readonly OffsetTable _done = new();
    private readonly OffsetTable _started = new();
    private readonly Dictionary<MessagePosition, Attempt> _attempts = []; // bound: GroupRecord.AttemptsMax

    /// <inheritdoc cref="TopicProgress.MergeVersion1"/>
    public void Merge(StreamKey? from, GroupRecord record)
    {
        foreach (StreamId stream in record.Done.Streams)
        {
            Offset lowest = RowOf(record.Done, stream).Aggregate((low, next) => next < low ? next : low);

            // No batch is that long, and a record of version 2 could not repeat a higher index.
            progress.Finish(new JobRange(StreamKey.Of(stream), default, lowest with { Index = Math.Min(lowest.Index, Mark.NumberMax) }));
        }

        MergeOpen(_done, record.Done);
        foreach (StreamId stream in _done.Streams.Concat(record.Started.Streams).Concat(record.Attempts.Keys.Select(job => job.Stream)))
        {
            _streams[StreamKey.Of(stream)] = stream;
        }

        if (from is not { } member)
        {
            Inherit(record, _started, _attempts);
            return;
        }

        // A member's newer record takes back what an older one announced and the member never delivered.
        if (_last.Remove(member, out GroupRecord? before) && before.Run != record.Run)
        {
            Inherit(before, _started, _attempts);
        }

        if (_last.Count == MembersMax)
        {
            Inherit(_last.GetAt(0).Value, _started, _attempts);
            _last.RemoveAt(0);
        }

        _last.Add(member, record with { Done = new OffsetTable() });
    }

    public bool IsDone(JobId id, int partition) => PositionOf(id) is { } job && _done.Covers(job, partition);

    /// <summary>Returns the deliveries that may have happened. Version 0.2.0 did not record whether a crash ended them.</summary>
    public Mark? MarkOf(JobId id, byte partition)
    {
        if (PositionOf(id) is not { } job)
        {
            return null;
        }

        Attempt last = _last.Values.Select(record => AttemptIn(record.Started, record.Attempts))
            .Append(AttemptIn(_started, _attempts))
            .MaxBy(attempt => attempt.Count);
        Suspicion suspicion = last.IsAlone ? Suspicion.Crashed | Suspicion.CrashedAlone : Suspicion.Crashed;
        return last.Count == 0 ? null : new Mark(last.Count, Version: 0, Holder: 0, DueMs: 0, partition, suspicion);

        Attempt AttemptIn(OffsetTable started, IReadOnlyDictionary<MessagePosition, Attempt> attempts) =>
            attempts.GetValueOrDefault(job, new Attempt(partition, started.Covers(job, partition) ? 1 : 0, IsAlone: false));
    }

    /// <summary>Returns one record with all that the finished ranges do not say yet, or null if there is nothing.</summary>
    public GroupRecord? Remainder()
    {
        (OffsetTable done, OffsetTable started, Dictionary<MessagePosition, Attempt> attempts) = (new(), new(), []);
        MergeOpen(done, _done);
        foreach (GroupRecord record in _last.Values.Append(new GroupRecord(0, IsLeaving: true, 0, done, _started, _attempts)))
        {
            Inherit(record, started, attempts);
        }

        return done.Streams.Any() || started.Streams.Any() || attempts.Count > 0
            ? new GroupRecord(Run: 0, IsLeaving: true, Held: 0, done, started, attempts)
            : null;
    }

    private static IEnumerable<Offset> RowOf(OffsetTable table, StreamId stream) =>
        Enumerable.Range(0, Partitions.Count).Select(partition => table[stream, partition]);

    private MessagePosition? PositionOf(JobId id) => _streams.TryGetValue(id.Stream, out StreamId stream)
        ? new MessagePosition(stream, new Sequence(id.At.Sequence), id.At.Index)
        : null;

    private void Inherit(GroupRecord record, OffsetTable started, Dictionary<MessagePosition, Attempt> attempts)
    {
        MergeOpen(started, record.Started);
        foreach ((MessagePosition job, Attempt attempt) in record.Attempts)
        {
            if (attempt.Count > attempts.GetValueOrDefault(job).Count && !progress.IsFinished(JobId.Of(job))
                && (attempts.Count < GroupRecord.AttemptsMax || attempts.ContainsKey(job)))
            {
                attempts[job] = attempt;
            }
        }
    }

    /// <summary>Takes only the offsets that lie beyond a stream's finished beginning.</summary>
    private void MergeOpen(OffsetTable into, OffsetTable from)
    {
        foreach (StreamId stream in from.Streams.Where(into.HasRoomFor))
        {
            Offset finished = progress.SkipFinished(new JobId(StreamKey.Of(stream), default));
            foreach (int partition in Partitions.In(Partitions.All).Where(partition => finished < from[stream, partition]))
            {
                into.Raise(stream, partition, from[stream, partition]);
            }
        }
    }
}
