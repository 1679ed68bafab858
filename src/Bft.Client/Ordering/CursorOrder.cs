using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>O13: yields the batches, gaps and purges that lie ahead of a cursor, in the topic's order.</summary>
/// <remarks>
/// The cursor has a position in each stream, as for any topic, and the order only decides what comes next. So a reader can
/// change between the two ways of reading at any moment. A slot whose cut is missing has no turn. It comes without a position
/// as soon as that is certain, which is before its stream's next batch at the latest. All waiting is the host's, so the
/// simulator runs this code too.
/// </remarks>
/// <param name="host">Makes the calls.</param>
/// <param name="cuts">The order's cuts.</param>
/// <param name="reader">The reader of those cuts, which is not open yet. Its <see cref="OrderedReader.Read"/> is the cursor.</param>
internal sealed class CursorOrder(IOrderHost host, CutReader cuts, OrderedReader reader)
{
    private TopicEnd? _passedHead;

    private Cursor Read => reader.Read;

    private OrderSearch Search => new(host, cuts.Cuts.Chain);

    /// <summary>Returns a position before which the cursor has nothing to read, and the gaps that it has passed to find that.</summary>
    public async Task<(List<SlotsSkipped> Gaps, long Position)> FindStartAsync()
    {
        if (Read.Mark is { } mark && mark.Order == cuts.Cuts.Chain.Genesis.Id)
        {
            return ([], mark.Position);
        }

        // A cursor that has read nothing of what is kept would search all cuts, only to begin with the first.
        if (Read.Positions.Values.All(at => at.Next.IsFirst) || await IsAtFloorsAsync().ConfigureAwait(false))
        {
            return ([], 0);
        }

        List<SlotsSkipped> gaps = await SkipDeletedAsync().ConfigureAwait(false);
        (long position, bool isOfAll) = await Search.FindPositionAsync(Read).ConfigureAwait(false);

        // The other slots have no position so far, or have lost it. The reader finds that out on its way.
        return (gaps, isOfAll ? position : 0);
    }

    /// <summary>Ends only if the reader ends at the head.</summary>
    public async IAsyncEnumerable<OrderedItem> ReadAsync()
    {
        (List<SlotsSkipped> deleted, long position) = await FindStartAsync().ConfigureAwait(false);
        foreach (SlotsSkipped gap in deleted)
        {
            yield return new OrderedItem(new FeedItem { Gap = gap });
        }

        await reader.OpenAsync(position).ConfigureAwait(false);
        OrderedItem? next;
        do
        {
            next = await reader.NextAsync().ConfigureAwait(false);
            if (next?.Cause is { IsOfOrder: true })
            {
                foreach (SlotsSkipped gap in await SkipDeletedAsync().ConfigureAwait(false))
                {
                    yield return new OrderedItem(new FeedItem { Gap = gap });
                }
            }

            if (await FindUnplacedAsync(next).ConfigureAwait(false) is { } end)
            {
                await foreach (OrderedItem unplaced in ReadUnplacedAsync(end).ConfigureAwait(false))
                {
                    yield return unplaced;
                }
            }

            // The streams' gaps say all that a gap of positions does.
            FeedItem? item = next?.Cause is { IsOfOrder: false } slots ? new FeedItem { Gap = slots } : next?.Item;
            if (next is { Cause: null, Item: null })
            {
                yield return next.Value;
            }
            else if (item is not (null or { Gap.IsOfOrder: true }) && Admit(item) is { } admitted)
            {
                yield return new OrderedItem(admitted, next!.Value.Placement);
            }
        }
        while (next is not null);
    }

    /// <summary>Returns the end of the unread slots that the order has passed before an item, if there may be any.</summary>
    private async ValueTask<Cursor?> FindUnplacedAsync(OrderedItem? next)
    {
#if PLANTED
        if (Crypto.Planted.Is("order-drops-unplaced"))
        {
            return null;
        }
#endif
        if (next?.Cause is { IsOfOrder: true } missing)
        {
            return await FindEndOfMissingAsync((long)missing.Floor.Value).ConfigureAwait(false);
        }

        if (next?.Cause is { } slots)
        {
            // B2: the slots before lost ones may be lost too, and no witness would ever send those.
            return UnreadBefore(new Slot(slots.Stream, slots.IsLost ? reader.Head.Positions.PositionOf(slots.Stream).Next : slots.First));
        }

        if (next is { Placement: not null, Item: { } batch })
        {
            return UnreadBefore(batch.Slot);
        }

        if (!reader.HasReachedHead || ReferenceEquals(_passedHead, reader.Head))
        {
            return null;
        }

        _passedHead = reader.Head;
        return reader.Head.Positions;
    }

