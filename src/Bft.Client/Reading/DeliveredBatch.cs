using System.Buffers;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receipts;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>A verified batch with its messages. It owns their bytes, so it stays valid for as long as it is kept.</summary>
public sealed class DeliveredBatch
{
    /// <summary>An array of more messages would be a large object, which only a full collection frees.</summary>
    private const int BlockMessages = 1024;

    private readonly OwnedBody _body;
    private readonly CertifiedRange _range;
    private readonly ClusterLimits _limits;
    private readonly int[]? _selected; // the positions that match the filter; null without one
    private readonly SubjectFilter? _filter;
    private readonly IReadOnlyList<ProvenMessage>? _proven; // those of a receipt, in the order of _selected
    private DecodedMessage[][]? _blocks; // made when first needed, which a loop over single messages never does
    private DecodedMessage[]? _joined;

    /// <param name="covered">With its body, which is copied and stays the caller's.</param>
    /// <param name="firstPosition">Messages that this cursor took before.</param>
    /// <param name="isRedelivery">R3.</param>
    /// <param name="limits">The cluster's.</param>
    /// <param name="filter">The subscription's subjects, if it has any.</param>
    internal DeliveredBatch(ReceivedBatch covered, int firstPosition, bool isRedelivery, ClusterLimits limits, SubjectFilter? filter = null)
    {
        _body = new OwnedBody(covered.Batch, limits);
        _range = covered.Range;
        _limits = limits;
        _filter = filter;
        _selected = filter is null ? null : _body.PositionsOf(filter);
        Cost = ReceiverDriver.CostOf(covered.Batch);
        IsRedelivery = isRedelivery;
        FirstPosition = NextSelected(Math.Min(firstPosition, Count));
    }

    /// <summary>U4: a batch of which only the messages of a receipt are left.</summary>
    internal DeliveredBatch(VerifiedReceipt receipt, ClusterLimits limits)
    {
        _body = new OwnedBody(new VerifiedBatch(receipt.Statement, default, null) { Selection = receipt.Selection }, limits);
        _range = receipt.Range!;
        _limits = limits;
        _selected = [.. receipt.Messages.Select(message => message.Position)];
        _proven = receipt.Messages;
        FirstPosition = NextSelected(0);
    }

    /// <summary>The stream that the batch belongs to.</summary>
    public StreamHeader Header => Statement.Header;

    /// <summary>The batch's position in its stream, from 0.</summary>
    public Sequence Sequence => Statement.Sequence;

    /// <summary>The size of the whole batch as it was certified, in bytes.</summary>
    public int BodyLength => Statement.Body.Length;

    /// <summary>The number of messages in the batch.</summary>
    public int Count => Statement.Body.MessageCount;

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
    public bool IsPossibleRepeat => Statement.Body.IsPossibleRepeat;

    /// <summary>The certificate that covers the batch. It may be that of a later batch of the stream.</summary>
    public VerifiedCertificate Certificate => _range.Certificate;

    /// <summary>All messages, in the order in which they were published.</summary>
    /// <remarks>
    /// Those that do not match the subscription's subjects have the error <see cref="DecodeError.NotSelected"/>. In a batch
    /// of thousands of messages, the indexer is faster.
    /// </remarks>
    public ReadOnlySpan<DecodedMessage> Messages =>
        Blocks is [var only] ? only : _joined ??= [.. Blocks.SelectMany(block => block)];

    /// <summary>The position of the batch's first message in its topic's order, or null if it was not read in order.</summary>
    public OrderPosition? OrderPosition => Placement is null ? null : new OrderPosition(Placement.Position);

    internal Placement? Placement { get; init; }

    /// <summary>Whether its reader's place is a position in the order.</summary>
    internal bool IsCommittedInOrder { get; init; }

    /// <summary>The batch's place in a cursor.</summary>
    internal Slot CursorSlot => IsCommittedInOrder ? Placement!.CursorSlot : Statement.Reference.Slot;

    internal BatchStatement Statement => _body.Statement.Statement;

    /// <summary>A new copy of the batch in one piece. Disposing its body's owner gives that memory back to the pool.</summary>
    internal ReceivedBatch Covered => new(_body.Assemble(), _range);

    /// <summary>What the batch follows, which for a stream's first batch may be a link.</summary>
    internal Ancestor Ancestor => Statement.Ancestor;

    /// <summary>The messages from the first position on that match the filter.</summary>
    internal int UnreadCount => _selected?.Count(position => position >= FirstPosition) ?? Count - FirstPosition;

    internal long Cost { get; }

    /// <summary>What the body's table says about its chunks.</summary>
    internal IReadOnlyList<ChunkEntry> Chunks => _body.Chunks;

    private DecodedMessage[][] Blocks => _blocks ??= _proven is null ? Decode() : BlocksOfProven();

    /// <summary>The message at this position.</summary>
    public Delivery this[int position] => new(this, position, Blocks[position / BlockMessages][position % BlockMessages]);

