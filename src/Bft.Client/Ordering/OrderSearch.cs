using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>O13: translates between a position in an order and positions in streams. It reads only cuts.</summary>
/// <remarks>A cut names only the streams that it continues, so each answer takes a reading of the cuts from there to the end.</remarks>
internal sealed class OrderSearch(IOrderHost host, CharterChain chain)
{
    /// <summary>The search goes back by this factor more with each step.</summary>
    private const int Growth = 4;

    /// <summary>A reader that passes missing cuts at the end says so only when its wait is over.</summary>
    private const long PollMs = 100;

    /// <summary>Returns the lowest position of a cursor's unread slots, or the order's end. It also says whether each has one.</summary>
    /// <param name="read">The cursor, which has passed what is deleted.</param>
    public async Task<(long Position, bool IsOfAll)> FindPositionAsync(Cursor read)
    {
        // The streams in which no run has shown yet where the unread slots begin.
        HashSet<StreamId> sought = [];
        long position;
        long searchedFrom;
        long span;
        CutReader latest = new(host, chain);
        await using (latest.ConfigureAwait(false))
        {
            await latest.OpenAsync(null).ConfigureAwait(false);
            position = searchedFrom = latest.Next;
            TopicEnd head = await host.GetHeadAsync(read.Topic).ConfigureAwait(false);
            sought.UnionWith(head.Positions.Positions.Keys.Where(stream => Unread(stream) > 0));
            span = sought.Sum(Unread);

            // A slot that is about to be ordered would send the search back to its stream's last run, which may be far.
            if (sought.Count > 0)
            {
                await FollowAsync(latest, head, Note).ConfigureAwait(false);
            }

            long Unread(StreamId stream) => (long)head.Positions.PositionOf(stream).Next.Value - (long)read.PositionOf(stream).Next.Value;
        }

        for (; sought.Count > 0 && searchedFrom > 0; span = Math.Min(OrderPosition.BatchMax, span * Growth))
        {
            long from = Math.Max(0, searchedFrom - span);
            await ScanAsync(from, searchedFrom, Note).ConfigureAwait(false);
            searchedFrom = from;
        }

#if PLANTED
        if (Crypto.Planted.Is("order-search-starts-late") && position > 0)
        {
            return (position + 1, true);
        }
#endif
        return (position, sought.Count == 0);

        void Note(Cut cut)
        {
            foreach ((SlotRun run, long first) in cut.PlacedRuns())
            {
                Sequence next = read.PositionOf(run.Stream.Id).Next;
                if (run.First <= next)
                {
                    sought.Remove(run.Stream.Id);
                }

                if (run.End > next)
                {
                    position = Math.Min(position, first + Math.Max(0, (long)next.Value - (long)run.First.Value));
                }
            }
        }
    }

    /// <summary>Returns a head of the topic once all its slots are ordered, or null if the order stands still before that.</summary>
    public async Task<TopicEnd?> AwaitHeadAsync()
    {
        CutReader latest = new(host, chain);
        await using (latest.ConfigureAwait(false))
        {
            await latest.OpenAsync(null).ConfigureAwait(false);
            TopicEnd head = await host.GetHeadAsync(chain.Genesis.Topic).ConfigureAwait(false);
            return await FollowAsync(latest, head, _ => { }).ConfigureAwait(false) ? head : null;
        }
    }

    /// <summary>Moves a cursor back, so that it has not read the message at a position, nor any that is ordered after it.</summary>
    /// <returns>The end of the last positions from there on whose cuts are missing, or 0.</returns>
    public async Task<long> MoveBackAsync(Cursor cursor, OrderPosition position) =>
        await ScanAsync(position.Batch, end: null, cut =>
        {
            foreach ((SlotRun run, long first) in cut.PlacedRuns())
            {
                Sequence next = new(run.First.Value + (ulong)Math.Max(0, position.Batch - first));
                if (next < run.End && next < cursor.PositionOf(run.Stream.Id).Next)
                {
                    cursor.Set(run.Stream.Id, new CursorPosition(next, MessagesTaken: first <= position.Batch ? position.Index : 0));
                }
            }
        }).ConfigureAwait(false);

    /// <summary>Reads on until all slots of a head are ordered. Returns false if the order stands still, or if it cannot tell.</summary>
    /// <remarks>The head must be younger than the reader's highest cut, so that only the later cuts can have slots beyond it.</remarks>
    private async Task<bool> FollowAsync(CutReader cuts, TopicEnd head, Action<Cut> onCut)
    {
        long beyond = 0;
        for (Cut? last = cuts.Cuts.Top?.Cut; SlotsOf(last) - beyond < head.SlotsIn(isClosed: false); onCut(last))
        {
            long expected = cuts.Next;
            last = (await cuts.NextAsync(OrderedReader.IdleMs).ConfigureAwait(false))?.Cut;
            if (last is null || last.First > expected || last.PurgedUpTo > head.PurgedUpTo)
            {
                return false;
            }

            beyond += last.Runs.Where(run => !SlotRun.IsPurged(run.Stream, Math.Max(host.ClosedUpTo, head.PurgedUpTo))).Sum(SlotsBeyond);
        }

        return true;

        long SlotsBeyond(SlotRun run) => Math.Clamp((long)run.End.Value - (long)head.Positions.PositionOf(run.Stream.Id).Next.Value, 0, run.Count);

        long SlotsOf(Cut? cut) => cut?.PurgedUpTo >= head.PurgedUpTo ? cut.Frontier.SlotsIn(isClosed: false, host.ClosedUpTo) : 0;
    }

    /// <summary>Shows the cuts between two positions, or up to the present end. Returns the end of the last missing ones, or 0.</summary>
    private async Task<long> ScanAsync(long from, long? end, Action<Cut> onCut)
    {
        CutReader cuts = new(host, chain);
        await using (cuts.ConfigureAwait(false))
        {
            await cuts.OpenAsync(from).ConfigureAwait(false);
            long missingEnd = 0;
            for (end ??= cuts.Cuts.End; cuts.Next < Math.Min(end.Value, cuts.Cuts.End);)
            {
                long expected = cuts.Next;
                Cut? cut = (await cuts.NextAsync(PollMs).ConfigureAwait(false))?.Cut;
                if ((cut?.First ?? cuts.Next) > expected)
                {
                    missingEnd = cut?.First ?? cuts.Next;
                }

                if (cut is not null)
                {
                    onCut(cut);
                }
            }

            return missingEnd;
        }
    }
}
