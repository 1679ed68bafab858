using System.Threading.Channels;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Where a <see cref="TopicReader"/> gets its batches: from the witnesses, or through a topic's order.</summary>
internal interface IDeliverySource : IAsyncDisposable
{
    /// <summary>Completes with the reason why the reading has ended.</summary>
    ChannelReader<DeliveryInOrder> Deliveries { get; }

    Cursor Start { get; }

    /// <summary>Is null if the source follows the topic for ever.</summary>
    Cursor? End { get; }

    /// <inheritdoc cref="Subscription.UnconfirmedTips"/>
    IReadOnlyList<UnconfirmedTip> UnconfirmedTips { get; }

    /// <summary>Whether all before <see cref="End"/> is delivered.</summary>
    bool HasReachedEnd { get; }

    /// <summary>Whether the deliveries have ended because the order has, so that another source must go on.</summary>
    bool IsOutdated => false;

    long WaitingBytes { get; }

    void OnTaken(long bytes);
}

/// <summary>A batch on its way to the application, or other news of the topic in its place among the batches.</summary>
internal readonly record struct DeliveryInOrder(ReceivedBatch Covered, bool IsPossibleRepeat)
{
    public Placement? Placement { get; init; }

    public Purge? Purge { get; init; }

    public QueuedGap? Gap { get; init; }

    public OrderStalled? Stall { get; init; }

    public bool IsBatch => Purge is null && Gap is null && Stall is null;
}
