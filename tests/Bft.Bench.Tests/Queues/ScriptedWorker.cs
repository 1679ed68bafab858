using System.Text;
using System.Threading.Channels;
using Bft.Bench.Peers;
using Bft.Messaging;
using RabbitMQ.Client;
using RabbitMQ.Client.Events;
using RabbitMQ.Client.Exceptions;

namespace Bft.Bench.Tests.Queues;

/// <summary>A worker process for either system, with one handler that does what its standard input says.</summary>
/// <remarks>
/// It prints "got JOB COUNT MARKED", waits for "JOB Ack", "JOB Nak" or "JOB Term", and prints "acked JOB" after an ack.
/// The end of its input stops it cleanly.
/// </remarks>
internal static class ScriptedWorker
{
    private static readonly Channel<string[]> Commands = Channel.CreateUnbounded<string[]>();

    public static async Task RunAsync(string[] args)
    {
        CancellationTokenSource stop = new();
        new Thread(() =>
        {
            while (Console.ReadLine() is { } line)
            {
                Commands.Writer.TryWrite(line.Split(' '));
            }

            stop.Cancel();
        })
        { IsBackground = true }.Start();
        try
        {
            await (args switch
            {
                ["bft", string queue, string cluster, string key, string hasAckWait] =>
                    RunBftAsync(queue, cluster, key, bool.Parse(hasAckWait), stop.Token),
                ["rabbitmq", string queue, string port] => RunRabbitAsync(queue, int.Parse(port, provider: null), stop.Token),
                _ => throw new ArgumentException("Only the tests start this program.", nameof(args)),
            });
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // This is the clean stop.
        }
    }

    private static async Task<Step> AskAsync(string job, long count, bool isMarked, CancellationToken cancellationToken)
    {
        Console.WriteLine($"got {job} {count} {isMarked}");
        while (true)
        {
            // A command for another job is the late ack of a delivery that was taken away.
            if (await Commands.Reader.ReadAsync(cancellationToken) is [string about, string step] && about == job)
            {
                return Enum.Parse<Step>(step);
            }
        }
    }

    private static async Task RunBftAsync(string queue, string cluster, string key, bool hasAckWait, CancellationToken stop)
    {
        await using MessageBus bus = MessageBus.Connect(cluster, key);
        ConsumeOptions options = new()
        {
            Group = queue,
            MaxDeliver = WorkerScript.MaxDeliver,
            AckWait = hasAckWait ? WorkerScript.AckWait : Timeout.InfiniteTimeSpan,
            RetryDelay = TimeSpan.Zero,
        };
        Console.WriteLine("started");
        await bus.ConsumeAsync(queue, HandleAsync, options, stop);

        static async Task HandleAsync(Job job, CancellationToken delivery)
        {
            Step step = await AskAsync(job.GetText(), job.DeliveryCount, job.IsRedelivery, delivery);
            await (step == Step.Ack ? job.AckAsync(CancellationToken.None) : step == Step.Nak ? job.NakAsync() : job.TermAsync("The script says so."));
            if (step == Step.Ack)
            {
                Console.WriteLine($"acked {job.GetText()}");
            }
        }
    }

    /// <summary>RabbitMQ closes the channel of a worker that is hung or frozen, and the worker then connects again.</summary>
    private static async Task RunRabbitAsync(string queue, int port, CancellationToken stop)
    {
        ConnectionFactory factory = RabbitNodes.FactoryFor(port);
        factory.RequestedHeartbeat = TimeSpan.FromSeconds(5);
        while (true)
        {
            await using IConnection connection = await factory.CreateConnectionAsync(stop);
            await using IChannel channel = await connection.CreateChannelAsync(cancellationToken: stop);
            CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(stop);
            channel.ChannelShutdownAsync += (_, _) => ended.CancelAsync();
            Channel<(string Job, BasicDeliverEventArgs Delivery)> received = Channel.CreateUnbounded<(string, BasicDeliverEventArgs)>();
            AsyncEventingBasicConsumer consumer = new(channel);
            consumer.ReceivedAsync += (_, delivery) => Task.FromResult(received.Writer.TryWrite((Encoding.UTF8.GetString(delivery.Body.Span), delivery)));
            await channel.BasicQosAsync(0, prefetchCount: 1, global: false, stop);
            await channel.BasicConsumeAsync(queue, autoAck: false, consumer, stop);
            try
            {
                await foreach ((string job, BasicDeliverEventArgs delivery) in received.Reader.ReadAllAsync(ended.Token))
                {
                    await HandleAsync(consumer, job, delivery, ended.Token);
                }
            }
            catch (Exception error) when (error is OperationCanceledException or OperationInterruptedException or IOException or ChannelClosedException)
            {
                stop.ThrowIfCancellationRequested();
            }
        }

        async Task HandleAsync(AsyncEventingBasicConsumer consumer, string job, BasicDeliverEventArgs delivery, CancellationToken ended)
        {
            IChannel channel = consumer.Channel;

            // The header counts the earlier deliveries.
            long count = 1 + (delivery.BasicProperties.Headers?.TryGetValue("x-delivery-count", out object? earlier) == true ? (long)earlier! : 0);
            Step step = await AskAsync(job, count, delivery.Redelivered, ended);
            if (step == Step.Nak && count >= WorkerScript.MaxDeliver)
            {
                // After a nak at the delivery limit, RabbitMQ 3.10 sends that consumer one job more than its prefetch.
                // The job would then wait in a busy worker, so the worker subscribes anew.
                await channel.BasicCancelAsync(delivery.ConsumerTag, cancellationToken: ended);
                await channel.BasicRejectAsync(delivery.DeliveryTag, requeue: true, ended);
                await channel.BasicConsumeAsync(queue, autoAck: false, consumer, ended);
                return;
            }

            if (step != Step.Ack)
            {
                await channel.BasicRejectAsync(delivery.DeliveryTag, requeue: step == Step.Nak, ended);
                return;
            }

            // An ack has no answer, but the answer to a later call shows that the broker has it.
            await channel.BasicAckAsync(delivery.DeliveryTag, multiple: false, ended);
            await channel.QueueDeclarePassiveAsync(queue, ended);
            Console.WriteLine($"acked {job}");
        }
    }
}
