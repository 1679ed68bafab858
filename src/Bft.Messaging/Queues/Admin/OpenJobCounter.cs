using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>Counts the jobs that are open in a topic.</summary>
/// <remarks>
/// Only reading a message tells whether it has expired or is a part of a large one. Beyond a limit, the open messages are not
/// read, and the witnesses' count stands for them. An admin that may not read the topic reads none.
/// </remarks>
/// <param name="bus">Reads.</param>
/// <param name="topic">The topic of the jobs.</param>
/// <param name="group">The group, or null for a consumer without one.</param>
/// <param name="readBytesMax">The limit.</param>
internal sealed class OpenJobCounter(MessageBus bus, Topic topic, string? group, long readBytesMax)
{
    public const long DefaultReadBytesMax = 16L << 20;

    /// <summary>The witnesses count from one batch of each stream on, so each unread range costs two questions.</summary>
    private const int RangesAskedMax = 4;

    /// <summary>The leader's last watermark. It shows parked jobs to an admin that may not read them.</summary>
    public Watermark? Watermark { get; init; }

    /// <summary>Is told of each open job that was read.</summary>
    public Action<MessagePosition, Envelope>? OnJob { get; init; }

    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public async Task<OpenJobCount> CountAsync(TopicProgress progress, CancellationToken cancellationToken)
    {
        bool mayRead = !bus.Client.MayOnlyList(topic);
        if (mayRead)
        {
            await bus.Client.RequireReadableAsync(topic, cancellationToken).ConfigureAwait(false);
        }

        IReadOnlyList<StreamInfo> kept = await ListAsync([], cancellationToken).ConfigureAwait(false);
        Dictionary<StreamKey, Tally> streams = kept.ToDictionary(one => StreamKey.Of(one.Stream), one => new Tally(one));
        CountRetried(streams, progress);

        UnfinishedReader reader = new(bus.Client, topic, kept, progress);
        DateTimeOffset now = bus.Now;
        List<JobRange> parked = [];
        List<JobRange> unread = [];
        if (mayRead)
        {
            await ReadParkedAsync(progress, CountCopy, cancellationToken).ConfigureAwait(false);
            await reader.ReadAsync(readBytesMax, CountMessage, cancellationToken).ConfigureAwait(false);
        }
        else
        {
            unread = EstimateParked(streams, progress);
        }

        await CountUnreadAsync(streams, reader, cancellationToken).ConfigureAwait(false);
        unread.AddRange(reader.Unread.SelectMany(stream => stream.Ranges));
        StreamInfo[] open = await ListOpenAsync(streams.Values, cancellationToken).ConfigureAwait(false);
        return new OpenJobCount(open, parked, unread);

        void CountCopy(Delivery job)
        {
            if (job.Sequence < streams.GetValueOrDefault(StreamKey.Of(job.Stream))?.Kept.Start)
            {
                parked.Add(JobDecoder.RangeOf(job));
                CountMessage(job);
            }
        }

        void CountMessage(Delivery message)
        {
            JobId id = JobId.Of(message.MessagePosition);
            _ = Envelope.Read(message.Message, out Envelope envelope);
            bool isPart = envelope is { Transfer: not null, Part: not null };
            bool hasExpired = envelope.Expires <= now && !(progress.MarkOf(id)?.Holder > 0);
            if (!isPart && !hasExpired && !progress.IsFinished(id))
            {
                streams[id.Stream].Add(1, id.At.Sequence);
                OnJob?.Invoke(message.MessagePosition, envelope);
            }
        }
    }

    /// <summary>Returns each stream as the witnesses list it: those that are named from a batch on, and the others whole.</summary>
    private Task<IReadOnlyList<StreamInfo>> ListAsync(
        IEnumerable<(StreamId Stream, ulong First)> starts, CancellationToken cancellationToken)
    {
        Cursor from = new(topic);
        foreach ((StreamId stream, ulong first) in starts)
        {
            from.Set(stream, new CursorPosition(new Sequence(first)));
        }

        return bus.Client.History.GetStreamsAsync(from, cancellationToken);
    }

    private static ulong BatchesIn(JobRange range) => range.To.Sequence - range.From.Sequence;

    /// <summary>The job of a retried dead letter is finished in its own place, and only the letter's mark keeps it open.</summary>
    private static void CountRetried(Dictionary<StreamKey, Tally> streams, TopicProgress progress)
    {
        foreach (Origin origin in progress.Marks.Select(job => job.Value.Origin).OfType<Origin>())
        {
            streams.GetValueOrDefault(StreamKey.Of(origin.Job.Stream))?.Add(1, origin.Job.Sequence.Value);
        }
    }

