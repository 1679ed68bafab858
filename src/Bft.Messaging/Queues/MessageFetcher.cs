using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>Reads single messages or batches of a topic again.</summary>
internal sealed class MessageFetcher(TopicStreams streams)
{
    /// <summary>Passing over more batches than this costs more than a new subscription.</summary>
    public const ulong SeekBatches = 64;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    /// <summary>M3: is told of each batch of dead letters that this client may not read. Such a batch counts as a gap too.</summary>
    public Action<Slot>? OnWithheld { get; init; }

    /// <summary>Passes on the messages at some positions, which must be certified.</summary>
    /// <returns>The positions that retention has deleted, or that lie beyond the end of their batch.</returns>
    public Task<IReadOnlyList<MessagePosition>> FetchAsync(
        IEnumerable<MessagePosition> positions, Action<Delivery> onFound, CancellationToken cancellationToken) =>
        streams.Hold?.FetchWithAsync(rest => FetchOriginalsAsync(rest, onFound, cancellationToken), positions, onFound, cancellationToken)
        ?? FetchOriginalsAsync(positions, onFound, cancellationToken);

    /// <summary>U4: passes on the parked messages that may be parts of a large one.</summary>
    public async Task FetchParkedPartsAsync(string transfer, Action<Delivery> onFound, CancellationToken cancellationToken)
    {
        if (streams.Hold is { } hold && await hold.FindCopiesAsync(cancellationToken).ConfigureAwait(false) is { } parked)
        {
            JobId[] parts = parked.Use(index =>
                index.Messages.Where(id => index.Find(id)!.Transfers.Contains(transfer, StringComparer.Ordinal)).Order(JobId.Order).ToArray());
            await foreach (Delivery part in parked.ReadAsync(parts, cancellationToken).ConfigureAwait(false))
            {
                onFound(part);
            }
        }
    }

    private async Task<IReadOnlyList<MessagePosition>> FetchOriginalsAsync(
        IEnumerable<MessagePosition> positions, Action<Delivery> onFound, CancellationToken cancellationToken)
    {
        List<MessagePosition> missing = [];
        Dictionary<StreamId, Queue<MessagePosition>> left = positions.Distinct().GroupBy(position => position.Stream).ToDictionary(
            stream => stream.Key, stream => new Queue<MessagePosition>(stream.OrderBy(position => (position.Sequence.Value, position.Index))));
        while (left.Count > 0)
        {
            int before = left.Values.Sum(queue => queue.Count);
            Cursor ends = streams.Ends();
            IReadOnlyDictionary<StreamId, Sequence> floors = await ReadAsync(
                left.Select(stream => (stream.Key, stream.Value.Peek().Sequence, stream.Value.Last().Sequence)),
                batch => TakeFrom(batch, ends),
                cancellationToken).ConfigureAwait(false);
            foreach ((StreamId stream, Sequence floor) in floors)
            {
                Take(stream, position => position.Sequence < floor, missing.Add);
            }

            if (left.Values.Sum(queue => queue.Count) == before)
            {
                // A stream waits for the one that it continues, so the end of that one must be known.
                await Task.Delay(RetryDelay, streams.Client.Time, cancellationToken).ConfigureAwait(false);
                await streams.RefreshAsync(cancellationToken).ConfigureAwait(false);
            }
        }

        return missing;

        bool TakeFrom(DeliveredBatch batch, Cursor ends)
        {
            StreamId stream = batch.Header.Id;
            Take(stream, position => position.Sequence <= batch.Sequence, position =>
            {
                if (position.Sequence == batch.Sequence && position.Index < batch.Count)
                {
                    onFound(batch[position.Index]);
                }
                else
                {
                    missing.Add(position);
                }
            });
            Sequence next = left.TryGetValue(stream, out Queue<MessagePosition>? queue) ? queue.Peek().Sequence : ends.PositionOf(stream).Next;
            return left.Count > 0 && next.Value <= batch.Sequence.Value + SeekBatches;
        }

        void Take(StreamId stream, Predicate<MessagePosition> isReached, Action<MessagePosition> take)
        {
            while (left.TryGetValue(stream, out Queue<MessagePosition>? queue) && isReached(queue.Peek()))
            {
                take(queue.Dequeue());
                _ = queue.Count == 0 && left.Remove(stream);
            }
        }
    }

    /// <summary>Passes on a range of batches of each of some streams, until <paramref name="onBatch"/> returns false.</summary>
    /// <returns>For each stream whose range retention has cut, the first batch that is left.</returns>
    public async Task<IReadOnlyDictionary<StreamId, Sequence>> ReadAsync(
        IEnumerable<(StreamId Stream, Sequence First, Sequence Last)> ranges, Predicate<DeliveredBatch> onBatch, CancellationToken cancellationToken)
    {
        Cursor start = streams.Ends(), until = new(streams.Topic);
        foreach ((StreamId stream, Sequence first, Sequence last) in ranges)
        {
            start.Set(stream, new CursorPosition(first));
            until.Set(stream, new CursorPosition(last.Following));
        }

        Dictionary<StreamId, Sequence> floors = [];
        SubscriptionOptions options = new() { StartAt = start, Until = until, KnownEnd = until, IgnoreOrder = true };
        await foreach (TopicEvent next in streams.Client.ReadAsync(streams.Topic, options, cancellationToken).ConfigureAwait(false))
        {
            foreach (SlotsSkipped gap in next.Gaps)
            {
                floors[gap.Stream] = gap.Floor;
                for (ulong sequence = gap.First.Value; gap.IsWithheld && sequence < gap.Floor.Value; sequence++)
                {
                    OnWithheld?.Invoke(new Slot(gap.Stream, new Sequence(sequence)));
                }
            }

            if (next.Purge is { } purge)
            {
                streams.OnPurged(purge);
                foreach (StreamId stream in purge.Streams)
                {
                    floors[stream] = new Sequence(Sequence.MaxValue);
                }
            }

            if (next.Batch is { } batch && streams.Admit(batch.Header) && !onBatch(batch))
            {
                // The caller wants no more, so it must not take what it has not got for deleted.
                return new Dictionary<StreamId, Sequence>();
            }
        }

        return floors;
    }
}