    /// <summary>Makes a receipt for the messages at these positions, or for all that were delivered if none is given.</summary>
    /// <remarks>It hashes the whole batch once. The receipt proves any <see cref="OrderPosition"/> too.</remarks>
    /// <exception cref="SharedChunkException">The receipt would reveal other messages. See <see cref="NeighboursOf"/>.</exception>
    /// <exception cref="OrderException">The orderers' signatures for the batch's position are lost.</exception>
    /// <exception cref="ArgumentException">The batch has no message at one of the positions.</exception>
    public Receipt ToReceipt(params IReadOnlyCollection<int> positions)
    {
        SharedChunkException.ThrowIfAny(NeighboursOf(positions));
        return ToReceiptWithNeighbours(positions);
    }

    /// <summary>Makes a receipt as <see cref="ToReceipt"/> does, even if it reveals other messages to whoever gets it.</summary>
    /// <exception cref="ArgumentException">The batch has no message at one of the positions.</exception>
    public Receipt ToReceiptWithNeighbours(params IReadOnlyCollection<int> positions) => MakeReceipt(positions, Placement?.ToProof());

    /// <summary>Returns the positions of the other messages that share a chunk with these, and so would be in their receipt.</summary>
    public IReadOnlyList<int> NeighboursOf(params IReadOnlyCollection<int> positions) =>
        Neighbours.Of(_body.Chunks, OrSelected(positions));

    /// <inheritdoc cref="ToReceiptWithNeighbours"/>
    internal Receipt ToReceiptWithoutOrder(IReadOnlyCollection<int> positions) => MakeReceipt(positions, order: null);

    /// <summary>Returns a message of the receipt from which this batch was made, or null. It needs no array of all messages.</summary>
    internal Delivery? FindProven(int position) =>
        Array.BinarySearch(_selected!, position) is >= 0 and int found ? new Delivery(this, position, _proven![found].Content) : null;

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
        ? new CursorPosition(CursorSlot.Sequence.Following, Statement.Digest)
        : new CursorPosition(CursorSlot.Sequence, Statement.Digest, MessagesTaken: next);

    internal CommitPoint CommitPointAfter(int position) => new(CursorSlot.Stream, PositionAfter(position))
    {
        OrderBatch = Placement?.Position,
        Ordered = IsCommittedInOrder ? new MessagePosition(Header.Id, Sequence, position) : null,
    };

    /// <summary>Returns the messages in a pooled array, which goes to <see cref="ReturnMessages"/>. Their bytes are the batch's.</summary>
    internal DecodedMessage[] RentMessages()
    {
        DecodedMessage[] pooled = ArrayPool<DecodedMessage>.Shared.Rent(Count);
        _body.Decode(_filter, _limits, pooled.AsSpan(0, Count));
        return pooled;
    }

    internal void ReturnMessages(DecodedMessage[] pooled)
    {
        // The pool would keep the chunks alive.
        pooled.AsSpan(0, Count).Clear();
        ArrayPool<DecodedMessage>.Shared.Return(pooled);
    }

    private static DecodedMessage[][] BlocksOf(ReadOnlySpan<DecodedMessage> messages)
    {
        DecodedMessage[][] blocks = new DecodedMessage[(messages.Length + BlockMessages - 1) / BlockMessages][];
        for (int i = 0; i < blocks.Length; i++)
        {
            int first = i * BlockMessages;
            blocks[i] = messages.Slice(first, Math.Min(BlockMessages, messages.Length - first)).ToArray();
        }

        return blocks;
    }

    private Receipt MakeReceipt(IReadOnlyCollection<int> positions, OrderProof? order)
    {
        VerifiedBatch whole = _body.Assemble();
        using IDisposable? pooled = whole.BodyOwner;
        Receipt receipt = Receipt.Create(whole, _range, _limits, OrSelected(positions)) with { Order = order };

        // The receipt outlives the pooled body.
        return Receipt.TryParse(receipt.Encode(), out Receipt? copy, out _)
            ? copy
            : throw new InvalidOperationException("A receipt that was just made cannot be read back.");
    }

    private DecodedMessage[][] BlocksOfProven()
    {
        DecodedMessage[] messages = new DecodedMessage[Count];
        Array.Fill(messages, new DecodedMessage(default, DecodeError.NotSelected));
        foreach (ProvenMessage message in _proven!)
        {
            messages[message.Position] = message.Content;
        }

        return BlocksOf(messages);
    }

    private DecodedMessage[][] Decode()
    {
        DecodedMessage[] pooled = RentMessages();
        DecodedMessage[][] blocks = BlocksOf(pooled.AsSpan(0, Count));
        ReturnMessages(pooled);
        return blocks;
    }

    /// <summary>R8: a witness may send the whole body to a reader of some subjects, whose receipt must not show the rest.</summary>
    private IReadOnlyCollection<int> OrSelected(IReadOnlyCollection<int> positions) =>
        positions is { Count: 0 } && _selected is not null ? _selected : positions;
}
