using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>Counts the jobs that are open in a topic.</summary>
/// <remarks>
/// Only reading a message tells whether it is delayed, expired or a part of a large one. Beyond a limit, the open
/// messages are not read, and the witnesses' count and the leader's watermark stand for them. The same holds for an admin
/// that may not read its topic.
/// </remarks>
internal sealed class OpenJobCount
{
    public const long DefaultReadBytesMax = 16L << 20;

    /// <summary>The witnesses count from one batch of each stream on, so each unread range costs two questions.</summary>
    private const int RangesAskedMax = 4;

    private const int FailingMax = 5;

    private readonly Dictionary<StreamId, Tally> _streams; // bound: the topic's streams
    private readonly BftClient _client;
    private readonly Topic _topic;
    private readonly TopicProgress _progress;
    private readonly GroupState _group;
    private readonly DateTimeOffset _now;
    private readonly LongestWait _wait;
    private readonly bool _isBlind;
    private long _delayedMarks;
    private long _delayedBySenders;

    private OpenJobCount(MessageBus bus, Topic topic, GroupState group, TopicProgress progress, IReadOnlyList<StreamInfo> kept)
    {
        _client = bus.Client;
        _topic = topic;
        _group = group;
        _progress = progress;
        _now = bus.Now;
        _wait = new LongestWait(_now);
        _isBlind = MayOnlyList(_client, topic);
        _streams = kept.ToDictionary(stream => stream.Stream, stream => new Tally(stream));
    }

    /// <summary>Each stream, from its first open job on.</summary>
    public IReadOnlyList<StreamInfo> Streams { get; private set; } = [];

    public long Open => _streams.Values.Sum(stream => stream.Open);

    /// <summary>The open jobs that are not due yet.</summary>
    public long Delayed => _delayedMarks + _delayedBySenders;

    /// <summary>The open jobs that have failed most often. There are at most five.</summary>
    public IReadOnlyList<FailingJob> Failing { get; private set; } = [];

    /// <summary>Since when the oldest job that is due and does not run has been waiting, or null if none waits.</summary>
    public DateTimeOffset? WaitingSince { get; private set; }

    /// <summary>The open messages of which only copies are left, in order within each stream.</summary>
    public List<JobRange> Parked { get; } = [];

    /// <summary>Whether every open job was read.</summary>
    public bool IsExact { get; private set; }

    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public static async Task<OpenJobCount> CountAsync(
        MessageBus bus, Topic topic, GroupState group, TopicProgress progress, long readBytesMax, CancellationToken cancellationToken)
    {
        IReadOnlyList<StreamInfo> kept = await ListAsync(bus.Client, new Cursor(topic), cancellationToken).ConfigureAwait(false);
        OpenJobCount backlog = new(bus, topic, group, progress, kept);
        UnfinishedReader reader = new(bus.Client, topic, kept, progress);
        backlog.CountMarks();
        backlog.FindFailing();
        if (backlog._isBlind)
        {
            backlog.EstimateParked();
        }
        else
        {
            await backlog.CountParkedAsync(cancellationToken).ConfigureAwait(false);
            await reader.ReadAsync(readBytesMax, backlog.CountMessage, cancellationToken).ConfigureAwait(false);
        }

        await backlog.CountUnreadAsync(reader, cancellationToken).ConfigureAwait(false);
        await backlog.FindOldestAsync(cancellationToken).ConfigureAwait(false);
        backlog.ApplyWatermark(reader);
        await backlog.FindWaitingAsync(cancellationToken).ConfigureAwait(false);
        backlog.IsExact = backlog._isBlind ? backlog.Open == 0 : reader.IsAtEnd;
        return backlog;
    }

    private static bool MayOnlyList(BftClient client, Topic topic) =>
        client.Cluster.RulesOf(topic) is var rules && !rules.MayRead(client.Identity) && rules.MayList(client.Identity);

    private static Task<IReadOnlyList<StreamInfo>> ListAsync(BftClient client, Cursor from, CancellationToken cancellationToken) =>
        MayOnlyList(client, from.Topic)
            ? client.History.EstimateStreamsAsync(from, cancellationToken)
            : client.GetStreamsAsync(from.Topic, from, cancellationToken);

    private static ulong BatchesIn(JobRange range) => range.To.Sequence - range.From.Sequence;

    private bool IsDelayed(Mark? mark) => mark is { Holder: 0, DueMs: long dueMs } && dueMs > _now.ToUnixTimeMilliseconds();

    private void CountMarks()
    {
        Dictionary<StreamKey, Tally> streams = _streams.ToDictionary(one => StreamKey.Of(one.Key), one => one.Value);
        foreach ((JobId id, Mark mark) in _progress.Marks)
        {
            JobId job = mark.Origin is { } origin ? JobId.Of(origin.Job) : id;
            if (!streams.TryGetValue(job.Stream, out Tally? stream))
            {
                continue;
            }

            if (mark.Origin is not null)
            {
                stream.Add(1, job.At.Sequence);
            }

            bool mayBeParked = _isBlind && job.At.Sequence < WatermarkIn(job.Stream);
            if (mark.Origin is not null || job.At.Sequence >= stream.Kept.Start.Value || mayBeParked)
            {
                CountMark(stream.Kept.Stream, job.At.Sequence, mark);
            }
        }
    }

