using System.Buffers;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire;

namespace Bft.Client;

/// <summary>A verified batch with its messages. Its memory is reused when the loop moves on.</summary>
public sealed class DeliveredBatch
{
    private readonly ReceivedBatch _covered;
    private readonly ClusterLimits _limits;
    private DecodedMessage[] _messages;
    private PooledBuffer? _decompressed;

    /// <param name="covered">With its body.</param>
    /// <param name="firstPosition">Messages that this cursor took before.</param>
    /// <param name="isRedelivery">R3.</param>
    /// <param name="limits">The cluster's.</param>
    internal DeliveredBatch(ReceivedBatch covered, int firstPosition, bool isRedelivery, ClusterLimits limits)
    {
        _covered = covered;
        _limits = limits;
        FirstPosition = Math.Min(firstPosition, Count);
        IsRedelivery = isRedelivery;
        _messages = ArrayPool<DecodedMessage>.Shared.Rent(Count);
        DecodedBody.Read(covered.Batch.Statement.Statement.Body, covered.Batch.Body, limits, _messages.AsSpan(0, Count), Rent);
    }

    /// <summary>The stream that the batch belongs to.</summary>
    public StreamHeader Header => _covered.Batch.Statement.Statement.Header;

    /// <summary>The batch's position in its stream, from 0.</summary>
    public Sequence Sequence => _covered.Batch.Sequence;

    /// <summary>The number of messages in the batch.</summary>
    public int Count => _covered.Batch.Statement.Statement.Body.MessageCount;

    /// <summary>
    /// The position of the first unread message. It is above 0 if a commit or an earlier loop stopped inside the batch.
    /// </summary>
    public int FirstPosition { get; internal set; }

    /// <summary>Whether an earlier run with the same cursor may already have delivered it.</summary>
    public bool IsRedelivery { get; }

    /// <summary>
    /// Whether the publisher also signed the same messages in a stream that it abandoned, from which they may have been
    /// delivered.
    /// </summary>
    public bool IsPossibleRepeat => _covered.Batch.Statement.Statement.Body.IsPossibleRepeat;

    /// <summary>The certificate that covers the batch. It may be that of a later batch of the stream.</summary>
    public VerifiedCertificate Certificate => _covered.Range.Certificate;

    /// <summary>All messages, in the order in which they were published.</summary>
    public ReadOnlySpan<DecodedMessage> Messages => _messages.AsSpan(0, Count);

    internal long Cost => ReceiverDriver.CostOf(_covered.Batch);

    /// <summary>The message at this position.</summary>
    public Delivery this[int position] => new(this, position, Messages[position]);

    /// <summary>Makes a receipt for the messages at these positions, or for all if none is given.</summary>
    /// <remarks>Call it before the loop moves on. The receipt stays valid afterwards.</remarks>
    /// <exception cref="ArgumentException">The batch has no message at one of the positions.</exception>
    public Receipt ToReceipt(params IReadOnlyCollection<int> positions)
    {
        // A receipt outlives the pooled body.
        Receipt receipt = Receipt.Create(_covered.Batch, _covered.Range, _limits, positions);
        return Receipt.TryParse(receipt.Encode(), out Receipt? copy, out _) ? copy : throw new InvalidOperationException("A receipt that was just made cannot be read back.");
    }

    /// <summary>Where a cursor is that took the messages up to and with this position.</summary>
    internal CursorPosition PositionAfter(int position) => position + 1 >= Count
        ? new CursorPosition(Sequence.Following, _covered.Batch.Digest)
        : new CursorPosition(Sequence, MessagesTaken: position + 1);

    /// <summary>The enumeration moved on.</summary>
    internal void GiveBack()
    {
        DecodedMessage[] messages = _messages;
        _messages = [];
        if (messages.Length > 0)
        {
            ArrayPool<DecodedMessage>.Shared.Return(messages);
            _covered.Batch.BodyOwner?.Dispose();
            _decompressed?.Dispose();
        }
    }

    private Memory<byte> Rent(int length) => (_decompressed = PooledBuffer.Rent(length)).Memory;
}
