using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Finds out which open jobs of a topic are delayed, and since when one has been waiting for a worker.</summary>
/// <remarks>
/// A job waits from the last time that its sender, a failure or a retry has set for it, and otherwise since it was stored.
/// The jobs that were read say that themselves. For the others, the marks and the leader's watermark stand.
/// </remarks>
/// <param name="progress">The group's progress in the topic.</param>
/// <param name="watermark">Its leader's last watermark, if that covers an open job.</param>
/// <param name="silentSince">When its leader was last heard, or null if the jobs that its members hold are running.</param>
/// <param name="now">The time.</param>
internal sealed class JobTimes(TopicProgress progress, Watermark? watermark, DateTimeOffset? silentSince, DateTimeOffset now)
{
    private const int FailingMax = 5;

    private readonly long _nowMs = now.ToUnixTimeMilliseconds();
    private readonly HashSet<JobId> _readMarks = []; // bound: the progress's marks

    /// <summary>The first batch of each stream with a job that waits since it was stored.</summary>
    private readonly Dictionary<StreamKey, ulong> _firstBatches = []; // bound: the topic's streams and the progress's marks

    private long _firstDueMs = long.MaxValue;
    private long _delayedByMarks;
    private long _delayedBySenders;

    /// <summary>The open jobs that are not due yet.</summary>
    public long Delayed => _delayedByMarks + _delayedBySenders;

    /// <summary>Takes an open job that was read.</summary>
    public void OnJob(MessagePosition position, Envelope envelope)
    {
        JobId job = JobId.Of(position);
        Mark? mark = progress.MarkOf(job);
        if (mark is not null)
        {
            _readMarks.Add(job);
        }

        Add(job, mark ?? default, envelope.Due?.ToUnixTimeMilliseconds() ?? 0);
    }

    /// <summary>Takes the open jobs that a count has not read.</summary>
    public void OnCounted(OpenJobCount count)
    {
        foreach ((JobId id, Mark mark) in progress.Marks)
        {
            if (mark.Origin is { } retried)
            {
                Add(JobId.Of(retried.Job), mark, sendersDueMs: 0);
            }
            else if (!count.IsExact && !_readMarks.Contains(id))
            {
                Add(id, mark, sendersDueMs: 0);
            }
        }

        foreach ((StreamId stream, JobRange[] ranges) in count.Unread)
        {
            Offset unseen = new(watermark?.BatchIn(StreamKey.Of(stream)) ?? 0, 0);
            foreach (JobRange range in ranges.Where(range => unseen < range.To))
            {
                AddStored(new JobId(range.Stream, Offset.Max(unseen, range.From)));
            }
        }

        if (!count.IsExact && watermark is { FirstDueMs: > 0 })
        {
            int overdue = watermark.FirstDueMs <= _nowMs ? 1 : 0;
            _delayedBySenders = Math.Max(_delayedBySenders, watermark.Delayed - overdue);
            _firstDueMs = Math.Min(_firstDueMs, watermark.FirstDueMs);
        }
    }

    /// <summary>Returns since when the oldest job that is due and does not run has been waiting, or null if none waits.</summary>
    public async Task<DateTimeOffset?> FindLongestWaitAsync(OpenJobCounter counter, OpenJobCount count, CancellationToken cancellationToken)
    {
        if (count.Open == 0)
        {
            return null;
        }

        IEnumerable<StreamInfo> streams = count.Streams.Where(stream => stream.Messages > 0 && FirstBatchIn(stream) is not null);
        if (streams.Any(stream => FirstBatchIn(stream) != stream.Start.Value))
        {
            Dictionary<StreamId, ulong> starts = streams.ToDictionary(stream => stream.Stream, stream => FirstBatchIn(stream)!.Value);
            IReadOnlyList<StreamInfo> listed = await counter.ListAsync(starts.Select(one => (one.Key, one.Value)), cancellationToken)
                .ConfigureAwait(false);
            streams = listed.Where(stream => starts.ContainsKey(stream.Stream));
        }

        DateTimeOffset? due = _firstDueMs <= _nowMs ? DateTimeOffset.FromUnixTimeMilliseconds(_firstDueMs) : null;
        return streams.Select(stream => stream.Oldest).Append(due).Min();
    }

    /// <summary>Returns the open jobs that have failed most often. There are at most five.</summary>
    public List<FailingJob> FindFailing(OpenJobCount count)
    {
        Dictionary<StreamKey, StreamId> streams = count.Streams.Select(stream => stream.Stream).ToDictionary(StreamKey.Of);
        List<FailingJob> failing = [];
        foreach ((JobId id, Mark mark) in progress.Marks.Where(job => job.Value.Count > 0).OrderByDescending(job => job.Value.Count))
        {
            MessagePosition? position = streams.TryGetValue(id.Stream, out StreamId stream)
                ? new MessagePosition(stream, new Sequence(id.At.Sequence), id.At.Index)
                : mark.Origin?.Job;
            if (position is not null && failing.Count < FailingMax)
            {
                DateTimeOffset? nextTry = mark.Holder == 0 && mark.DueMs > _nowMs ? DateTimeOffset.FromUnixTimeMilliseconds(mark.DueMs) : null;
                failing.Add(new FailingJob(position.Value, mark.Count, nextTry));
            }
        }

        return failing;
    }

    private ulong? FirstBatchIn(StreamInfo stream) => _firstBatches.TryGetValue(StreamKey.Of(stream.Stream), out ulong batch) ? batch : null;

    private void Add(JobId job, Mark mark, long sendersDueMs)
    {
        if (mark.Holder != 0)
        {
            _firstDueMs = Math.Min(_firstDueMs, silentSince?.ToUnixTimeMilliseconds() ?? long.MaxValue);
            return;
        }

        // A retry is due at once, even if the operator's clock was ahead.
        long retriedMs = Math.Min(mark.Origin?.RetriedMs ?? 0, _nowMs);
        long dueMs = Math.Max(Math.Max(mark.DueMs, sendersDueMs), retriedMs);
        if (mark.DueMs > _nowMs)
        {
            _delayedByMarks++;
        }
        else if (sendersDueMs > _nowMs)
        {
            _delayedBySenders++;
        }
        else if (dueMs > 0)
        {
            _firstDueMs = Math.Min(_firstDueMs, dueMs);
        }
        else if (mark.HasBegun || job.At.Sequence >= (watermark?.BatchIn(job.Stream) ?? 0))
        {
            // Below the watermark, the leader has passed over any other job on purpose, because it has another subject.
            AddStored(job);
        }
    }

    private void AddStored(JobId job) =>
        _firstBatches[job.Stream] = Math.Min(job.At.Sequence, _firstBatches.GetValueOrDefault(job.Stream, ulong.MaxValue));
}
