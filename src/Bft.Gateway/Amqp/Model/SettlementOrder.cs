namespace Bft.Gateway.Amqp;

/// <summary>Holds a connection's acks and rejections back until the messages that it has sent before are certified.</summary>
/// <remarks>
/// Many workers publish a result without confirms, and then acknowledge the job. If the ack were saved and the result were
/// not, a restart would lose both. The prefetch is returned at once, so that the worker does not wait.
/// </remarks>
internal sealed class SettlementOrder
{
    // bound: the limit on unacked messages
    private readonly Queue<(long After, ChannelState Channel, List<UnackedDelivery> Deliveries, Settlement How)> _held = new();
    private long _published;
    private long _certified;

    public void OnPublished() => _published++;

    /// <summary>Is called for the connection's messages in their order.</summary>
    public void OnCertified()
    {
        _certified++;
        while (_held.TryPeek(out var next) && next.After <= _certified)
        {
            _held.Dequeue().Channel.Finish(next.Deliveries, next.How);
        }
    }

    public void Settle(ChannelState channel, List<UnackedDelivery> deliveries, Settlement settlement)
    {
        if (_certified == _published || settlement == Settlement.Requeue || !deliveries.Exists(one => one.Queue.IsSaved))
        {
            channel.Settle(deliveries, settlement);
            return;
        }

        foreach (UnackedDelivery delivery in deliveries)
        {
            delivery.Message.IsRejectionHeld = settlement == Settlement.Reject;
        }

        channel.ReturnCredit(deliveries);
        _held.Enqueue((_published, channel, deliveries, settlement));
    }

    /// <summary>Returns the jobs to their queues, because the remaining messages may never be certified.</summary>
    public void OnAbandoned()
    {
        while (_held.TryDequeue(out var next))
        {
            next.Channel.Finish(next.Deliveries, Settlement.Release);
        }
    }
}
