using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Finds out which open jobs of a topic are delayed or failing, and since when one has been waiting for a worker.</summary>
/// <remarks>
/// A job waits from the last time that its sender, a failure or a retry has set for it, and otherwise since it was stored.
/// The jobs that were read say that themselves. For the others, their marks and the leader's watermark stand.
/// </remarks>
/// <param name="progress">The group's progress in the topic.</param>
/// <param name="watermark">Its leader's last watermark, if that covers an open job.</param>
/// <param name="silentSince">When its leader was last heard, or null if the jobs that its members hold are running.</param>
/// <param name="now">The time.</param>
internal sealed class JobTimes(TopicProgress progress, Watermark? watermark, DateTimeOffset? silentSince, DateTimeOffset now)
{
    private const int FailingMax = 5;
    private const long Never = long.MaxValue;

    private readonly long _nowMs = now.ToUnixTimeMilliseconds();
    private readonly long _silentSinceMs = silentSince?.ToUnixTimeMilliseconds() ?? Never;
    private readonly List<FailingJob> _failing = []; // bound: the progress's marks

    /// <summary>The first batch of each stream with a job that waits since it was stored.</summary>
    private readonly Dictionary<StreamId, Sequence> _firstBatches = []; // bound: the topic's streams

    private long _firstDueMs = Never;
    private long _delayedByMarks;
    private long _delayedBySenders;

    /// <summary>The open jobs that are not due yet.</summary>
    public long Delayed => _delayedByMarks + _delayedBySenders;

    /// <summary>The open jobs that have failed most often.</summary>
    public IEnumerable<FailingJob> Failing => _failing.OrderByDescending(job => job.Failures).Take(FailingMax);

    /// <summary>Takes an open job that was read.</summary>
    public void OnJob(MessagePosition position, Envelope envelope)
    {
        JobId job = JobId.Of(position);
        Mark mark = progress.MarkOf(job) ?? default;
        if (TryAddByMark(position, mark))
        {
            return;
        }

        if (envelope.Due is { } due)
        {
            _delayedBySenders += due > now ? 1 : 0;
            AddDue(due.ToUnixTimeMilliseconds());
        }
        else if (mark.HasBegun || job.At.Sequence >= WatermarkIn(job.Stream))
        {
            // Below the watermark, the leader has passed over any other job on purpose, because it has another subject.
            AddStored(position.Stream, position.Sequence);
        }
    }

    /// <summary>Takes the open jobs that a count has not read.</summary>
    public void OnCounted(OpenJobCount count)
    {
        Dictionary<StreamKey, StreamId> streams = count.Streams.Select(stream => stream.Stream).ToDictionary(StreamKey.Of);
        foreach (Mark mark in progress.Marks.Select(job => job.Value))
        {
            if (mark.Origin is { } retried && streams.ContainsKey(StreamKey.Of(retried.Job.Stream)))
            {
                AddUnread(retried.Job, mark);
            }
        }

        foreach (JobRange range in count.Unread)
        {
            StreamId stream = streams[range.Stream];
            foreach (JobId job in progress.MarkedIn(range))
            {
                AddUnread(new MessagePosition(stream, new Sequence(job.At.Sequence), job.At.Index), progress.MarkOf(job)!.Value);
            }

            Offset unseen = Offset.Max(range.From, new Offset(WatermarkIn(range.Stream), 0));
            if (unseen < range.To)
            {
                AddStored(stream, new Sequence(unseen.Sequence));
            }
        }

        if (!count.IsExact && watermark is { FirstDueMs: > 0 })
        {
            // If a job has become due since the leader fell silent, all may have.
            bool isOutdated = _silentSinceMs < watermark.FirstDueMs && watermark.FirstDueMs <= _nowMs;
            _delayedBySenders = Math.Max(_delayedBySenders, isOutdated ? 0 : watermark.Delayed);
            AddDue(watermark.FirstDueMs);
        }
    }

    /// <summary>Returns since when the oldest job that is due and does not run has been waiting, or null if none waits.</summary>
    public async Task<DateTimeOffset?> FindLongestWaitAsync(BftClient client, Topic topic, CancellationToken cancellationToken)
    {
        IEnumerable<Slot> firsts = _firstBatches.Select(stream => new Slot(stream.Key, stream.Value));
        Dictionary<StreamId, DateTimeOffset> stored = await client.History.FindStoredTimesAsync(topic, firsts, cancellationToken)
            .ConfigureAwait(false);
        DateTimeOffset? due = _firstDueMs <= _nowMs ? DateTimeOffset.FromUnixTimeMilliseconds(_firstDueMs) : null;
        return stored.Values.Cast<DateTimeOffset?>().Append(due).Min();
    }

    private ulong WatermarkIn(StreamKey stream) => watermark?.BatchIn(stream) ?? 0;

    /// <summary>An unread job may have been delayed before it began, so only the leader's silence shows how long it has waited.</summary>
    private void AddUnread(MessagePosition position, Mark mark)
    {
        if (!TryAddByMark(position, mark) && mark.HasBegun)
        {
            AddDue(_silentSinceMs);
        }
    }

    /// <summary>Notes a job's failures. Returns false if its mark does not say since when it waits.</summary>
    private bool TryAddByMark(MessagePosition position, Mark mark)
    {
        bool isDelayed = mark.Holder == 0 && mark.DueMs > _nowMs;
        if (mark.Count > 0)
        {
            _failing.Add(new FailingJob(position, mark.Count, isDelayed ? DateTimeOffset.FromUnixTimeMilliseconds(mark.DueMs) : null));
        }

        // A retry is due at once, even if the operator's clock was ahead.
        long retriedMs = Math.Min(mark.Origin?.RetriedMs ?? 0, _nowMs);
        long sinceMs = mark.Holder == 0 ? Math.Max(mark.DueMs, retriedMs) : _silentSinceMs;
        if (sinceMs == 0)
        {
            return false;
        }

        _delayedByMarks += isDelayed ? 1 : 0;
        AddDue(sinceMs);
        return true;
    }

    private void AddDue(long dueMs) => _firstDueMs = Math.Min(_firstDueMs, dueMs);

    private void AddStored(StreamId stream, Sequence batch)
    {
        if (!_firstBatches.TryGetValue(stream, out Sequence first) || batch < first)
        {
            _firstBatches[stream] = batch;
        }
    }
}
