using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>Reads one topic: first its history, then new messages. Only one loop may read at a time.</summary>
/// <remarks>
/// When a witness fails, the subscription moves to another by itself. If it cannot continue, the loop throws a
/// <see cref="SubscriptionException"/>. Deliveries and batches stay valid after the loop has moved on.
/// </remarks>
public interface ISubscription : IAsyncEnumerable<Delivery>, IAsyncDisposable
{
    /// <summary>The topic that is read.</summary>
    Topic Topic { get; }

    /// <summary>The bytes that were received and are not yet consumed, plus 1 KiB for each waiting batch.</summary>
    long WaitingBytes { get; }

    /// <summary>Reads whole batches, which is faster.</summary>
    /// <remarks>Start at <see cref="DeliveredBatch.FirstPosition"/>, because the messages before it were already read.</remarks>
    /// <exception cref="SubscriptionException">The subscription cannot continue.</exception>
    IAsyncEnumerable<DeliveredBatch> ReadBatchesAsync(CancellationToken cancellationToken = default);

    /// <summary>Records on disk that this message, and all before it in its stream, are done.</summary>
    /// <remarks>
    /// A commit below an earlier one changes nothing. Without <see cref="SubscriptionOptions.CursorName"/> the call does
    /// nothing.
    /// </remarks>
    /// <exception cref="Bft.Storage.DiskException">The cursor could not be written. Later commits fail too.</exception>
    /// <exception cref="ObjectDisposedException">The subscription was disposed. The message will be redelivered.</exception>
    Task CommitAsync(Delivery delivery, CancellationToken cancellationToken = default);

    /// <summary>Records on disk that this batch, and all before it in its stream, are done.</summary>
    /// <inheritdoc cref="CommitAsync(Delivery, CancellationToken)"/>
    Task CommitAsync(DeliveredBatch batch, CancellationToken cancellationToken = default);
}
