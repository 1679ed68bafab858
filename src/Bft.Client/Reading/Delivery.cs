using System.Text;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;

namespace Bft.Client;

/// <summary>One verified message, in the order of its stream, and in that of its topic if it has one.</summary>
/// <remarks>It stays valid for as long as it is kept, and keeps its whole batch in memory.</remarks>
/// <param name="Batch">The batch that contains the message.</param>
/// <param name="Position">The message's position in the batch, from 0.</param>
/// <param name="Content">The message or its error.</param>
public readonly record struct Delivery(DeliveredBatch Batch, int Position, DecodedMessage Content)
{
    /// <summary>The topic of the message.</summary>
    public Topic Topic => Batch.Header.Topic;

    /// <summary>The stream of the message. Messages are ordered within a stream, not between streams.</summary>
    public StreamId Stream => Batch.Header.Id;

    /// <summary>The key that signed the message.</summary>
    public PublicKey Publisher => Batch.Header.Publisher;

    /// <summary>The publisher's session that the stream belongs to.</summary>
    public Incarnation Incarnation => Batch.Header.Incarnation;

    /// <summary>The position of the message's batch in its stream.</summary>
    public Sequence Sequence => Batch.Sequence;

    /// <summary>The stream, sequence and position together, which identify the message.</summary>
    public MessagePosition MessagePosition => new(Stream, Sequence, Position);

    /// <summary>The message's position in its topic's order, or null if it was not read in order.</summary>
    public OrderPosition? OrderPosition => Batch.OrderPosition is { } first ? first with { Index = Position } : null;

    /// <summary>What to keep in order to commit this message later, without keeping its batch in memory.</summary>
    public CommitPoint CommitPoint => Batch.CommitPointAfter(Position);

    /// <summary>The message. It is empty if there is an <see cref="Error"/>.</summary>
    public Message Message => Content.Message;

    /// <summary>Says why a malformed message cannot be read. Every reader gets the same error.</summary>
    public DecodeError Error => Content.Error;

    /// <summary>Whether an earlier run with the same cursor may already have delivered it.</summary>
    public bool IsRedelivery => Batch.IsRedelivery;

    /// <inheritdoc cref="DeliveredBatch.IsPossibleRepeat"/>
    public bool IsPossibleRepeat => Batch.IsPossibleRepeat;

    /// <summary>Returns the payload as UTF-8 text. Bytes that are not UTF-8 become U+FFFD.</summary>
    public string GetText() => Encoding.UTF8.GetString(Message.Payload.Span);
}
