using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire.Dialing;

namespace Bft.Client;

/// <summary>Gets receipts and their timestamps from the witnesses.</summary>
public sealed class ClientReceipts
{
    /// <summary>A batch that has just been certified needs a moment until the witnesses have stored its certificate.</summary>
    private static readonly Backoff UntilStored = new(FirstMs: 40, MaxMs: 10_240, RetriesMax: 9);

    private readonly BftClient _client;

    internal ClientReceipts(BftClient client) => _client = client;

    /// <summary>Returns a message's receipt, or null if the topic has no such message, or no longer has it.</summary>
    /// <exception cref="SubscriptionException">The topic cannot be read.</exception>
    /// <exception cref="SharedChunkException">The receipt would reveal other messages of the same chunk.</exception>
    public async Task<Receipt?> GetAsync(Topic topic, MessagePosition position, CancellationToken cancellationToken = default) =>
        (await FindBatchAsync(topic, position, cancellationToken).ConfigureAwait(false))?.ToReceipt(position.Index);

    /// <summary>Returns a receipt as <see cref="GetAsync"/> does, even if it reveals other messages to whoever gets it.</summary>
    /// <exception cref="SubscriptionException">The topic cannot be read.</exception>
    public async Task<Receipt?> GetWithNeighboursAsync(
        Topic topic, MessagePosition position, CancellationToken cancellationToken = default) =>
        (await FindBatchAsync(topic, position, cancellationToken).ConfigureAwait(false))?.ToReceiptWithNeighbours(position.Index);

    /// <summary>Returns a receipt that also proves that its messages exist by now.</summary>
    /// <remarks>The client must be their publisher, or a reader of their topic.</remarks>
    /// <exception cref="ArgumentException">The receipt belongs to another cluster.</exception>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses confirm that they store the batch.</exception>
    public async Task<Receipt> AddTimestampAsync(Receipt receipt, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(receipt);
        if (!BatchStatement.TryParse(_client.Cluster.Committee.Cluster, receipt.Statement.Bytes.Span, out BatchStatement? batch, out _))
        {
            throw new ArgumentException("The receipt is not of this cluster.", nameof(receipt));
        }

        HeadCalls calls = new(_client.Committees);
        Retry retry = new(UntilStored, _client.Time) { When = error => error is TooFewAnswersException { IsRefusal: false } };
        (StreamHead[] heads, Committee committee) =
            await retry.RunAsync(token => calls.GetTimestampAsync(batch, token), cancellationToken).ConfigureAwait(false);
        return receipt with { Timestamp = heads, Changes = committee.Chain };
    }

    private async Task<DeliveredBatch?> FindBatchAsync(Topic topic, MessagePosition position, CancellationToken cancellationToken)
    {
        Cursor start = await _client.GetHeadAsync(topic, cancellationToken).ConfigureAwait(false);
        if (start.PositionOf(position.Stream).Next <= position.Sequence)
        {
            return null;
        }

        Cursor end = new(topic);
        end.Set(position.Stream, new CursorPosition(position.Sequence.Following));
        start.Set(position.Stream, new CursorPosition(position.Sequence));
        SubscriptionOptions options = new() { StartAt = start, Until = end, KnownEnd = end, QueueBytesMax = 1, IgnoreOrder = true };
        DeliveredBatch? batch = await _client.ReadAsync(topic, options, cancellationToken).Batches()
            .FirstOrDefaultAsync(cancellationToken).ConfigureAwait(false);
        return position.Index < batch?.Count ? batch : null;
    }
}
