namespace Bft.Gateway.Amqp;

/// <summary>The messages and settlements of a transactional channel, which wait in memory for its commit.</summary>
/// <remarks>As in RabbitMQ, a crash during a commit can apply a part of it.</remarks>
internal sealed class Transaction(AmqpClient client, ChannelState channel)
{
    private const long ConnectionBytesMax = 64 * 1024 * 1024;
    private const long TotalBytesMax = 256 * 1024 * 1024;

    private readonly List<OutgoingMessage> _messages = []; // bound: ConnectionBytesMax
    private readonly List<(List<UnackedDelivery> Deliveries, Settlement Settlement)> _settlements = []; // bound: the unacked
    private long _bytes;

    public void Add(OutgoingMessage message)
    {
        using (client.StateLock.Enter())
        {
            _messages.Add(message);
            Count(message.Bytes);
            Limits limits = client.Host.Budget.Limits;
            bool isFull = client.Host.Budget.TransactionBytes > limits.Scaled(TotalBytesMax);
            long bytesMax = isFull ? Limits.GuaranteedBytes : limits.Scaled(ConnectionBytesMax);
            if (client.State.TransactionBytes > bytesMax)
            {
                throw AmqpException.Precondition($"the connection's open transactions are larger than {bytesMax} bytes");
            }
        }
    }

    /// <summary>The caller must hold the state's lock.</summary>
    public void Add(List<UnackedDelivery> deliveries, Settlement settlement)
    {
        if (deliveries.Count > 0)
        {
            _settlements.Add((deliveries, settlement));
        }
    }

    /// <summary>The messages come first, so that a crash repeats a job instead of losing its result.</summary>
    public async Task CommitAsync(ChannelPublisher publisher)
    {
        foreach (OutgoingMessage message in _messages)
        {
            await publisher.SubmitAsync(message);
        }

        await client.Tracker.WhenSettledAsync();
        bool isRejected = _messages.Exists(message => message.IsRejected);
        bool isDurable = _settlements.Exists(some => some.Deliveries.Exists(delivery => delivery.Queue.IsSaved));
        client.Change(() =>
        {
            _settlements.ForEach(some => channel.Settle(some.Deliveries, some.Settlement));
            if (isDurable)
            {
                client.RequestCommit();
            }

            Clear();
        });
        await (isRejected ? throw AmqpException.Precondition("partial tx completion")
            : isDurable ? client.WhenCommittedAsync()
            : Task.CompletedTask);
    }

    /// <summary>The caller must hold the state's lock.</summary>
    public void Rollback()
    {
        if (_settlements.Count > 0)
        {
            channel.Unacked.Restore(_settlements.SelectMany(some => some.Deliveries));
        }

        Clear();
    }

    private void Clear()
    {
        _messages.Clear();
        _settlements.Clear();
        Count(-_bytes);
    }

    private void Count(long bytes)
    {
        _bytes += bytes;
        client.State.TransactionBytes += bytes;
        client.Host.Budget.TransactionBytes += bytes;
    }
}
