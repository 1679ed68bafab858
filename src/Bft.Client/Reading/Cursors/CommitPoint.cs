using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>The place of a cursor just after one message. Unlike a <see cref="Delivery"/>, it holds no batch in memory.</summary>
public readonly record struct CommitPoint
{
    internal CommitPoint(StreamId stream, CursorPosition position) => (Stream, Position) = (stream, position);

    /// <summary>The stream in which the cursor moves. A subscription that demands the order has only one, with the order's id.</summary>
    public StreamId Stream { get; }

    /// <summary>The place in that stream, for a <see cref="Cursor"/> that the application keeps by itself.</summary>
    public CursorPosition Position { get; }

    /// <summary>The position of the message's batch in the order, if it has one.</summary>
    internal long? OrderBatch { get; init; }

    /// <summary>The message itself, if the cursor moves in the order.</summary>
    internal MessagePosition? Ordered { get; init; }

    /// <summary>Tells whether a cursor at this point has passed a message of the same stream.</summary>
    public bool IsAfter(MessagePosition message) => Ordered is { } own
        ? message.Stream == own.Stream && (message.Sequence, message.Index).CompareTo((own.Sequence, own.Index)) <= 0
        : message.Stream == Stream
            && (message.Sequence < Position.Next || (message.Sequence == Position.Next && message.Index < Position.MessagesTaken));
}
