namespace Bft.Gateway.Amqp;

/// <summary>Puts the parts of an AMQP connection together, and runs it.</summary>
internal sealed class AmqpServer(
    VirtualHosts hosts, AmqpClients clients, MessageMapping mapping, TopicWriter writer, DirectoryWatch directory, Limits limits,
    Access access, UploadBudget uploads, IFencing fencing, StateStore state, StateLock stateLock, RunLifetime lifetime,
    Monitoring monitoring, TimeProvider time)
{
    private readonly Outbox.Budget _outboxes = new(limits.Scaled(Outbox.Budget.UsualBytesMax));

    public async Task ServeAsync(Transport transport)
    {
        using CancellationTokenSource reading = time.StartTimeout(Timeout.InfiniteTimeSpan);
        using FrameInput input = new(transport.Input, uploads, time, reading.Token);
        Outbox outbox = new(_outboxes);
        Handshake handshake = new(input, outbox, hosts, access, directory, writer, time);
        using AmqpConnection connection = new(
            transport, input, outbox, handshake, reading, Open, _outboxes, mapping, fencing, monitoring, time);
        await connection.RunAsync(lifetime.Stopping);

        AmqpClient Open(HostFeed feed, string name, Action<AmqpException> end) =>
            new(feed, handshake, input, outbox, Track, clients, mapping, access, writer, fencing, state, stateLock, monitoring, reading.Token)
            {
                Name = name,
                Address = transport.Address,
                End = end,
            };

        PublishTracker Track(AmqpClient client) =>
            new(client, writer, fencing, stateLock, lifetime, monitoring, time, takesBlocked: handshake.Has("connection.blocked"));
    }
}
