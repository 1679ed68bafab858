using System.Text;
using Bft.Protocol.Model;
using Bft.Wire.Frames;
using Cursor = Bft.Protocol.Receiving.Cursor;

namespace Bft.Client;

// The questions about what the witnesses keep (R9).
public sealed partial class BftClient
{
    /// <summary>The largest page of <see cref="GetTopicsAsync"/>.</summary>
    public const int TopicsPerPageMax = 1000;

    private readonly OwnBatches _ownBatches = new(() => Environment.TickCount64);

    internal HistoryQueries History => new(new HistoryHost(this));

    /// <summary>Returns a page of the topics that have messages and that this key may read.</summary>
    /// <param name="prefix">Lists only names that start with this text.</param>
    /// <param name="after">Lists only names after this one. Pass the previous page's <see cref="TopicPage.Next"/>.</param>
    /// <param name="limit">The most topics on the page, from 1 to 1,000.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public async Task<TopicPage> GetTopicsAsync(
        string prefix = "", string? after = null, int limit = 100, CancellationToken cancellationToken = default) =>
        await History.GetTopicsAsync(PageQuery(prefix, after, limit), cancellationToken).ConfigureAwait(false);

    /// <summary>Returns a full page of the topics that got a message within a time.</summary>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public Task<TopicPage> GetRecentTopicsAsync(string prefix, string? after, TimeSpan within, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(within, TimeSpan.Zero);
        QueryFrame query = PageQuery(prefix, after, TopicsPerPageMax) with { SinceMs = (long)within.TotalMilliseconds };
        return History.GetTopicsAsync(query, cancellationToken);
    }

    private static QueryFrame PageQuery(string prefix, string? after, int limit)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(limit, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(limit, TopicsPerPageMax);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(Encoding.UTF8.GetByteCount(prefix), Topic.LengthMax, nameof(prefix));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(Encoding.UTF8.GetByteCount(after ?? ""), Topic.LengthMax, nameof(after));
        return new QueryFrame { Prefix = prefix, After = after ?? "", Limit = limit };
    }

    /// <summary>Returns each stream of a topic, with the messages that lie ahead of a reader. That is the reader's lag.</summary>
    /// <param name="topic">The topic.</param>
    /// <param name="from">The reader's positions, or null to count all messages that are kept.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="SubscriptionRefusedException">The client may not read the topic.</exception>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public async Task<IReadOnlyList<StreamInfo>> GetStreamsAsync(Topic topic, Cursor? from = null, CancellationToken cancellationToken = default)
    {
        await RequireReadableAsync(topic, cancellationToken, from).ConfigureAwait(false);
        if (Cluster.OrderOf(topic) is { } order && from?.Positions.TryGetValue(new StreamId(order), out Protocol.Receiving.CursorPosition at) == true)
        {
            from = await Orders.ToStreamsAsync(topic, at, cancellationToken).ConfigureAwait(false);
        }

        return await History.GetStreamsAsync(from ?? new Cursor(topic), cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns the present end of each stream of a topic.</summary>
    /// <remarks>
    /// It asks all witnesses, and waits until n − f have answered. If one shows more than the others, the client reads
    /// that and hands it to them. The end includes it then, or an <see cref="EndUnconfirmed"/> notice says that it does
    /// not. The end includes what this client has published. Another's message of a moment ago may lie beyond it.
    /// </remarks>
    /// <exception cref="EndNotReachedException">The topic goes on, and too few witnesses take its last batches.</exception>
    /// <exception cref="SubscriptionException">The client may not read the topic.</exception>
    public async Task<Cursor> GetHeadAsync(Topic topic, CancellationToken cancellationToken = default) =>
        (await History.FindEndAsync(topic, SubscriptionOptions.Default, cancellationToken).ConfigureAwait(false)).Positions;

    /// <summary>Returns an end of a topic that includes every batch which n − f witnesses stored before the call.</summary>
    /// <remarks>
    /// Those are all that a subscription with <see cref="SubscriptionOptions.RequireQuorum"/> has delivered. The call waits
    /// for as long as fewer than n − f witnesses answer. The other f can neither delay it nor make the end too short.
    /// </remarks>
    /// <exception cref="SubscriptionException">The client may not read the topic.</exception>
    public async Task<Cursor> GetQuorumHeadAsync(Topic topic, CancellationToken cancellationToken = default) =>
        (await History.FindQuorumEndAsync(topic, cancellationToken).ConfigureAwait(false)).Positions;

    internal Task CheckHistoryAsync(Cursor position, string cursorName, CancellationToken cancellationToken) =>
        History.CheckAsync(position, cursorName, cancellationToken);

    internal Task<TopicEnd> FindEndAsync(Topic topic, SubscriptionOptions options, CancellationToken cancellationToken) =>
        History.FindEndAsync(topic, options, cancellationToken);

    /// <summary>Returns the positions that options name as the start, or null for the beginning.</summary>
    internal async Task<Cursor?> FindStartAsync(Topic topic, SubscriptionOptions options, CancellationToken cancellationToken)
    {
        ThrowIfIllegal(options.WhyIllegal(), nameof(options));
        await RequireReadableAsync(topic, cancellationToken, options.StartAt).ConfigureAwait(false);
        if (options.Ordered)
        {
            Subscription ordered = await SubscribeAsync(topic, options with { CursorName = null }, cancellationToken).ConfigureAwait(false);
            await ordered.DisposeAsync().ConfigureAwait(false);
            return ordered.Start;
        }

        return options.From == StartFrom.Latest
            ? await GetHeadAsync(topic, cancellationToken).ConfigureAwait(false)
            : (await History.ResolveAsync(topic, options with { UntilEnd = false }, saved: null, cancellationToken).ConfigureAwait(false)).StartAt;
    }

    internal Task<Listings> ListAsync(QueryFrame query, CancellationToken cancellationToken) =>
        ListAsync(query, () => { }, cancellationToken);

    /// <param name="query">The query.</param>
    /// <param name="beforeAsking">Is called for each committee that is asked.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    internal Task<Listings> ListAsync(QueryFrame query, Action beforeAsking, CancellationToken cancellationToken) =>
        _committees.AskAsync(async view =>
        {
            beforeAsking();
            ListingCalls calls = new(view.Connections, view.Session, view.Committee.Size);
            return new Listings(view.Committee.Size, await calls.AskAsync(query, cancellationToken).ConfigureAwait(false));
        });

    private sealed class HistoryHost(BftClient client) : IHistoryHost
    {
        public long MonotonicMs => Environment.TickCount64;

        public DateTimeOffset UtcNow => DateTimeOffset.UtcNow;

        public Task<Listings> ListAsync(QueryFrame query, CancellationToken cancellationToken) => client.ListAsync(query, cancellationToken);

        public Task<TopicEnd> SearchAsync(Topic topic, SubscriptionOptions options, CancellationToken cancellationToken) =>
            client._ownBatches.SearchAsync(
                topic, () => SearchOnceAsync(topic, options, cancellationToken), cancellationToken,
                () => client.LastPurgeOf(topic)?.Counter);

        public async Task ReadAsync(Topic topic, SubscriptionOptions options, Action<DeliveredBatch> onBatch, CancellationToken cancellationToken)
        {
            Subscription subscription = await client.SubscribeAsync(topic, options, cancellationToken).ConfigureAwait(false);
            await using (((IAsyncDisposable)subscription).ConfigureAwait(false))
            {
                await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(cancellationToken).ConfigureAwait(false))
                {
                    onBatch(batch);
                }
            }
        }

        public void Notify(ClientNotice notice) => client.Notify(notice);

        private async Task<TopicEnd> SearchOnceAsync(Topic topic, SubscriptionOptions options, CancellationToken cancellationToken)
        {
            Subscription search = await client.SubscribeAsync(topic, options, cancellationToken).ConfigureAwait(false);
            await search.DisposeAsync().ConfigureAwait(false);
            return search.FoundEnd!;
        }
    }
}
