using System.Buffers;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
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
    private readonly int[]? _selected; // the positions that match the filter; null without one
    private DecodedMessage[] _messages;
    private PooledBuffer? _decompressed;

    /// <param name="covered">With its body.</param>
    /// <param name="firstPosition">Messages that this cursor took before.</param>
    /// <param name="isRedelivery">R3.</param>
    /// <param name="limits">The cluster's.</param>
    /// <param name="filter">The subscription's subjects, if it has any.</param>
    internal DeliveredBatch(ReceivedBatch covered, int firstPosition, bool isRedelivery, ClusterLimits limits, SubjectFilter? filter = null)
    {
        _covered = covered;
        _limits = limits;
        IsRedelivery = isRedelivery;
        _messages = ArrayPool<DecodedMessage>.Shared.Rent(Count);
        if (filter is null)
        {
            DecodedBody.Read(covered.Batch.Statement.Statement.Body, covered.Batch.Body, limits, _messages.AsSpan(0, Count), Rent);
        }
        else
        {
            DecodedBody.ReadSelected(covered.Batch, filter, limits, _messages.AsSpan(0, Count));
            _selected = [.. Enumerable.Range(0, Count).Where(position => _messages[position].Error != DecodeError.NotSelected)];
        }

        FirstPosition = NextSelected(Math.Min(firstPosition, Count));
    }

    /// <summary>U4: a batch of which only the messages of a receipt are left.</summary>
    internal DeliveredBatch(VerifiedReceipt receipt, ClusterLimits limits)
    {
        _covered = new ReceivedBatch(new VerifiedBatch(receipt.Statement, default, null) { Selection = receipt.Selection }, receipt.Range!);
        _limits = limits;
        _selected = [.. receipt.Messages.Select(message => message.Position)];
        _messages = new DecodedMessage[Count];
        Array.Fill(_messages, new DecodedMessage(default, DecodeError.NotSelected));
        foreach (ProvenMessage message in receipt.Messages)
        {
            _messages[message.Position] = message.Content;
        }

        FirstPosition = NextSelected(0);
    }

    /// <summary>The stream that the batch belongs to.</summary>
    public StreamHeader Header => _covered.Batch.Statement.Statement.Header;

    /// <summary>The batch's position in its stream, from 0.</summary>
    public Sequence Sequence => _covered.Batch.Sequence;

    /// <summary>The size of the whole batch as it was certified, in bytes.</summary>
    public int BodyLength => _covered.Batch.Statement.Statement.Body.Length;

    /// <summary>The number of messages in the batch.</summary>
    public int Count => _covered.Batch.Statement.Statement.Body.MessageCount;

    /// <summary>
    /// The position of the first unread message. It is above 0 if a commit or an earlier loop stopped inside the batch.
    /// </summary>
    public int FirstPosition { get; internal set; }

    /// <summary>The position of the last message. With a subject filter, it is that of the last one that matches.</summary>
    public int LastPosition => _selected is [.., int last] ? last : Count - 1;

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
    /// <remarks>Those that do not match the subscription's subjects have the error <see cref="DecodeError.NotSelected"/>.</remarks>
    public ReadOnlySpan<DecodedMessage> Messages => _messages.AsSpan(0, Count);

    /// <summary>The position of the batch's first message in its topic's order, or null if it was not read in order.</summary>
    public OrderPosition? OrderPosition => Placement is null ? null : new OrderPosition(Placement.Position);

    internal Placement? Placement { get; init; }

    /// <inheritdoc cref="DeliveryInOrder.CursorSlot"/>
    internal Slot CursorSlot => Placement?.CursorSlot ?? _covered.Batch.Reference.Slot;

    internal ReceivedBatch Covered => _covered;

    /// <summary>What the batch follows, which for a stream's first batch may be a link.</summary>
    internal Ancestor Ancestor => _covered.Batch.Statement.Statement.Ancestor;

    /// <summary>The messages from the first position on that match the filter.</summary>
    internal int UnreadCount => _selected?.Count(position => position >= FirstPosition) ?? Count - FirstPosition;

    internal long Cost => ReceiverDriver.CostOf(_covered.Batch);

    /// <summary>The message at this position.</summary>
    public Delivery this[int position] => new(this, position, Messages[position]);

    /// <summary>Makes a receipt for the messages at these positions, or for all if none is given.</summary>
    /// <remarks>Call it before the loop moves on. The receipt stays valid afterwards, and proves any <see cref="OrderPosition"/>.</remarks>
    /// <exception cref="ArgumentException">The batch has no message at one of the positions.</exception>
    public Receipt ToReceipt(params IReadOnlyCollection<int> positions)
    {
        // A receipt outlives the pooled body.
        Receipt receipt = Receipt.Create(_covered.Batch, _covered.Range, _limits, positions) with { Order = Placement?.ToProof() };
        return Receipt.TryParse(receipt.Encode(), out Receipt? copy, out _) ? copy : throw new InvalidOperationException("A receipt that was just made cannot be read back.");
    }

    /// <summary>Returns the first position from this one on that matches the filter, or <see cref="Count"/>.</summary>
    internal int NextSelected(int position)
    {
        if (_selected is null)
        {
            return position;
        }

        int found = Array.BinarySearch(_selected, position);
        return found >= 0 ? position : ~found < _selected.Length ? _selected[~found] : Count;
    }

    /// <summary>Where a cursor is that took the messages up to and with this position.</summary>
    internal CursorPosition PositionAfter(int position) => NextSelected(position + 1) is var next && next >= Count
        ? new CursorPosition(CursorSlot.Sequence.Following, _covered.Batch.Digest)
        : new CursorPosition(CursorSlot.Sequence, MessagesTaken: next);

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
