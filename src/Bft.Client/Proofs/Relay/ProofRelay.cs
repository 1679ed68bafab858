using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Receiving;
using Bft.Wire;

namespace Bft.Client;

/// <summary>Passes topics on with their proofs, to readers that verify them and need not trust this process. Thread-safe.</summary>
/// <remarks>
/// The gateway serves its proofs with this. All readers of a topic share its heads and its newest batches, and take turns
/// for older ones, so that any number of them need at most 32 calls at a witness. A reading in an order takes a second
/// subscription, for the order's records.
/// </remarks>
/// <param name="client">The client that reads.</param>
public sealed class ProofRelay(BftClient client) : IDisposable
{
    internal const int UsualMemoryBytes = 256 * 1024 * 1024;

    private const int LiveTopicsMax = 8;

    private readonly Lock _lock = new();
    private readonly Dictionary<(Topic Name, Digest? Order), RelayedTopic> _topics = []; // bound: the open feeds

    internal BftClient Client => client;

    /// <summary>A feed needs one of these to read from the witnesses for itself, and never keeps it for its reader.</summary>
    internal SemaphoreSlim Readings { get; } = new(4);

    internal SemaphoreSlim HeadRequests { get; } = new(4);

    /// <summary>The topics without one of these get their new batches only with the next heads.</summary>
    internal SemaphoreSlim LiveTopics { get; } = new(LiveTopicsMax);

    /// <summary>Bounds the larger records that wait for their readers.</summary>
    internal ByteBudget Memory { get; init; } = new(UsualMemoryBytes);

    /// <summary>Writes an export that does not end, with the witnesses' heads. docs/design/wire.md describes it.</summary>
    /// <remarks>An ordered topic comes in its order, with the proof of each position.</remarks>
    /// <param name="from">The topic, and what the reader has of it. An order counts as a stream whose slots are its positions.</param>
    /// <param name="output">It gets nothing before the first heads have come. The caller closes it.</param>
    /// <param name="cancellationToken">Ends the feed, which never ends without an exception.</param>
    /// <exception cref="TooFewAnswersException">Too few witnesses give a head.</exception>
    /// <exception cref="SubscriptionException">The topic cannot be read, or has got or lost its order.</exception>
    /// <exception cref="TimeoutException">The reader has taken less than 64 KiB in 10 s, or holds memory that others need.</exception>
    public Task WriteFeedAsync(Cursor from, Stream output, CancellationToken cancellationToken) =>
        WriteAsync(from, output, ignoresOrder: false, cancellationToken);

    /// <summary>Writes a feed as <see cref="WriteFeedAsync"/> does, but neither waits for the topic's order nor proves it.</summary>
    /// <inheritdoc cref="WriteFeedAsync" path="/exception"/>
    public Task WriteFeedWithoutOrderAsync(Cursor from, Stream output, CancellationToken cancellationToken) =>
        WriteAsync(from, output, ignoresOrder: true, cancellationToken);

    /// <summary>Returns a message's receipt, or null if the topic has no such message. It takes its turn with the feeds.</summary>
    /// <exception cref="TooFewAnswersException">Too few witnesses give a timestamp.</exception>
    /// <exception cref="SubscriptionException">The topic cannot be read.</exception>
    /// <exception cref="SharedChunkException">The receipt would reveal other messages of the same chunk.</exception>
    public Task<Receipt?> GetReceiptAsync(Topic topic, MessagePosition position, bool withTimestamp, CancellationToken cancellationToken) =>
        InTurnAsync(() => client.Receipts.GetAsync(topic, position, cancellationToken), withTimestamp, cancellationToken);

    /// <summary>Returns a receipt as <see cref="GetReceiptAsync"/> does, even if it reveals other messages.</summary>
    public Task<Receipt?> GetReceiptWithNeighboursAsync(
        Topic topic, MessagePosition position, bool withTimestamp, CancellationToken cancellationToken) =>
        InTurnAsync(() => client.Receipts.GetWithNeighboursAsync(topic, position, cancellationToken), withTimestamp, cancellationToken);

    /// <summary>Call it when all feeds have ended.</summary>
    public void Dispose()
    {
        Readings.Dispose();
        HeadRequests.Dispose();
        LiveTopics.Dispose();
    }

    /// <summary>Takes one turn at the witnesses, and writes afterwards, so that a slow reader keeps nobody waiting.</summary>
    /// <returns>Whether the turn has brought a batch.</returns>
    internal async Task<bool> TakeTurnAsync(FeedOutput output, Func<FeedTurn, Task> read, CancellationToken cancellationToken)
    {
        bool hasRead;
        await Readings.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            hasRead = await ReadAsync(read, cancellationToken).ConfigureAwait(false);
            await output.ReserveAsync(output.Length).ConfigureAwait(false);
        }
        finally
        {
            Readings.Release();
        }

        await output.FlushAsync().ConfigureAwait(false);
        return hasRead;
    }

    private async Task<bool> ReadAsync(Func<FeedTurn, Task> read, CancellationToken cancellationToken)
    {
        using FeedTurn turn = new(client.Time, cancellationToken);
        try
        {
            await read(turn).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The turn is over.
        }

        return turn.HasBatch;
    }

    private async Task WriteAsync(Cursor from, Stream output, bool ignoresOrder, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(from);
        await client.RequireReadableAsync(from.Topic, cancellationToken).ConfigureAwait(false);
        RelayedTopic topic = Join(from.Topic, ignoresOrder ? null : client.Cluster.OrderOf(from.Topic));
        try
        {
            using FeedOutput feed = new(this, from.Topic, output, cancellationToken);
            Task running = topic.Order is { } order
                ? new OrderedFeed(this, topic, order, feed).RunAsync(from, cancellationToken)
                : new Feed(this, topic, feed, ignoresOrder).RunAsync(from, cancellationToken);
            await running.ConfigureAwait(false);
        }
        finally
        {
            if (Leave(topic))
            {
                await topic.DisposeAsync().ConfigureAwait(false);
            }
        }
    }

    private RelayedTopic Join(Topic name, Digest? order)
    {
        lock (_lock)
        {
            RelayedTopic topic = _topics.GetValueOrDefault((name, order)) ?? (_topics[(name, order)] = new RelayedTopic(this, name, order));
            topic.Readers++;
            return topic;
        }
    }

    private bool Leave(RelayedTopic topic)
    {
        lock (_lock)
        {
            return --topic.Readers == 0 && _topics.Remove((topic.Name, topic.Order));
        }
    }

    private async Task<Receipt?> InTurnAsync(Func<Task<Receipt?>> get, bool withTimestamp, CancellationToken cancellationToken)
    {
        await Readings.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            Receipt? receipt = await get().ConfigureAwait(false);
            return receipt is not null && withTimestamp
                ? await client.Receipts.AddTimestampAsync(receipt, cancellationToken).ConfigureAwait(false)
                : receipt;
        }
        finally
        {
            Readings.Release();
        }
    }
}