    private void CountMark(StreamId stream, ulong batch, Mark mark)
    {
        _delayedMarks += IsDelayed(mark) ? 1 : 0;
        if (mark.Holder == 0 && mark.HasBegun)
        {
            _wait.Add(stream, batch, mark.DueMs);
        }
        else if (mark.Holder != 0 && _group.SilentSince is { } stopped)
        {
            _wait.AddDue(stopped.ToUnixTimeMilliseconds());
        }
    }

    private ulong WatermarkIn(StreamKey stream) => _group.Watermark?.Batches.GetValueOrDefault(stream) ?? 0;

    /// <summary>U4: the copies cannot be read either, so each range below the floor that the leader has left open counts as one job.</summary>
    private void EstimateParked()
    {
        foreach (Tally stream in _streams.Values)
        {
            StreamKey key = StreamKey.Of(stream.Kept.Stream);
            Offset end = new(Math.Min(WatermarkIn(key), stream.Kept.Start.Value), 0);
            foreach (JobRange range in _progress.OpenIn(new JobRange(key, default, end)))
            {
                stream.Add(1, range.From.Sequence);
                stream.IsEstimate = true;
            }
        }
    }

    private void FindFailing()
    {
        Dictionary<StreamKey, StreamId> ids = _streams.Keys.ToDictionary(StreamKey.Of);
        List<FailingJob> failing = [];
        foreach ((JobId id, Mark mark) in _progress.Marks.Where(job => job.Value.Count > 0).OrderByDescending(job => job.Value.Count))
        {
            MessagePosition? position = ids.TryGetValue(id.Stream, out StreamId stream)
                ? new MessagePosition(stream, new Sequence(id.At.Sequence), id.At.Index)
                : mark.Origin?.Job;
            if (position is not null && failing.Count < FailingMax)
            {
                failing.Add(new FailingJob(position.Value, mark.Count, IsDelayed(mark) ? DateTimeOffset.FromUnixTimeMilliseconds(mark.DueMs) : null));
            }
        }

        Failing = failing;
    }

    /// <summary>U4: an open job below its stream's floor is not lost if the group has a copy.</summary>
    private async Task CountParkedAsync(CancellationToken cancellationToken)
    {
        if (_group.Name is not { } group || ParkedMessages.Of(_client, _topic, GroupHistory.TopicOf(group).Name) is not { } parked)
        {
            return;
        }

        await parked.RefreshAsync(cancellationToken).ConfigureAwait(false);
        JobId[] open = parked.Use(index => index.Messages.Where(id => !_progress.IsFinished(id)).Order(JobId.Order).ToArray());
        await foreach (Delivery job in parked.ReadAsync(open, cancellationToken).ConfigureAwait(false))
        {
            if (job.Sequence < _streams.GetValueOrDefault(job.Stream)?.Kept.Start)
            {
                if (_progress.MarkOf(JobId.Of(job.MessagePosition)) is { } mark)
                {
                    CountMark(job.Stream, job.Sequence.Value, mark);
                }

                Parked.Add(JobDecoder.RangeOf(job));
                CountMessage(job);
            }
        }
    }

    private void CountMessage(Delivery message)
    {
        JobId id = JobId.Of(message.MessagePosition);
        _ = Envelope.Read(message.Message, out Envelope envelope);
        if (envelope is { Transfer: not null, Part: not null } || _progress.IsFinished(id))
        {
            return;
        }

        Mark? mark = _progress.MarkOf(id);
        if (envelope.Expires <= _now && !(mark?.Holder > 0))
        {
            _delayedMarks -= IsDelayed(mark) ? 1 : 0;
            return;
        }

        _streams[message.Stream].Add(1, id.At.Sequence);

        // Below the watermark, the leader has passed over such a job on purpose, because it has another subject.
        if (mark?.HasBegun != true && (envelope.Due is not null || id.At.Sequence >= WatermarkIn(id.Stream)))
        {
            _delayedBySenders += envelope.Due > _now ? 1 : 0;
            _wait.Add(message.Stream, id.At.Sequence, envelope.Due?.ToUnixTimeMilliseconds() ?? 0);
        }
    }

