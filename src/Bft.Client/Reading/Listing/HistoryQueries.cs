using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>R9: finds out what the witnesses keep, and where reading starts and ends. It has no sockets, timers or threads.</summary>
internal sealed class HistoryQueries(IHistoryHost host)
{
    /// <summary>Batches grow older while a query by age travels. The margin must cover that, or the query is repeated.</summary>
    private const long FirstMarginMs = 250;

    public async Task<TopicPage> GetTopicsAsync(QueryFrame query, CancellationToken cancellationToken)
    {
        Listings listings = await host.ListAsync(query, cancellationToken).ConfigureAwait(false);
        return ListingMerge.Topics(listings.Size, listings.Answers, query, host.UtcNow);
    }

    public async Task<IReadOnlyList<StreamInfo>> GetStreamsAsync(Cursor from, CancellationToken cancellationToken)
    {
        (StreamFigures[] streams, bool isDisputed) = await CountFromAsync(from, cancellationToken).ConfigureAwait(false);
        bool isInDoubt = isDisputed || streams.Any(stream => stream.End < from.PositionOf(stream.Stream).Next);
        if (isInDoubt && !host.MayOnlyList(from.Topic))
        {
            // The search also hands over what too few witnesses store, so they can count it afterwards.
            TopicEnd end = await FindEndAsync(from.Topic, SubscriptionOptions.Default, cancellationToken).ConfigureAwait(false);
            CheckPosition(from, end);
            streams = ListingMerge.Reaching((await CountFromAsync(from, cancellationToken).ConfigureAwait(false)).Streams, from, end.Positions);
        }

        return [.. streams.Select(stream => InfoOf(stream, from.PositionOf(stream.Stream)))];
    }

    /// <summary>Returns when one slot of each of some streams was stored, even if retention has deleted its messages.</summary>
    public async Task<Dictionary<StreamId, DateTimeOffset>> FindStoredTimesAsync(
        Topic topic, IEnumerable<Slot> slots, CancellationToken cancellationToken)
    {
        Dictionary<StreamId, DateTimeOffset> times = [];
        foreach (Slot[] part in slots.Chunk(FrameLimits.CursorsMax))
        {
            QueryFrame query = new() { Topic = topic, Cursors = part, IsForAges = true };
            Listings listings = await host.ListAsync(query, cancellationToken).ConfigureAwait(false);
            ILookup<StreamId, StreamFigures> listed = listings.MergeStreams().ToLookup(stream => stream.Stream);
            foreach (Slot slot in part)
            {
                // The witnesses do not list a batch yet that was certified a moment ago.
                IEnumerable<long> ages = listed[slot.Stream].Where(stream => slot.Sequence < stream.End).Select(stream => stream.FirstAge);
                times[slot.Stream] = ListingMerge.TimeOf(ages.FirstOrDefault(), host.UtcNow);
            }
        }

        return times;
    }

    /// <exception cref="EndNotReachedException">The topic goes on, and too few witnesses take its last batches.</exception>
    public async Task<TopicEnd> FindEndAsync(Topic topic, SubscriptionOptions reader, CancellationToken cancellationToken)
    {
        SubscriptionOptions options = new() { SilenceMax = reader.SilenceMax };
        TopicEnd end = await host.SearchAsync(topic, options, cancellationToken).ConfigureAwait(false);
        if (end.Stuck is { } stuck)
        {
            throw new EndNotReachedException(topic, stuck);
        }

        if (end.Unconfirmed.Count > 0)
        {
            host.Notify(new EndUnconfirmed(topic, end.Unconfirmed));
        }

        return end;
    }

