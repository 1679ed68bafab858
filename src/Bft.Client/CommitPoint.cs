using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>The place of a cursor just after one message. Unlike a <see cref="Delivery"/>, it holds no batch in memory.</summary>
public readonly record struct CommitPoint
{
    internal CommitPoint(StreamId stream, CursorPosition position) => (Stream, Position) = (stream, position);

    /// <summary>The stream in which the cursor moves.</summary>
    public StreamId Stream { get; }

    /// <summary>The place in that stream, for a <see cref="Cursor"/> that the application keeps by itself.</summary>
    public CursorPosition Position { get; }

    /// <summary>Tells whether a cursor at this point has passed a message.</summary>
    public bool IsAfter(MessagePosition message) => message.Stream == Stream
        && (message.Sequence < Position.Next || (message.Sequence == Position.Next && message.Index < Position.MessagesTaken));
}