    /// <summary>An unread job waits since it was stored, unless the leader has said that it is delayed or has begun.</summary>
    private void ApplyWatermark(UnfinishedReader reader)
    {
        foreach ((StreamId stream, JobRange[] ranges) in reader.Unread.Where(unread => _streams[unread.Stream].Open > 0))
        {
            Offset start = new(WatermarkIn(StreamKey.Of(stream)), 0);
            if (Array.FindIndex(ranges, range => start < range.To) is >= 0 and int first)
            {
                _wait.Add(stream, Offset.Max(start, ranges[first].From).Sequence);
            }
        }

        if ((_isBlind || !reader.IsAtEnd) && _group.Watermark is { FirstDueMs: > 0 } watermark)
        {
            int overdue = watermark.FirstDueMs <= _now.ToUnixTimeMilliseconds() ? 1 : 0;
            _delayedBySenders = Math.Max(_delayedBySenders, watermark.Delayed - overdue);
            _wait.AddDue(watermark.FirstDueMs);
        }
    }

    private async Task FindWaitingAsync(CancellationToken cancellationToken)
    {
        IEnumerable<StreamInfo> streams = Streams;
        if (_wait.FirstBatches.Any(waiting => waiting.Batch != _streams[waiting.Stream].First))
        {
            streams = (await AskAsync(_wait.FirstBatches, cancellationToken).ConfigureAwait(false)).Values;
        }

        WaitingSince = Open > 0 ? _wait.Since(streams) : null;
    }

    /// <summary>The witnesses count the longest ranges. For the others, the stream's average batch must do.</summary>
    private async Task CountUnreadAsync(UnfinishedReader reader, CancellationToken cancellationToken)
    {
        List<(int Round, StreamId Stream, JobRange Range)> asked = [];
        foreach ((StreamId stream, JobRange[] ranges) in reader.Unread)
        {
            Tally tally = _streams[stream];
            double average = (double)tally.Kept.Messages / (tally.Kept.End.Value - tally.Kept.Start.Value);
            (double jobs, int averaged, ulong first) = (0, 0, ulong.MaxValue);
            foreach ((int rank, JobRange range) in ranges.OrderByDescending(BatchesIn).Index())
            {
                if (BatchesIn(range) > 0 && rank < RangesAskedMax)
                {
                    asked.Add((rank, stream, range));
                    continue;
                }

                tally.IsEstimate |= BatchesIn(range) > 0;
                jobs += (BatchesIn(range) * average) - range.From.Index + range.To.Index;
                (averaged, first) = (averaged + 1, Math.Min(first, range.From.Sequence));
            }

            // A range that begins in a large batch comes out below zero, which makes up for those that begin in small ones.
            tally.Add(Math.Max((long)Math.Round(jobs), averaged), first);
        }

        foreach (IGrouping<int, (int Round, StreamId Stream, JobRange Range)> round in asked.GroupBy(one => one.Round))
        {
            Dictionary<StreamId, StreamInfo>[] counts = await Task.WhenAll(
                AskAsync(round.Select(one => (one.Stream, one.Range.From.Sequence)), cancellationToken),
                AskAsync(round.Select(one => (one.Stream, one.Range.To.Sequence)), cancellationToken)).ConfigureAwait(false);
            foreach ((int _, StreamId stream, JobRange range) in round)
            {
                (StreamInfo? from, StreamInfo? to) = (counts[0].GetValueOrDefault(stream), counts[1].GetValueOrDefault(stream));
                long count = (from?.Messages ?? 0) - range.From.Index - (to?.Messages ?? 0) + range.To.Index;
                _streams[stream].IsEstimate |= from?.IsEstimate != false || from.End != to?.End;
                _streams[stream].Add(count, range.From.Sequence);
            }
        }
    }

    private async Task FindOldestAsync(CancellationToken cancellationToken)
    {
        Dictionary<StreamId, StreamInfo> ahead = Open == 0
            ? []
            : await AskAsync(_streams.Select(stream => (stream.Key, stream.Value.First)), cancellationToken).ConfigureAwait(false);
        Streams =
        [
            .. _streams.Values.Select(stream => stream.Kept with
            {
                Start = new Sequence(stream.First),
                Messages = stream.Open,
                Oldest = stream.Open > 0 ? ahead.GetValueOrDefault(stream.Kept.Stream)?.Oldest : null,
                IsEstimate = stream.IsEstimate,
            }),
        ];
    }

    private async Task<Dictionary<StreamId, StreamInfo>> AskAsync(
        IEnumerable<(StreamId Stream, ulong First)> starts, CancellationToken cancellationToken)
    {
        Cursor from = new(_topic);
        foreach ((StreamId stream, ulong first) in starts)
        {
            from.Set(stream, new CursorPosition(new Sequence(first)));
        }

        return (await ListAsync(_client, from, cancellationToken).ConfigureAwait(false)).ToDictionary(stream => stream.Stream);
    }

    private sealed class Tally(StreamInfo kept)
    {
        public StreamInfo Kept => kept;

        public long Open { get; private set; }

        /// <summary>The first batch with an open job, or the stream's end.</summary>
        public ulong First { get; private set; } = kept.End.Value;

        public bool IsEstimate { get; set; }

        public void Add(long jobs, ulong firstBatch)
        {
            if (jobs > 0)
            {
                (Open, First) = (Open + jobs, Math.Min(First, firstBatch));
            }
        }
    }
}