    /// <summary>R1, R12: reads one batch after each position, so that the receiver compares the digests there.</summary>
    public async Task CheckAsync(Cursor position, string cursorName, CancellationToken cancellationToken)
    {
        TopicEnd end = await FindEndAsync(position.Topic, SubscriptionOptions.Default, cancellationToken).ConfigureAwait(false);
        CheckPosition(position, end, saved: null, new SubscriptionOptions { CursorName = cursorName });
        Cursor start = end.Positions.Copy();
        Cursor until = end.Positions.Copy();
        foreach ((StreamId stream, CursorPosition at) in position.Positions)
        {
            Sequence last = end.Positions.PositionOf(stream).Next;
            if (at.Last == default || at.Next > last)
            {
                continue;
            }

            start.Set(stream, at);
            if (at.Next < last)
            {
                until.Set(stream, new CursorPosition(at.Next.Following));
            }
        }

        SubscriptionOptions options = new() { StartAt = start, Until = until, KnownEnd = end.Positions, AllowGaps = true };
        await host.ReadAsync(position.Topic, options, static _ => { }, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>R11: finds an end that the whole lists of n − f witnesses do not go beyond.</summary>
    public Task<TopicEnd> FindQuorumEndAsync(Topic topic, CancellationToken cancellationToken) =>
        host.SearchAsync(topic, new SubscriptionOptions { RequireQuorum = true }, cancellationToken);

    /// <summary>Replaces the options that need the witnesses' answers with the positions that they stand for.</summary>
    public async Task<ReadPlan> ResolveAsync(Topic topic, SubscriptionOptions options, CursorStore? saved, CancellationToken cancellationToken)
    {
        // R12 guards the application's own position, and not one that is found here.
        options = options with { AllowGaps = options.AllowGaps || options is { CursorName: null, StartAt: null } };
        bool isResumed = saved is not null;
        bool isUntilEnd = options.UntilEnd;
        int? tail = isResumed ? null : options.Tail;
        Cursor? start = !isResumed && options.Since is { } since
            ? await PositionsSinceAsync(topic, since, cancellationToken).ConfigureAwait(false)
            : options.StartAt;
        bool isFromEnd = !isResumed && options.From == StartFrom.Latest && (options.UntilEnd || options.Until is not null);
        TopicEnd? end = null;
        if (options.UntilEnd || tail is not null || isFromEnd)
        {
            end = await FindEndAsync(topic, options, cancellationToken).ConfigureAwait(false);
            CheckPosition(saved?.Cursor ?? options.StartAt, end, saved, options);
            start = tail is { } count ? await PositionsOfTailAsync(end.Positions, count, options, cancellationToken).ConfigureAwait(false)
                : isFromEnd ? end.Positions
                : start;
            options = options with
            {
                From = isFromEnd ? StartFrom.Earliest : options.From,
                Until = options.UntilEnd ? end.Positions : options.Until,
                KnownEnd = end.Positions,
            };
        }

        // The subscription reads these for as long as it runs, and the application may go on changing its own.
        options = options with
        {
            StartAt = start?.Copy(),
            Until = options.Until?.Copy(),
            KnownEnd = options.KnownEnd?.Copy(),
            Subjects = options.Subjects?.ToArray(),
            Tail = null,
            Since = null,
            UntilEnd = false,
        };
        return new ReadPlan(topic, options, end) { IsUntilEnd = isUntilEnd };
    }

    /// <summary>Returns the first slot of each stream that is kept, at or above a position.</summary>
    public async Task<Cursor> FindFloorsAsync(Cursor from, CancellationToken cancellationToken)
    {
        Cursor floors = new(from.Topic);
        foreach (StreamFigures stream in (await CountFromAsync(from, cancellationToken).ConfigureAwait(false)).Streams)
        {
            floors.Set(stream.Stream, new CursorPosition(stream.Start));
        }

        return floors;
    }

    /// <summary>R10, R12: reports a position beyond an end that was found after it, or stops the reader.</summary>
    public void CheckPosition(Cursor? position, TopicEnd end, CursorStore? saved = null, SubscriptionOptions? reader = null)
    {
        bool isPurged = PositionCheck.IsPurged(end.PurgedUpTo, saved?.PurgedUpTo ?? 0, end.IsAfterRestore);
        if (position is null || PositionCheck.Beyond(position, end.Positions, end.Unconfirmed, isPurged) is not [_, ..] lost)
        {
            return;
        }

        // R12: only the end of the present epoch has a digest, and a stream that a restore has closed is older (B2).
        Slot[] open = Array.FindAll(lost, batch =>
            end.Positions.Positions.TryGetValue(batch.Stream, out CursorPosition at) && (!end.IsAfterRestore || at.Last != default));
        if (reader is { AllowGaps: false } && open.Length > 0)
        {
            throw new CursorAheadException(position.Topic, reader.CursorName, open);
        }

        if (!(end.IsAfterRestore && saved?.TryNoteLoss(lost) == false))
        {
            host.Notify(new PositionBeyondEnd(position.Topic, lost) { IsAfterRestore = end.IsAfterRestore });
        }
    }

    private StreamInfo InfoOf(StreamFigures stream, CursorPosition reader)
    {
        long messages = Math.Max(0, stream.Messages - (reader.Next == stream.Start ? reader.MessagesTaken : 0));
        DateTimeOffset? oldest = messages == 0 ? null : ListingMerge.TimeOf(stream.FirstAge, host.UtcNow);
        return new StreamInfo(stream.Stream, stream.Publisher, stream.Start, stream.End, messages, oldest, stream.IsEstimate);
    }

    public async Task<(StreamFigures[] Streams, bool IsDisputed)> CountFromAsync(Cursor from, CancellationToken cancellationToken)
    {
        Slot[] slots = [.. from.Positions.Select(stream => new Slot(stream.Key, stream.Value.Next))];
        Dictionary<StreamId, StreamFigures> streams = [];
        bool isDisputed = false;
        foreach (Slot[] part in slots.Chunk(FrameLimits.CursorsMax).DefaultIfEmpty([]))
        {
            Listings listings = await host.ListAsync(new QueryFrame { Topic = from.Topic, Cursors = part }, cancellationToken).ConfigureAwait(false);
            StreamFigures[] merged = listings.MergeStreams();
            isDisputed |= ListingMerge.IsDisputed(listings.Answers, merged);

            // Each answer has all streams, but counts from the reader's position only in those that the query named.
            HashSet<StreamId> named = [.. part.Select(slot => slot.Stream)];
            foreach (StreamFigures stream in merged)
            {
                streams[stream.Stream] = named.Contains(stream.Stream) ? stream : streams.GetValueOrDefault(stream.Stream, stream);
            }
        }

        return ([.. streams.Values], isDisputed);
    }

    private async Task<Cursor> PositionsSinceAsync(Topic topic, DateTimeOffset since, CancellationToken cancellationToken)
    {
        // The wall clock is read once, so that a jump during the search changes nothing.
        long sinceMs = host.MonotonicMs - (long)(host.UtcNow - since).TotalMilliseconds;
        for (long marginMs = FirstMarginMs, tries = 1; ; tries++)
        {
            long asked = host.MonotonicMs;
            QueryFrame query = new() { Topic = topic, SinceMs = Math.Max(0, asked - sinceMs) + marginMs };
            Listings listings = await host.ListAsync(query, cancellationToken).ConfigureAwait(false);
            long tookMs = host.MonotonicMs - asked;
            if (tookMs <= marginMs)
            {
                Cursor start = new(topic);
                Array.ForEach(listings.MergeStreams(), stream => start.Set(stream.Stream, new CursorPosition(stream.Start)));
                return start;
            }

            // The first query also had to connect, so its time says little about the next.
            marginMs = tries == 1 ? marginMs : 2 * tookMs;
        }
    }

    private async Task<Cursor> PositionsOfTailAsync(Cursor end, int count, SubscriptionOptions reader, CancellationToken cancellationToken)
    {
        SubscriptionOptions options = new() { Until = end, KnownEnd = end, Subjects = reader.Subjects, SilenceMax = reader.SilenceMax, AllowGaps = true };
        TailSearch search = new(end, count);
        while (search.Start is null)
        {
            Listings listings = await host.ListAsync(search.Query, cancellationToken).ConfigureAwait(false);
            if (search.OnListed(listings.MergeStreams()) is { } from)
            {
                await host.ReadAsync(end.Topic, options with { StartAt = from }, search.OnBatch, cancellationToken).ConfigureAwait(false);
                search.OnRead();
            }
        }

        return search.Start;
    }
}
