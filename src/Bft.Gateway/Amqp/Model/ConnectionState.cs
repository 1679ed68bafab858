namespace Bft.Gateway.Amqp;

/// <summary>What a virtual host knows of one connection.</summary>
internal sealed class ConnectionState(VirtualHost host, Outbox outbox)
{
    public VirtualHost Host => host;

    public Outbox Outbox => outbox;

    /// <summary>Whether the client understands a basic.cancel from the gateway.</summary>
    public bool TakesCancel { get; init; }

    /// <summary>Whether a new prefetch also applies to the consumers that are running.</summary>
    public bool UpdatesPrefetch { get; init; }

    public SettlementOrder Settlements { get; } = new();

    public int ConsumerCount { get; set; }

    public long TransactionBytes { get; set; }

    public HashSet<MessageQueue> ExclusiveQueues { get; } = []; // bound: the limit on declarations

    /// <summary>The channels whose consumers wait for room in the outbox.</summary>
    public List<ChannelState> Congested { get; } = []; // bound: the connection's channels

    /// <summary>Whether its deliveries were taken back, so that its remaining acks and rejections mean nothing.</summary>
    public bool IsAbandoned { get; private set; }

    /// <summary>Frees the deliveries and queues of a client that has gone while its last messages must still wait.</summary>
    public void Abandon(List<ChannelState> channels)
    {
        IsAbandoned = true;
        channels.ForEach(channel => channel.Abandon());
        ExclusiveQueues.Where(queue => queue.Consumers.All.Count == 0).ToList().ForEach(host.Topology.Delete);
    }

    public void OnSent()
    {
        if (Congested.Count > 0 && outbox.HasRoom)
        {
            ChannelState[] channels = [.. Congested];
            Congested.Clear();
            Array.ForEach(channels, channel => channel.ResumeConsumers());
            host.Pump();
        }
    }

    /// <summary>Call it after the channels are closed.</summary>
    public void Close() => ExclusiveQueues.ToList().ForEach(host.Topology.Delete);
}
