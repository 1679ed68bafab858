using System.Text;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire;
using Bft.Wire.Frames;
using Cursor = Bft.Protocol.Receiving.Cursor;
using CursorPosition = Bft.Protocol.Receiving.CursorPosition;

namespace Bft.Client;

// The questions about what the witnesses keep (R9).
public sealed partial class BftClient
{
    /// <summary>The largest page of <see cref="GetTopicsAsync"/>.</summary>
    public const int TopicsPerPageMax = 1000;

    /// <summary>Returns a page of the topics that have messages and that this key may read.</summary>
    /// <param name="prefix">Lists only names that start with this text.</param>
    /// <param name="after">Lists only names after this one. Pass the previous page's <see cref="TopicPage.Next"/>.</param>
    /// <param name="limit">The most topics on the page, from 1 to 1,000.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public async Task<TopicPage> GetTopicsAsync(
        string prefix = "", string? after = null, int limit = 100, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(limit, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(limit, TopicsPerPageMax);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(Encoding.UTF8.GetByteCount(prefix), Topic.LengthMax, nameof(prefix));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(Encoding.UTF8.GetByteCount(after ?? ""), Topic.LengthMax, nameof(after));
        QueryFrame query = new() { Prefix = prefix, After = after ?? "", Limit = limit };
        return await ListAsync(query, (size, answers) => ListingMerge.Topics(size, answers, query, DateTimeOffset.UtcNow), cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns each stream of a topic, with the messages that lie ahead of a reader. That is the reader's lag.</summary>
    /// <param name="topic">The topic.</param>
    /// <param name="from">The reader's positions, or null to count all messages that are kept.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="SubscriptionRefusedException">The client may not read the topic.</exception>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public async Task<IReadOnlyList<StreamInfo>> GetStreamsAsync(Topic topic, Cursor? from = null, CancellationToken cancellationToken = default)
    {
        ThrowIfUnreadable(topic, from);
        from ??= new Cursor(topic);
        Slot[] slots = [.. from.Positions.Select(stream => new Slot(stream.Key, stream.Value.Next))];
        Dictionary<StreamId, StreamFigures> streams = [];
        foreach (Slot[] part in slots.Chunk(FrameLimits.CursorsMax).DefaultIfEmpty([]))
        {
            // Each answer has all streams, but counts from the reader's position only in those that the query named.
            HashSet<StreamId> named = [.. part.Select(slot => slot.Stream)];
            foreach (StreamFigures stream in await ListStreamsAsync(new QueryFrame { Topic = topic, Cursors = part }, cancellationToken).ConfigureAwait(false))
            {
                streams[stream.Stream] = named.Contains(stream.Stream) ? stream : streams.GetValueOrDefault(stream.Stream, stream);
            }
        }

        return [.. streams.Values.Select(stream => InfoOf(stream, from.PositionOf(stream.Stream)))];
    }

    internal Task<StreamFigures[]> ListStreamsAsync(QueryFrame query, CancellationToken cancellationToken) =>
        ListAsync(query, ListingMerge.Streams, cancellationToken);

    /// <summary>Returns the positions that options name as the start, or null for the beginning.</summary>
    internal async Task<Cursor?> FindStartAsync(Topic topic, SubscriptionOptions options, CancellationToken cancellationToken)
    {
        ThrowIfIllegal(options.WhyIllegal(), nameof(options));
        ThrowIfUnreadable(topic, options.StartAt);
        return options.From == StartFrom.Latest
            ? await GetHeadAsync(topic, cancellationToken).ConfigureAwait(false)
            : (await ResolveAsync(topic, options with { UntilEnd = false }, isResumed: false, cancellationToken).ConfigureAwait(false)).StartAt;
    }

    private Task<T> ListAsync<T>(QueryFrame query, Func<CommitteeSize, IReadOnlyList<ListingFrame>, T> merge, CancellationToken cancellationToken) =>
        _committees.AskAsync(async view => merge(
            view.Committee.Size,
            await new ListingCalls(view.Connections, view.Session, view.Committee.Size).AskAsync(query, cancellationToken).ConfigureAwait(false)));

    private static StreamInfo InfoOf(StreamFigures stream, CursorPosition reader)
    {
        long messages = Math.Max(0, stream.Messages - (reader.Next == stream.Start ? reader.MessagesTaken : 0));
        DateTimeOffset? oldest = messages == 0 ? null : ListingMerge.TimeOf(stream.FirstAge, DateTimeOffset.UtcNow);
        return new StreamInfo(stream.Stream, stream.Publisher, stream.Start, stream.End, messages, oldest, stream.IsEstimate);
    }

    /// <summary>Replaces the options that need the witnesses' answers with the positions that they stand for.</summary>
    private async Task<SubscriptionOptions> ResolveAsync(
        Topic topic, SubscriptionOptions options, bool isResumed, CancellationToken cancellationToken)
    {
        (Cursor? start, Cursor? end) = (options.StartAt, null);
        if (!isResumed && options.Tail is { } tail)
        {
            (start, end) = await new TailSearch(this, topic, tail, options.Subjects).RunAsync(cancellationToken).ConfigureAwait(false);
        }
        else if (!isResumed && options.Since is { } since)
        {
            start = await PositionsSinceAsync(topic, since, cancellationToken).ConfigureAwait(false);
        }

        end = options.UntilEnd ? end ?? await GetHeadAsync(topic, cancellationToken).ConfigureAwait(false) : options.Until;
        if (!isResumed && end is not null && options.From == StartFrom.Latest)
        {
            start = options.UntilEnd ? end : await GetHeadAsync(topic, cancellationToken).ConfigureAwait(false);
            options = options with { From = StartFrom.Earliest };
        }

        return options with { StartAt = start, Tail = null, Since = null, Until = end, UntilEnd = false };
    }

    private async Task<Cursor> PositionsSinceAsync(Topic topic, DateTimeOffset since, CancellationToken cancellationToken)
    {
        // Batches grow older while the query travels. The margin must cover that, or the query is repeated.
        for (long marginMs = 250, tries = 1; ; tries++)
        {
            long asked = Environment.TickCount64;
            long ageMs = Math.Max(0, (long)(DateTimeOffset.UtcNow - since).TotalMilliseconds);
            StreamFigures[] streams = await ListStreamsAsync(new QueryFrame { Topic = topic, SinceMs = ageMs + marginMs }, cancellationToken)
                .ConfigureAwait(false);
            long tookMs = Environment.TickCount64 - asked;
            if (tookMs <= marginMs)
            {
                Cursor start = new(topic);
                Array.ForEach(streams, stream => start.Set(stream.Stream, new CursorPosition(stream.Start)));
                return start;
            }

            // The first query also had to connect, so its time says little about the next.
            marginMs = tries == 1 ? marginMs : 2 * tookMs;
        }
    }
}
