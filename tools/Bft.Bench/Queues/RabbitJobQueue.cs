using Bft.Bench.Peers;
using RabbitMQ.Client;
using RabbitMQ.Client.Events;

namespace Bft.Bench.Queues;

/// <summary>A quorum queue on three nodes, with publisher confirms. All clients use the node that leads the queue.</summary>
internal sealed class RabbitJobQueue(RabbitNodes nodes) : IJobQueue
{
    public const string Queue = "jobs";

    private readonly TaskCompletionSource _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly BasicProperties _properties = new() { Persistent = true };
    private readonly CachedString _key = new(Queue);
    private IConnection? _connection;
    private IChannel? _publisher;

    public Task Failed => _failed.Task;

    public static async Task<IJobQueue> StartAsync(CancellationToken cancellationToken)
    {
        RabbitJobQueue queue = new(await RabbitNodes.StartAsync(cancellationToken));
        try
        {
            await queue.OpenAsync(cancellationToken);
            return queue;
        }
        catch
        {
            await queue.DisposeAsync();
            throw;
        }
    }

    public ValueTask PublishAsync(ReadOnlyMemory<byte> job, CancellationToken cancellationToken) =>
        _publisher!.BasicPublishAsync(CachedString.Empty, _key, mandatory: false, _properties, job, cancellationToken);

    /// <remarks>With the default prefetch, uneven jobs would wait behind a long one while other workers are idle.</remarks>
    public Task WorkAsync(int worker, bool areJobsUneven, Func<ReadOnlyMemory<byte>, Task> handler, CancellationToken stop) =>
        ConsumeAsync("RabbitMQ", nodes.Port, areJobsUneven ? 1 : null, handler, stop);

    /// <summary>Runs a worker at any AMQP server, with the server's own prefetch if none is given.</summary>
    public static async Task ConsumeAsync(
        string server, int port, ushort? prefetch, Func<ReadOnlyMemory<byte>, Task> handler, CancellationToken stop)
    {
        await using IConnection connection = await RabbitNodes.FactoryFor(port).CreateConnectionAsync(stop);
        await using IChannel channel = await connection.CreateChannelAsync(cancellationToken: stop);
        if (prefetch is { } count)
        {
            await channel.BasicQosAsync(0, count, global: false, stop);
        }

        TaskCompletionSource drained = new(TaskCreationOptions.RunContinuationsAsynchronously);
        AsyncEventingBasicConsumer consumer = new(channel);
        consumer.ReceivedAsync += async (_, job) =>
        {
            await handler(job.Body);
            await channel.BasicAckAsync(job.DeliveryTag, multiple: false, CancellationToken.None);
        };
        consumer.UnregisteredAsync += (_, _) => Task.FromResult(drained.TrySetResult());
        string tag = await channel.BasicConsumeAsync(Queue, autoAck: false, consumer, stop);
        await drained.Task.WaitAsync(stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!stop.IsCancellationRequested)
        {
            throw new PeerFailedException($"{server} ended a worker: {channel.CloseReason?.ReplyText}");
        }

        // The consumer is unregistered after its last handler, so the last ack is sent before the channel closes.
        await channel.BasicCancelAsync(tag, cancellationToken: CancellationToken.None);
        await drained.Task;
        await channel.CloseAsync(CancellationToken.None);
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            await (_connection?.DisposeAsync() ?? ValueTask.CompletedTask);
        }
        finally
        {
            await nodes.DisposeAsync();
        }
    }

    private async Task OpenAsync(CancellationToken cancellationToken)
    {
        _connection = await RabbitNodes.FactoryFor(nodes.Port).CreateConnectionAsync(cancellationToken);
        CreateChannelOptions options = new(publisherConfirmationsEnabled: true, publisherConfirmationTrackingEnabled: false);
        _publisher = await _connection.CreateChannelAsync(options, cancellationToken);
        _publisher.BasicNacksAsync += (_, _) => FailAsync("RabbitMQ refused a job.");
        _publisher.ChannelShutdownAsync += (_, end) => FailAsync($"RabbitMQ closed the channel: {end.ReplyText}");
        await nodes.DeclareAsync(_publisher, Queue, cancellationToken);

        Task FailAsync(string problem) => Task.FromResult(_failed.TrySetException(new PeerFailedException(problem)));
    }
}
