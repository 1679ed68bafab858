using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Where "since a time" and "the last messages" begin in an ordered topic. Nothing that is ordered later is left out.</summary>
/// <param name="Streams">The start as a position in each stream.</param>
/// <param name="Position">The same start in the order.</param>
/// <param name="End">Where the last messages ended when they were counted, if they were.</param>
internal sealed record OrderedStart(Cursor Streams, OrderPosition Position, Cursor? End = null)
{
    /// <param name="client">The client that reads.</param>
    /// <param name="order">The topic's order.</param>
    /// <param name="plain">The start that a reader without the order would have.</param>
    /// <param name="options">The reader's options.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public static async Task<OrderedStart> FindAsync(
        BftClient client, OrderGenesis order, Cursor plain, SubscriptionOptions options, CancellationToken cancellationToken)
    {
        OrderHost host = new(client, order, options, cancellationToken);
        OrderSearch search = new(host, host.Chain);

        // A message before the plain start that is ordered only later would be a hole in the list.
        using (StallWatch stall = new(client, order.Topic))
        {
            while (await search.AwaitHeadAsync().ConfigureAwait(false) is null)
            {
                await stall.CheckAsync(isWaiting: true, lacksCut: false, cancellationToken).ConfigureAwait(false);
            }

            stall.OnProgress();
        }

        Cursor streams = plain.Copy();
        (long position, _) = await search.FindPositionAsync(streams).ConfigureAwait(false);
        await search.MoveBackAsync(streams, new OrderPosition(position)).ConfigureAwait(false);
        streams.Mark = new OrderMark(order.Id, position);
        OrderedStart start = new(streams, new OrderPosition(position));
        return options.Tail is { } count ? await start.KeepLastAsync(client, count, options, cancellationToken).ConfigureAwait(false) : start;
    }

    /// <summary>Reads from this start to the end, and returns the start of the last messages.</summary>
    private async Task<OrderedStart> KeepLastAsync(BftClient client, int count, SubscriptionOptions reader, CancellationToken cancellationToken)
    {
        SubscriptionOptions options = new() { StartAt = Streams, UntilEnd = true, Subjects = reader.Subjects, SilenceMax = reader.SilenceMax };
        Queue<(MessagePosition Message, OrderPosition? Position)> last = new(); // bound: SubscriptionOptions.TailMax
        Cursor start = Streams.Copy();
        Cursor end = Streams.Copy();
        OrderPosition position = Position;
        await foreach (TopicEvent next in client.ReadAsync(Streams.Topic, options, cancellationToken).ConfigureAwait(false))
        {
            if (next.Batch is not { } batch)
            {
                continue;
            }

            end.Advance(batch.Statement.Reference);
            for (int index = batch.FirstPosition; index < batch.Count; index = batch.NextSelected(index + 1))
            {
                OrderPosition? own = batch.OrderPosition is { } first ? first with { Index = index } : null;
                last.Enqueue((new MessagePosition(batch.Header.Id, batch.Sequence, index), own));
                if (last.Count > count)
                {
                    (MessagePosition dropped, OrderPosition? at) = last.Dequeue();
                    start.Set(dropped.Stream, new CursorPosition(dropped.Sequence, MessagesTaken: dropped.Index + 1));
                    position = at is { } known ? known with { Index = known.Index + 1 } : position;
                }
            }
        }

        return new OrderedStart(start, position, end);
    }
}
