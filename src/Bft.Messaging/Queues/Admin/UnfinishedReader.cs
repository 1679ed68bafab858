using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Reads the messages of a topic that lie outside the finished ranges, and passes over long finished ranges unread.</summary>
internal sealed class UnfinishedReader
{
    /// <summary>A finished range of up to this many batches is read through, because that costs less than a new subscription.</summary>
    private const ulong BridgeBatches = 16;

    /// <summary>What a subscription and a message count towards the limit of a reading, beside their bytes.</summary>
    private const int SubscriptionBytes = 1 << 20, MessageBytes = 128;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly Dictionary<StreamId, Stack<JobRange>> _unread = []; // the first is on top; bound: the progress's ranges
    private readonly Dictionary<StreamId, Sequence> _ends = []; // bound: the topic's streams
    private readonly MessageFetcher _fetcher;
    private readonly TimeProvider _time;

    /// <param name="client">Reads.</param>
    /// <param name="topic">The topic.</param>
    /// <param name="kept">What the witnesses keep of it.</param>
    /// <param name="progress">Has the finished ranges.</param>
    public UnfinishedReader(BftClient client, Topic topic, IReadOnlyList<StreamInfo> kept, TopicProgress progress)
    {
        _time = client.Time;
        TopicStreams streams = new(client, topic);
        ILookup<StreamKey, JobRange> finished = progress.Finished.ToLookup(range => range.Stream);
        foreach (StreamInfo stream in kept)
        {
            streams.Note(stream.Stream, _ends[stream.Stream] = stream.End);
            if (GapsIn(stream, finished[StreamKey.Of(stream.Stream)]).Reverse().ToArray() is [_, ..] gaps)
            {
                _unread[stream.Stream] = new Stack<JobRange>(gaps);
            }
        }

        _fetcher = new MessageFetcher(streams) { OnWithheld = batch => OnWithheld?.Invoke(batch) };
    }

    /// <summary>The unfinished ranges that the limit has left unread, in order within each stream.</summary>
    public IEnumerable<(StreamId Stream, JobRange[] Ranges)> Unread => _unread.Select(stream => (stream.Key, stream.Value.ToArray()));

    public bool IsAtEnd => _unread.Count == 0;

    /// <summary>M3: is told of each batch that it passes over, because this client may not read its dead letters.</summary>
    public Action<Slot>? OnWithheld { get; init; }

    /// <summary>Passes on the unfinished messages, until about so many bytes were read.</summary>
    public async Task ReadAsync(long bytesMax, Action<Delivery> onMessage, CancellationToken cancellationToken)
    {
        for (long bytes = 0; !IsAtEnd && bytes < bytesMax; bytes += SubscriptionBytes)
        {
            long before = bytes;
            Dictionary<StreamId, Sequence> lasts = _unread.ToDictionary(stream => stream.Key, stream => LastOfFirstRun(stream.Value));
            IReadOnlyDictionary<StreamId, Sequence> floors = await _fetcher.ReadAsync(
                [.. lasts.Select(stream => (stream.Key, new Sequence(_unread[stream.Key].Peek().From.Sequence), stream.Value))],
                batch =>
                {
                    StreamId stream = batch.Header.Id;
                    bytes += batch.BodyLength + ((long)batch.Count * MessageBytes);
                    Take(batch, onMessage);

                    // The witness would go on sending this stream's finished batches for as long as the other streams are read.
                    bool isBeforeFinished = batch.Sequence >= lasts[stream] && _ends[stream].Value - batch.Sequence.Value > BridgeBatches;
                    return bytes < bytesMax && !isBeforeFinished;
                },
                cancellationToken).ConfigureAwait(false);
            foreach ((StreamId stream, Sequence floor) in floors)
            {
                PassTo(stream, new Offset(floor.Value, 0));
            }

            if (bytes == before && floors.Count == 0)
            {
                await Task.Delay(RetryDelay, _time, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Returns the last batch that has a part in a range.</summary>
    private static ulong LastBatchOf(JobRange range) => range.To.Index > 0 ? range.To.Sequence : range.To.Sequence - 1;

    private static IEnumerable<JobRange> GapsIn(StreamInfo stream, IEnumerable<JobRange> finished)
    {
        (StreamKey key, Offset from, Offset end) = (StreamKey.Of(stream.Stream), new(stream.Start.Value, 0), new(stream.End.Value, 0));
        foreach (JobRange range in finished.TakeWhile(range => range.From < end).Append(new JobRange(key, end, end)))
        {
            if (from < range.From)
            {
                yield return new JobRange(key, from, range.From);
            }

            from = Offset.Max(from, range.To);
        }
    }

    private static Sequence LastOfFirstRun(Stack<JobRange> gaps)
    {
        ulong last = LastBatchOf(gaps.Peek());
        foreach (JobRange gap in gaps.TakeWhile(gap => gap.From.Sequence <= last + BridgeBatches))
        {
            last = LastBatchOf(gap);
        }

        return new Sequence(last);
    }

    private void Take(DeliveredBatch batch, Action<Delivery> onMessage)
    {
        (StreamId stream, ulong sequence) = (batch.Header.Id, batch.Sequence.Value);
        PassTo(stream, new Offset(sequence, 0));
        while (_unread.TryGetValue(stream, out Stack<JobRange>? gaps) && gaps.Peek() is var gap && gap.From.Sequence == sequence)
        {
            bool endsHere = gap.To.Sequence == sequence;
            for (int index = gap.From.Index; index < batch.Count && (!endsHere || index < gap.To.Index); index++)
            {
                onMessage(batch[index]);
            }

            PassTo(stream, endsHere ? gap.To : new Offset(sequence + 1, 0));
        }
    }

    private void PassTo(StreamId stream, Offset next)
    {
        while (_unread.TryGetValue(stream, out Stack<JobRange>? gaps) && gaps.Peek().From < next)
        {
            JobRange gap = gaps.Pop();
            if (next < gap.To)
            {
                gaps.Push(gap with { From = next });
            }
            else if (gaps.Count == 0)
            {
                _unread.Remove(stream);
            }
        }
    }
}
