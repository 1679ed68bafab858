using System.Buffers;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire;

namespace Bft.Client;

/// <summary>A batch with all its messages. Its memory is pooled: everything here is valid until the enumeration moves on.</summary>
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

    public StreamHeader Header => _covered.Batch.Statement.Statement.Header;

    public Sequence Sequence => _covered.Batch.Sequence;

    /// <summary>Messages in the batch.</summary>
    public int Count => _covered.Batch.Statement.Statement.Body.MessageCount;

    /// <summary>The first message that was not taken before; 0 but for a batch in the middle of which a commit stands, or in which messages were read one by one.</summary>
    public int FirstPosition { get; internal set; }

    /// <summary>R3: an earlier run of this cursor may have delivered it.</summary>
    public bool IsRedelivery { get; }

    /// <summary>P6: its publisher signed the same messages before, in an incarnation that it gave up; they may have been delivered from there.</summary>
    public bool IsPossibleRepeat => _covered.Batch.Statement.Statement.Body.IsPossibleRepeat;

    /// <summary>Proves the batch; perhaps a later batch's of the stream.</summary>
    public VerifiedCertificate Certificate => _covered.Range.Certificate;

    /// <summary>All messages, in the order in which they were published.</summary>
    public ReadOnlySpan<DecodedMessage> Messages => _messages.AsSpan(0, Count);

    internal long Cost => ReceiverDriver.CostOf(_covered.Batch);

    public Delivery this[int position] => new(this, position, Messages[position]);

    /// <inheritdoc cref="CertifiedBatch.ToReceipt"/>
    public Receipt ToReceipt(params IReadOnlyCollection<int> positions)
    {
        // A receipt outlives the pooled body.
        Receipt receipt = Receipt.Create(_covered.Batch, _covered.Range, _limits, positions);
        return Receipt.TryParse(receipt.Encode(), out Receipt? copy, out _) ? copy : throw new InvalidOperationException("A receipt that was just made is none.");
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
