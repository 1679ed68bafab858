using System.Text;
using Bft.Bench.Peers;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using RabbitMQ.Client;
using RabbitMQ.Client.Events;

namespace Bft.Bench.Tests.Queues;

/// <summary>What a script needs of a queue besides its workers.</summary>
internal interface IScriptedQueue
{
    /// <summary>Returns the arguments of a <see cref="ScriptedWorker"/>, whose deliveries may have a time limit.</summary>
    string[] ArgumentsOf(int worker, bool hasAckWait);

    Task PublishAsync(IEnumerable<string> jobs, CancellationToken cancellationToken);

    /// <summary>Tells whether the acks of all but so many jobs would survive a kill of the workers.</summary>
    Task<bool> IsSavedAsync(int open, CancellationToken cancellationToken);

    /// <summary>Reports each dead letter, until it is cancelled.</summary>
    Task ReadDeadLettersAsync(Action<string> onJob, CancellationToken cancellationToken);
}

/// <summary>A topic and a group of the same name.</summary>
internal sealed class ScriptedBftQueue(BftTestCluster cluster, string name) : IScriptedQueue
{
    public static readonly string[] Clients = ["worker-0", "worker-1", "worker-2", "publisher"];

    private readonly MessageBus _bus = cluster.CreateBus("publisher");

    public string[] ArgumentsOf(int worker, bool hasAckWait) =>
        ["bft", name, cluster.ClusterFilePath, cluster.KeyFileOf(Clients[worker]), $"{hasAckWait}"];

    public Task PublishAsync(IEnumerable<string> jobs, CancellationToken cancellationToken) => Task.WhenAll(
        jobs.Select(async job => await _bus.PublishAsync(name, new Message(Encoding.UTF8.GetBytes(job)), cancellationToken: cancellationToken)));

    public async Task<bool> IsSavedAsync(int open, CancellationToken cancellationToken) =>
        (await _bus.GetGroupLagAsync(name, name, cancellationToken))?.Sum(stream => stream.Messages) == open;

    public async Task ReadDeadLettersAsync(Action<string> onJob, CancellationToken cancellationToken)
    {
        await foreach (ReceivedMessage letter in _bus.ReadAsync($"dead/{name}", cancellationToken: cancellationToken))
        {
            onJob(letter.GetText());
            await letter.AckAsync(cancellationToken);
        }
    }
}

/// <summary>A quorum queue with a delivery limit, and another one for its dead letters.</summary>
internal sealed class ScriptedRabbitQueue(RabbitNodes nodes, IChannel channel, string name) : IScriptedQueue
{
    /// <summary>A node has one time limit for all its clients. It checks it at each tick, by default once a minute.</summary>
    public static string Settings => $"-rabbit consumer_timeout {WorkerScript.AckWait.TotalMilliseconds} channel_tick_interval 1000";

    public static async Task<IScriptedQueue> DeclareAsync(RabbitNodes nodes, IConnection connection, string name, CancellationToken cancellationToken)
    {
        CreateChannelOptions confirmed = new(publisherConfirmationsEnabled: true, publisherConfirmationTrackingEnabled: true);
        IChannel channel = await connection.CreateChannelAsync(confirmed, cancellationToken);
        await nodes.DeclareAsync(channel, $"dead-{name}", cancellationToken);

        // The limit counts the deliveries after the first.
        await nodes.DeclareAsync(
            channel, name, cancellationToken,
            ("x-delivery-limit", WorkerScript.MaxDeliver - 1), ("x-dead-letter-exchange", ""), ("x-dead-letter-routing-key", $"dead-{name}"));
        return new ScriptedRabbitQueue(nodes, channel, name);
    }

    public string[] ArgumentsOf(int worker, bool hasAckWait) => ["rabbitmq", name, $"{(hasAckWait ? nodes.LastPort : nodes.Port)}"];

    public async Task PublishAsync(IEnumerable<string> jobs, CancellationToken cancellationToken)
    {
        foreach (string job in jobs)
        {
            await channel.BasicPublishAsync("", name, Encoding.UTF8.GetBytes(job), cancellationToken);
        }
    }

    /// <summary>A worker reports an ack only when the broker has it.</summary>
    public Task<bool> IsSavedAsync(int open, CancellationToken cancellationToken) => Task.FromResult(true);

    public async Task ReadDeadLettersAsync(Action<string> onJob, CancellationToken cancellationToken)
    {
        AsyncEventingBasicConsumer consumer = new(channel);
        consumer.ReceivedAsync += (_, letter) =>
        {
            onJob(Encoding.UTF8.GetString(letter.Body.Span));
            return Task.CompletedTask;
        };
        await channel.BasicConsumeAsync($"dead-{name}", autoAck: true, consumer, cancellationToken);
        await Task.Delay(Timeout.Infinite, cancellationToken);
    }
}
