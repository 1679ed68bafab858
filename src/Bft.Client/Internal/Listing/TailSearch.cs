using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>Finds the positions from which a topic holds its last N messages.</summary>
/// <remarks>
/// The witnesses say which ranges they stored last. The messages in them are read, verified and counted, and more
/// ranges are taken until there are enough. Only the order between streams rests on the witnesses' word.
/// </remarks>
internal sealed class TailSearch(BftClient client, Topic topic, int count, IReadOnlyList<string>? subjects)
{
    public async Task<(Cursor Start, Cursor End)> RunAsync(CancellationToken cancellationToken)
    {
        for (int round = 1, ranges = Math.Min(count, 1); ; round++)
        {
            StreamFigures[] streams = await client.ListStreamsAsync(new QueryFrame { Topic = topic, LastRanges = ranges }, cancellationToken)
                .ConfigureAwait(false);

            // If no stream reaches back as far as was asked, the topic has no more. Beyond the limit, all of it is read.
            bool isAll = ranges == FrameLimits.LastRangesMax || !streams.Any(stream => stream.Start < stream.End && stream.FirstAge >= ranges / 2);
            streams = ranges == FrameLimits.LastRangesMax ? [.. streams.Select(stream => stream with { Start = Sequence.Zero })] : streams;
            Cursor end = CursorOf(streams, stream => stream.End);
            MessagePosition[] newest = await NewestAsync(streams, end, cancellationToken).ConfigureAwait(false);
            if (newest.Length == count || isAll)
            {
                Cursor start = end.Copy();
                foreach (MessagePosition message in newest.OrderByDescending(message => (message.Sequence, message.Index)))
                {
                    start.Set(message.Stream, new CursorPosition(message.Sequence, MessagesTaken: message.Index));
                }

                return (start, end);
            }

            double growth = newest.Length == 0 ? 8 : Math.Max((double)count / newest.Length, round > 2 ? 2 : 1);
            ranges = (int)Math.Min(Math.Ceiling(ranges * growth), FrameLimits.LastRangesMax);
        }
    }

    private Cursor CursorOf(StreamFigures[] streams, Func<StreamFigures, Sequence> next)
    {
        Cursor cursor = new(topic);
        Array.ForEach(streams, stream => cursor.Set(stream.Stream, new CursorPosition(next(stream))));
        return cursor;
    }

    private async Task<MessagePosition[]> NewestAsync(StreamFigures[] streams, Cursor end, CancellationToken cancellationToken)
    {
        Dictionary<StreamId, StreamFigures> figures = streams.DistinctBy(stream => stream.Stream).ToDictionary(stream => stream.Stream);
        PriorityQueue<MessagePosition, (double Recency, ulong Sequence, int Index)> newest = new(); // bound: count
        SubscriptionOptions options = new() { StartAt = CursorOf(streams, stream => stream.Start), Until = end, Subjects = subjects };
        Subscription subscription = await client.SubscribeAsync(topic, options, cancellationToken).ConfigureAwait(false);
        await using (((IAsyncDisposable)subscription).ConfigureAwait(false))
        {
            await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(cancellationToken).ConfigureAwait(false))
            {
                StreamFigures stream = figures[batch.Header.Id];
                double back = (stream.End.Value - 1 - batch.Sequence.Value) / Math.Max(1.0, stream.End.Value - 1 - stream.Start.Value);
                double age = stream.LastAge + (back * Math.Max(0, stream.FirstAge - stream.LastAge));
                for (int index = batch.NextSelected(0); index < batch.Count; index = batch.NextSelected(index + 1))
                {
                    newest.Enqueue(new MessagePosition(stream.Stream, batch.Sequence, index), (-age, batch.Sequence.Value, index));
                    if (newest.Count > count)
                    {
                        newest.Dequeue();
                    }
                }
            }
        }

        return [.. newest.UnorderedItems.Select(item => item.Element)];
    }
}