    /// <summary>U4: an open job below its stream's floor is not lost if the group has a copy.</summary>
    private async Task ReadParkedAsync(TopicProgress progress, Action<Delivery> onCopy, CancellationToken cancellationToken)
    {
        if (group is null || ParkedMessages.Of(bus.Client, topic, GroupHistory.TopicOf(group).Name) is not { } parked)
        {
            return;
        }

        await parked.RefreshAsync(cancellationToken).ConfigureAwait(false);
        JobId[] open = parked.Use(index => index.Messages.Where(id => !progress.IsFinished(id)).Order(JobId.Order).ToArray());
        await foreach (Delivery job in parked.ReadAsync(open, cancellationToken).ConfigureAwait(false))
        {
            onCopy(job);
        }
    }

    /// <summary>U4: counts each range below the floor that the leader has left open as one job, and returns those ranges.</summary>
    private List<JobRange> EstimateParked(Dictionary<StreamKey, Tally> streams, TopicProgress progress)
    {
        List<JobRange> ranges = [];
        foreach ((StreamKey key, Tally stream) in streams)
        {
            Offset end = new(Math.Min(Watermark?.BatchIn(key) ?? 0, stream.Kept.Start.Value), 0);
            foreach (JobRange range in progress.OpenIn(new JobRange(key, default, end)))
            {
                stream.Add(1, range.From.Sequence);
                stream.IsEstimate = true;
                ranges.Add(range);
            }
        }

        return ranges;
    }

    /// <summary>The witnesses count the longest ranges. For the others, the stream's average batch must do.</summary>
    private async Task CountUnreadAsync(Dictionary<StreamKey, Tally> streams, UnfinishedReader reader, CancellationToken cancellationToken)
    {
        List<(int Round, StreamId Stream, JobRange Range)> asked = [];
        foreach ((StreamId stream, JobRange[] ranges) in reader.Unread)
        {
            JobRange[] longestFirst = [.. ranges.OrderByDescending(BatchesIn)];
            int askedCount = Math.Min(RangesAskedMax, ranges.Count(range => BatchesIn(range) > 0));
            asked.AddRange(longestFirst[..askedCount].Select((range, round) => (round, stream, range)));
            streams[StreamKey.Of(stream)].AddByAverage(longestFirst[askedCount..]);
        }

        foreach (IGrouping<int, (int Round, StreamId Stream, JobRange Range)> round in asked.GroupBy(one => one.Round))
        {
            IReadOnlyList<StreamInfo>[] lists = await Task.WhenAll(
                ListAsync(round.Select(one => (one.Stream, one.Range.From.Sequence)), cancellationToken),
                ListAsync(round.Select(one => (one.Stream, one.Range.To.Sequence)), cancellationToken)).ConfigureAwait(false);
            Dictionary<StreamId, StreamInfo> fromStarts = lists[0].ToDictionary(stream => stream.Stream);
            Dictionary<StreamId, StreamInfo> fromEnds = lists[1].ToDictionary(stream => stream.Stream);
            foreach ((int _, StreamId stream, JobRange range) in round)
            {
                streams[range.Stream].AddBetween(range, fromStarts.GetValueOrDefault(stream), fromEnds.GetValueOrDefault(stream));
            }
        }
    }

    private async Task<StreamInfo[]> ListOpenAsync(IReadOnlyCollection<Tally> streams, CancellationToken cancellationToken)
    {
        IEnumerable<Slot> firsts = streams.Where(stream => stream.Open > 0)
            .Select(stream => new Slot(stream.Kept.Stream, new(stream.First)));
        Dictionary<StreamId, DateTimeOffset> stored = await bus.Client.History.FindStoredTimesAsync(topic, firsts, cancellationToken)
            .ConfigureAwait(false);
        return
        [
            .. streams.Select(stream => stream.Kept with
            {
                Start = new Sequence(stream.First),
                Messages = stream.Open,
                Oldest = stream.Open > 0 ? stored[stream.Kept.Stream] : null,
                IsEstimate = stream.IsEstimate,
            }),
        ];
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
                Open += jobs;
                First = Math.Min(First, firstBatch);
            }
        }

        /// <summary>Adds a range, given the stream as it is listed from the range's first batch on, and from its end on.</summary>
        public void AddBetween(JobRange range, StreamInfo? from, StreamInfo? to)
        {
            IsEstimate |= from?.IsEstimate != false || from.End != to?.End;
            Add((from?.Messages ?? 0) - range.From.Index - (to?.Messages ?? 0) + range.To.Index, range.From.Sequence);
        }

        public void AddByAverage(JobRange[] ranges)
        {
            if (ranges.Length == 0)
            {
                return;
            }

            // A range that begins in a large batch comes out below zero, which makes up for those that begin in small ones.
            double average = (double)kept.Messages / (kept.End.Value - kept.Start.Value);
            double jobs = ranges.Sum(range => (BatchesIn(range) * average) - range.From.Index + range.To.Index);
            IsEstimate |= ranges.Any(range => BatchesIn(range) > 0);
            Add(Math.Max((long)Math.Round(jobs), ranges.Length), ranges.Min(range => range.From.Sequence));
        }
    }
}
