using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receipts;

namespace Bft.Cli.Subscribing;

/// <summary>A verified message that is to be printed. It may come from a subscription or from a file.</summary>
internal readonly record struct ShownMessage(
    StreamHeader Header, Sequence Sequence, int Position, DecodedMessage Content, bool IsRedelivery, bool IsPossibleRepeat)
{
    public OrderPosition? OrderPosition { get; private init; }

    public PublicKey Publisher => Header.Publisher;

    public StreamId Stream => Header.Id;

    public Message Message => Content.Message;

    public DecodeError Error => Content.Error;

    public static ShownMessage Of(in Delivery delivery) => new(
        delivery.Batch.Header, delivery.Sequence, delivery.Position, delivery.Content, delivery.IsRedelivery, delivery.IsPossibleRepeat)
    {
        OrderPosition = delivery.OrderPosition,
    };

    public static ShownMessage Of(VerifiedReceipt receipt, ProvenMessage message) => new(
        receipt.Header, receipt.Sequence, message.Position, message.Content, IsRedelivery: false, receipt.Statement.Statement.Body.IsPossibleRepeat)
    {
        OrderPosition = receipt.OrderPosition is { } first ? first with { Index = message.Position } : null,
    };
}
