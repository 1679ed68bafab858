using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>The progress that members of version 0.2.0 recorded: an offset for each stream and partition.</summary>
/// <remarks>
/// What all partitions have passed becomes a finished range at once. Beyond that, a job's partition is known only when
/// the job is read. So snapshots repeat the rest until <see cref="Version1Migration"/> has converted it. After a reset,
/// it counts for nothing.
/// </remarks>
internal sealed class Version1Progress(TopicProgress progress)
{
    private const int MembersMax = 256;

    private readonly OrderedDictionary<StreamKey, GroupRecord> _last = []; // bound: MembersMax
    private readonly OffsetTable _done = new();
    private readonly OffsetTable _started = new();
    private readonly Dictionary<MessagePosition, Attempt> _attempts = []; // bound: GroupRecord.AttemptsMax

    /// <param name="from">The stream of the member that wrote the record, or null if nothing will replace the record.</param>
    /// <param name="record">The record.</param>
    public void Merge(StreamKey? from, GroupRecord record)
    {
        if (progress.Generation > 0)
        {
            return;
        }

        foreach (StreamId stream in record.Done.Streams)
        {
            Offset lowest = record.Done.RowOf(stream).Aggregate((low, next) => next < low ? next : low);

            // No batch is that long, and a record of version 2 could not repeat a higher index.
            progress.Finish(new JobRange(StreamKey.Of(stream), default, lowest with { Index = Math.Min(lowest.Index, Mark.NumberMax) }));
        }

        MergeOpen(_done, record.Done);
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

    /// <summary>Returns one record with all that the finished ranges do not say yet, or null if there is nothing.</summary>
    public GroupRecord? Remainder()
    {
        (OffsetTable done, OffsetTable started, Dictionary<MessagePosition, Attempt> attempts) = (new(), new(), []);
        MergeOpen(done, _done);
        foreach (GroupRecord record in _last.Values.Append(new GroupRecord(0, IsLeaving: true, 0, done, _started, _attempts)))
        {
            Inherit(record, started, attempts);
        }

        return progress.Generation == 0 && (done.Streams.Any() || started.Streams.Any() || attempts.Count > 0)
            ? new GroupRecord(Run: 0, IsLeaving: true, Held: 0, done, started, attempts)
            : null;
    }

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
