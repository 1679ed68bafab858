using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Asks about ordered topics. Every subscription follows their order.</summary>
public sealed class ClientOrders
{
    private readonly BftClient _client;

    internal ClientOrders(BftClient client) => _client = client;

    /// <summary>The orders for which this client's readers and publishers have been waiting for some seconds, with the reasons.</summary>
    public IReadOnlyList<OrderStalled> Stalled => [.. _client.Stalls.Values.DistinctBy(stall => stall.Topic).OrderBy(stall => stall.Topic)];

    /// <summary>Returns the state of a topic's order. If batches are waiting, it gives the orderers six seconds to make a cut.</summary>
    /// <exception cref="SubscriptionException">The topic is not ordered, or the client has no right in it.</exception>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public Task<OrderStatus> GetStatusAsync(string topic, CancellationToken cancellationToken = default) =>
        OrderSurvey.TakeAsync(_client, new Topic(topic), hasWaited: false, cancellationToken);

    /// <summary>Begins to follow a topic's order, so that a publisher can wait for its positions. Call it before you publish.</summary>
    /// <remarks>It waits for as long as too few witnesses answer.</remarks>
    /// <exception cref="SubscriptionException">The topic is not ordered, or the client has no right in it.</exception>
    public Task<OrderWatch> WatchAsync(string topic, CancellationToken cancellationToken = default) =>
        OrderWatch.OpenAsync(_client, new Topic(topic), cancellationToken);

    /// <summary>Agrees, with an orderer's key, to the orderers that the topic's owner asks for. Nobody can take that back.</summary>
    /// <param name="topic">The ordered topic.</param>
    /// <param name="status">What the caller has checked. Only its <see cref="OrderStatus.NextOrderers"/> are approved.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <inheritdoc cref="GetStatusAsync" path="/exception"/>
    public async Task ApproveAsync(string topic, OrderStatus status, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(status);
        Topic name = new(topic);
        OrderGenesis order = await OrderHost.FindAsync(_client, name, cancellationToken).ConfigureAwait(false);
        TopicOrder entry = _client.Cluster.Directory.OrderOf(topic)!;
        CharterChain chain = status.Chain;
        if (status.Id != order.Id || !entry.Orderers.SequenceEqual(status.NextOrderers) || chain.ApprovalOf(entry.Wanted) is not { } vote)
        {
            throw new OrderException(name, "these orderers do not wait for an approval. `bft order status` shows the present state.");
        }

        if (chain.Charter.IndexOf(_client.Identity) < 0)
        {
            throw new OrderException(name, "only a present orderer can approve. Use its key as the identity.");
        }

        OrderRecord record = new(order.Id)
        {
            Replacements = chain.Replacements,
            Approvals = chain.Sign(vote, _client.Committees.Current.Session.Signer),
        };

        // The orderer's own stream must end with the orderer's own state.
        PublisherOptions options = new() { KeepJournal = false, ReuseStreams = false };
        Publisher publisher = await _client.OpenPublisherAsync(CutReader.TopicOf(name), options, cancellationToken).ConfigureAwait(false);
        await using (((IAsyncDisposable)publisher).ConfigureAwait(false))
        {
            await publisher.PublishAsync(record.Encode(), cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Tells whether a cursor has a position in an order that its topic has no longer.</summary>
    internal bool IsOfEndedOrder(Cursor cursor)
    {
        ClusterFile cluster = _client.Cluster;
        return cluster.Directory.OrderHistory.Of(cursor.Topic.Name)
            .Any(order => order != cluster.OrderOf(cursor.Topic) && cursor.PositionOf(new StreamId(order)) != default);
    }

    /// <summary>Turns a cursor's position in the order into positions in the streams. Batches without a position count as read.</summary>
    /// <returns>Those positions, and the positions up to the last ones ahead of the cursor whose cuts are missing.</returns>
    internal async Task<(Cursor Streams, SlotsSkipped? Missing)> ToStreamsAsync(Cursor cursor, CancellationToken cancellationToken)
    {
        if (_client.Cluster.OrderOf(cursor.Topic) is not { } id || !cursor.Positions.TryGetValue(new StreamId(id), out CursorPosition at))
        {
            return IsOfEndedOrder(cursor) ? throw OrderException.OfEndedOrder(cursor.Topic) : (cursor, null);
        }

        Cursor streams = await _client.GetHeadAsync(cursor.Topic, cancellationToken).ConfigureAwait(false);
        OrderHost host = new(_client, OrderHost.GenesisOf(_client.Cluster, cursor.Topic), SubscriptionOptions.Default, cancellationToken);
        long missingEnd = await new OrderSearch(host, host.Chain)
            .MoveBackAsync(streams, new OrderPosition((long)at.Next.Value, at.MessagesTaken)).ConfigureAwait(false);

        // The cursor may have read without the order before.
        foreach ((StreamId stream, CursorPosition own) in cursor.Positions.Where(one => streams.Positions.ContainsKey(one.Key)))
        {
            CursorPosition found = streams.PositionOf(stream);
            if ((own.Next, own.MessagesTaken).CompareTo((found.Next, found.MessagesTaken)) > 0)
            {
                streams.Set(stream, own);
            }
        }

        return (streams, missingEnd == 0 ? null : new SlotsSkipped(new StreamId(id), at.Next, new Sequence((ulong)missingEnd)) { IsOfOrder = true });
    }
}