    private async Task<bool> IsAtFloorsAsync()
    {
        Cursor floors = await host.GetFloorsAsync(new Cursor(Read.Topic)).ConfigureAwait(false);
        return floors.Positions.All(floor => Read.PositionOf(floor.Key).Next <= floor.Value.Next);
    }

    private Cursor? UnreadBefore(Slot slot)
    {
        if (slot.Sequence <= Read.PositionOf(slot.Stream).Next)
        {
            return null;
        }

        Cursor end = new(Read.Topic);
        end.Set(slot.Stream, new CursorPosition(slot.Sequence));
        return end;
    }

    /// <summary>
    /// Missing cuts nearly always had only slots that are deleted too. The cuts after them are searched only if the number of
    /// ordered slots proves otherwise, so that old messages do not come after newer ones.
    /// </summary>
    private async Task<Cursor?> FindEndOfMissingAsync(long position)
    {
        Cut top = cuts.Cuts.Top!.Cut;
        TopicEnd head = await host.GetHeadAsync(Read.Topic).ConfigureAwait(false);
        long passed = head.Positions.Positions.Keys.Sum(stream => (long)Read.PositionOf(stream).Next.Value);
        if (top.PurgedUpTo < head.PurgedUpTo || top.SlotsBefore(position) <= passed)
        {
            return null;
        }

        // A stream without a later run counts as ordered before, so the order must first have caught up with the head.
        if (await Search.AwaitHeadAsync().ConfigureAwait(false) is not { Positions: var ordered })
        {
            return null;
        }

        await Search.MoveBackAsync(ordered, new OrderPosition(position)).ConfigureAwait(false);
        return ordered;
    }

    private async Task<List<SlotsSkipped>> SkipDeletedAsync()
    {
        List<SlotsSkipped> gaps = [];
        foreach ((StreamId stream, CursorPosition floor) in (await host.GetFloorsAsync(Read).ConfigureAwait(false)).Positions)
        {
            if (Admit(new FeedItem { Gap = new SlotsSkipped(stream, Sequence.Zero, floor.Next) })?.Gap is { } gap)
            {
                gaps.Add(gap);
            }
        }

        return gaps;
    }

    /// <summary>Reads without the order, up to an end in some streams.</summary>
    private async IAsyncEnumerable<OrderedItem> ReadUnplacedAsync(Cursor end)
    {
        HashSet<StreamId> behind = [.. end.Positions.Keys.Where(stream => Read.PositionOf(stream).Next < end.PositionOf(stream).Next)];
        if (behind.Count == 0)
        {
            yield break;
        }

        Cursor start = new(Read.Topic);
        foreach (StreamId stream in reader.Head.Positions.Positions.Keys.Union(Read.Positions.Keys).Union(behind))
        {
            start.Set(stream, behind.Contains(stream) ? Read.PositionOf(stream) : FeedItem.Never);
        }

        IOrderFeed feed = await host.OpenAsync(start, end).ConfigureAwait(false);
        await using (feed.ConfigureAwait(false))
        {
            while (behind.Count > 0)
            {
                if (await feed.NextAsync(OrderedReader.IdleMs).ConfigureAwait(false) is not { } item)
                {
                    continue;
                }

                StreamId stream = item.Gap?.Stream ?? item.Slot.Stream;
                bool isWanted = item.Purge is not null || behind.Contains(stream);
                behind.ExceptWith(item.StreamsPassing(end));
                if (!isWanted)
                {
                    item.Release();
                }
                else if (Admit(item) is { } admitted)
                {
                    yield return new OrderedItem(admitted);
                }
            }
        }
    }

    /// <summary>Moves the cursor past an item, and returns what is new of that.</summary>
    private FeedItem? Admit(FeedItem item)
    {
        if (item.Purge is { } purge)
        {
            foreach (StreamId gone in purge.Streams)
            {
                Read.Forget(gone);
            }

            return item;
        }

        if (item.Gap is { } gap)
        {
            Sequence first = Read.PositionOf(gap.Stream).Next;
            if (first >= gap.Floor)
            {
                return null;
            }

            Read.Set(gap.Stream, new CursorPosition(gap.Floor));
            return item with { Gap = gap with { First = first } };
        }

        if (item.Slot.Sequence < Read.PositionOf(item.Slot.Stream).Next)
        {
            item.Release();
            return null;
        }

        Read.Set(item.Slot.Stream, new CursorPosition(item.Slot.Sequence.Following, item.Batch?.Batch.Reference.Digest ?? default));
        return item;
    }
}
