using System.Threading.Channels;
using Bft.Protocol.Bodies;

namespace Bft.Client;

/// <summary>Where a <see cref="Subscription"/> gets its batches: from the witnesses, or through a topic's order.</summary>
internal interface IDeliverySource
{
    /// <summary>Completes with the reason why the subscription ended.</summary>
    ChannelReader<DeliveryInOrder> Deliveries { get; }

    /// <summary>Whether the reader gets gaps and purges among the batches.</summary>
    bool IsFollowed { get; }

    /// <summary>Whether all is delivered that lies before the end which the options name.</summary>
    bool HasReachedEnd { get; }

    SubjectFilter? Filter { get; }

    long WaitingBytes { get; }

    void OnTaken(long bytes);
}
