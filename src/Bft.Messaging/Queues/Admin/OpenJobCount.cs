using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>Counts the jobs that are open in a topic.</summary>
/// <remarks>
/// Only reading a message tells whether it is delayed, expired or a part of a large one. Beyond a limit, the open
/// messages are not read, and the witnesses' count stands for them. The same holds for an admin that may not read its topic.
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
    private readonly DateTimeOffset _now;

    private OpenJobCount(MessageBus bus, Topic topic, TopicProgress progress, IReadOnlyList<StreamInfo> kept)
    {
        (_client, _topic, _progress, _now) = (bus.Client, topic, progress, bus.Now);
        _streams = kept.ToDictionary(stream => stream.Stream, stream => new Tally(stream));
    }

    /// <summary>Each stream, from its first open job on.</summary>
    public IReadOnlyList<StreamInfo> Streams { get; private set; } = [];

    public long Open => _streams.Values.Sum(stream => stream.Open);

    /// <summary>The open jobs that are not due yet.</summary>
    public long Delayed { get; private set; }

    /// <summary>The open jobs that have failed most often. There are at most five.</summary>
    public IReadOnlyList<FailingJob> Failing { get; private set; } = [];

    /// <summary>Since when the oldest job that is due and has not begun has been waiting, or null if none was read.</summary>
    public DateTimeOffset? WaitingSince { get; private set; }

    /// <summary>The open messages of which only copies are left, in order within each stream.</summary>
    public List<JobRange> Parked { get; } = [];

    /// <summary>Whether every open job was read.</summary>
    public bool IsExact { get; private set; }

    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public static async Task<OpenJobCount> CountAsync(
        MessageBus bus, Topic topic, string? group, TopicProgress progress, long readBytesMax, CancellationToken cancellationToken)
    {
        IReadOnlyList<StreamInfo> kept = await ListAsync(bus.Client, new Cursor(topic), cancellationToken).ConfigureAwait(false);
        OpenJobCount backlog = new(bus, topic, progress, kept);
        UnfinishedReader reader = new(bus.Client, topic, kept, progress);
        backlog.CountMarks();
        backlog.FindFailing();
        bool isBlind = MayOnlyList(bus.Client, topic);
        if (!isBlind)
        {
            await backlog.CountParkedAsync(group, cancellationToken).ConfigureAwait(false);
            await reader.ReadAsync(readBytesMax, backlog.CountMessage, cancellationToken).ConfigureAwait(false);
        }

        await backlog.CountUnreadAsync(reader, cancellationToken).ConfigureAwait(false);
        await backlog.FindOldestAsync(cancellationToken).ConfigureAwait(false);
        await backlog.FindWaitingAsync(cancellationToken).ConfigureAwait(false);
        backlog.WaitingSince ??= isBlind ? backlog.Streams.Min(stream => stream.Oldest) : null;
        backlog.IsExact = isBlind ? backlog.Open == 0 : reader.IsAtEnd;
        return backlog;
    }

    private static bool MayOnlyList(BftClient client, Topic topic) =>
        client.Cluster.RulesOf(topic) is var rules && !rules.MayRead(client.Identity) && rules.MayList(client.Identity);

    private static Task<IReadOnlyList<StreamInfo>> ListAsync(BftClient client, Cursor from, CancellationToken cancellationToken) =>
        MayOnlyList(client, from.Topic)
            ? client.History.GetStreamsAsync(from, cancellationToken)
            : client.GetStreamsAsync(from.Topic, from, cancellationToken);

    private static ulong BatchesIn(JobRange range) => range.To.Sequence - range.From.Sequence;

    private bool IsDelayed(Mark? mark) => mark is { Holder: 0, DueMs: long dueMs } && dueMs > _now.ToUnixTimeMilliseconds();

    private void CountMarks()
    {
        Dictionary<StreamKey, ulong> starts = _streams.ToDictionary(one => StreamKey.Of(one.Key), one => one.Value.Kept.Start.Value);
        foreach ((JobId id, Mark mark) in _progress.Marks)
        {
            bool isKept = mark.Origin is { } origin
                ? _streams.ContainsKey(origin.Job.Stream)
                : id.At.Sequence >= starts.GetValueOrDefault(id.Stream, ulong.MaxValue);
            Delayed += isKept && IsDelayed(mark) ? 1 : 0;
            if (mark.Origin?.Job is { } retried && _streams.TryGetValue(retried.Stream, out Tally? stream))
            {
                stream.Add(1, retried.Sequence.Value);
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
    private async Task CountParkedAsync(string? group, CancellationToken cancellationToken)
    {
        if (group is null || ParkedMessages.Of(_client, _topic, GroupHistory.TopicOf(group).Name) is not { } parked)
        {
            return;
        }

        await parked.RefreshAsync(cancellationToken).ConfigureAwait(false);
        JobId[] open = parked.Use(index => index.Messages.Where(id => !_progress.IsFinished(id)).Order(JobId.Order).ToArray());
        await foreach (Delivery job in parked.ReadAsync(open, cancellationToken).ConfigureAwait(false))
        {
            if (job.Sequence < _streams.GetValueOrDefault(job.Stream)?.Kept.Start)
            {
                Delayed += IsDelayed(_progress.MarkOf(JobId.Of(job.MessagePosition))) ? 1 : 0;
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
            Delayed -= IsDelayed(mark) ? 1 : 0;
            return;
        }

        _streams[message.Stream].Add(1, id.At.Sequence);
        Delayed += envelope.Due > _now && !IsDelayed(mark) && !(mark?.Holder > 0) ? 1 : 0;
        if (mark is null or { Count: 0, Holder: 0 })
        {
            NoteWaiting(message, envelope.Due);
        }
    }

    /// <summary>A delayed job waits from its due time on, and any other since it was stored.</summary>
    private void NoteWaiting(Delivery job, DateTimeOffset? due)
    {
        if (due is null)
        {
            Tally stream = _streams[job.Stream];
            stream.FirstWaiting = Math.Min(stream.FirstWaiting, job.Sequence.Value);
        }
        else if (due <= _now && !(WaitingSince < due))
        {
            WaitingSince = due;
        }
    }

    private async Task FindWaitingAsync(CancellationToken cancellationToken)
    {
        Tally[] waiting = [.. _streams.Values.Where(stream => stream.FirstWaiting < stream.Kept.End.Value)];
        IEnumerable<StreamInfo> from = Streams;
        if (Array.Exists(waiting, stream => stream.FirstWaiting != stream.First))
        {
            from = (await AskAsync(waiting.Select(stream => (stream.Kept.Stream, stream.FirstWaiting)), cancellationToken).ConfigureAwait(false)).Values;
        }

        HashSet<StreamId> ids = [.. waiting.Select(stream => stream.Kept.Stream)];
        WaitingSince = from.Where(stream => ids.Contains(stream.Stream)).Select(stream => stream.Oldest).Append(WaitingSince).Min();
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

        /// <summary>The first batch with a job that is not delayed and has not begun, or the stream's end.</summary>
        public ulong FirstWaiting { get; set; } = kept.End.Value;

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
