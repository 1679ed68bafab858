using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Gives an order's readers and its orderer a client's subscriptions.</summary>
internal sealed class OrderHost(BftClient client, OrderGenesis order, SubscriptionOptions options, CancellationToken cancellationToken)
    : IOrderHost
{
    /// <summary>Records are small, and a search reads only the first of each stream.</summary>
    private const long RecordsQueueBytes = 1024 * 1024;

    public long NowMs => client.Time.MonotonicMs;

    public ulong ClosedUpTo { get; } = Math.Max(1, client.Cluster.Committee.EraStart) - 1;

    public CharterChain Chain { get; } = new(order, RememberedSignatures.Instance);

    /// <exception cref="OrderException">The topic is not ordered.</exception>
    public static async Task<OrderGenesis> FindAsync(BftClient client, Topic topic, CancellationToken cancellationToken)
    {
        // A saved copy of the directory may name an earlier order.
        ClusterFile cluster = client.HasDirectory() ? await client.Directory.RefreshAsync(cancellationToken).ConfigureAwait(false) : client.Cluster;
        return GenesisOf(cluster, topic);
    }

    /// <summary>Finds a topic's order, and waits for the witnesses as a reader does.</summary>
    /// <inheritdoc cref="FindAsync" path="/exception"/>
    public static Task<OrderGenesis> AwaitAsync(BftClient client, Topic topic, CancellationToken cancellationToken) =>
        client.UntilAnsweredAsync(token => FindAsync(client, topic, token), cancellationToken);

    /// <inheritdoc cref="FindAsync" path="/exception"/>
    public static OrderGenesis GenesisOf(ClusterFile cluster, Topic topic) => cluster.Directory.OrderOf(topic.Name)?.Genesis switch
    {
        null when cluster.Directory.Promises.OrderOf(topic.Name) is not null =>
            throw new OrderException(topic, "its promised order is no longer in the directory, and it can have no other."),
        null => throw new OrderException(topic, "it is not ordered. Its owner changes that with `bft topic edit --ordered`."),
        { } genesis when genesis.Cluster == cluster.Committee.Cluster && genesis.IsSigned(Ed25519.Instance) => genesis,
        _ => throw new OrderException(topic, "its owner has published an order with an invalid signature."),
    };

    /// <summary>Says why this host's readers cannot go on, or returns null.</summary>
    public string? WhyOver()
    {
        if (client.Cluster.OrderOf(order.Topic) != order.Id)
        {
            return "its owner has ended this order, or has begun another one.";
        }

        return client.Cluster.Committee.EraStart > ClosedUpTo + 1
            ? "the cluster was restored from backups. Read the topic again from the last position."
            : null;
    }

    public Task<TopicEnd> GetHeadAsync(Topic topic) => client.UntilAnsweredAsync(_ => FindHeadAsync(topic), cancellationToken);

    public Task<Cursor> GetFloorsAsync(Cursor from) =>
        client.UntilAnsweredAsync(token => client.History.FindFloorsAsync(from, token), cancellationToken);

    public async Task<IOrderFeed> OpenAsync(Cursor start, Cursor? end)
    {
        bool isOfRecords = start.Topic != order.Topic;
        SubscriptionOptions own = new()
        {
            StartAt = start,
            KnownEnd = end,
            Subjects = isOfRecords ? null : options.Subjects,
            QueueBytesMax = isOfRecords ? RecordsQueueBytes : options.QueueBytesMax,
            SilenceMax = options.SilenceMax,
            FirstServing = options.FirstServing,
            RequireQuorum = options.RequireQuorum,
            AllowGaps = true,
            IgnoreOrder = true,
            HasForeignStart = true,
        };
        return new Feed(this, await TopicReader.OpenAsync(client, start.Topic, own, cancellationToken).ConfigureAwait(false), isOfRecords);
    }

    private async Task<TopicEnd> FindHeadAsync(Topic topic)
    {
        TopicEnd end = await client.History.FindEndAsync(topic, options, cancellationToken).ConfigureAwait(false);
        if (ClosedUpTo == 0 || topic != order.Topic)
        {
            return end;
        }

        HeadRound round = await new HeadCalls(client.Committees).GetRoundAsync(topic, cancellationToken).ConfigureAwait(false);
        IEnumerable<StreamHeader> closed = round.Streams.Select(stream => stream.Header).Where(stream => SlotRun.IsPurged(stream, ClosedUpTo));
        return end with { Closed = closed.ToDictionary(stream => stream.Id, stream => stream.Incarnation.Counter) };
    }

    private FeedItem ItemOf(DeliveryInOrder next, bool isOfRecords)
    {
        if (next.Purge is not null || next.Gap is not null)
        {
            return new FeedItem { Purge = next.Purge, Gap = next.Gap?.Take() };
        }

        Protocol.Verification.VerifiedBatch batch = next.Covered.Batch;
        FeedItem item = new()
        {
            Stream = batch.Statement.Statement.Header,
            Slot = batch.Reference.Slot,
            Bytes = ReceiverDriver.CostOf(batch),
            Batch = next.Covered,
        };
        if (!isOfRecords)
        {
            return item;
        }

        DecodedMessage[] messages = DecodedBody.Read(batch.Statement.Statement.Body, batch.Body, client.Cluster.Limits);
        FeedItem copy = item with { Batch = null, Messages = [.. messages.Select(one => (ReadOnlyMemory<byte>)one.Message.Payload.ToArray())] };
        item.Release();
        return copy;
    }

    private CancellationTokenSource NewTimeout(long timeoutMs) => client.Time.StartTimeout(TimeSpan.FromMilliseconds(timeoutMs), cancellationToken);

    private void ThrowIfEnded()
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (WhyOver() is { } reason)
        {
            throw new OrderException(order.Topic, reason);
        }
    }

    /// <summary>Takes the batches from the reader's source, because the reader of the order makes deliveries of them.</summary>
    private sealed class Feed(OrderHost host, TopicReader reader, bool isOfRecords) : IOrderFeed
    {
        public async ValueTask<FeedItem?> NextAsync(long timeoutMs)
        {
            host.ThrowIfEnded();
            DeliveryInOrder next;
            while (!reader.Source.Deliveries.TryRead(out next))
            {
                if (timeoutMs == 0 && !reader.Source.Deliveries.Completion.IsCompleted)
                {
                    return null;
                }

                using CancellationTokenSource timeout = host.NewTimeout(Math.Max(1, timeoutMs));
                try
                {
                    bool hasMore = await reader.Source.Deliveries.WaitToReadAsync(timeout.Token).ConfigureAwait(false);
                    ObjectDisposedException.ThrowIf(!hasMore, typeof(BftClient));
                }
                catch (OperationCanceledException)
                {
                    host.ThrowIfEnded();
                    return null;
                }
            }

            FeedItem item = host.ItemOf(next, isOfRecords);
            reader.Source.OnTaken(item.Bytes);
            return item;
        }

        public ValueTask DisposeAsync() => reader.DisposeAsync();
    }
}
