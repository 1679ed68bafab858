using Bft.Client;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>Where a message stands in its topic's order.</summary>
/// <param name="Position">What clients are shown.</param>
/// <param name="Mark">What a reader's cursor gets with the message. A saved message has none.</param>
internal sealed record OrderPlace(OrderPosition Position, OrderMark? Mark = null)
{
    /// <summary>The name under which MQTT and AMQP clients get the position.</summary>
    public const string Header = "bft-order-position";

    public static OrderPlace? Of(in Delivery delivery) => delivery.Batch.Placement is { } placement
        ? new OrderPlace(new OrderPosition(placement.Position, delivery.Position), new OrderMark(placement.Chain.Genesis.Id, placement.Position))
        : null;
}
