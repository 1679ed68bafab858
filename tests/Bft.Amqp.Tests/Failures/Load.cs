using System.Buffers.Binary;
using System.Collections.Concurrent;
using RabbitMQ.Client;
using RabbitMQ.Client.Events;

namespace Bft.Amqp.Tests.Failures;

/// <summary>A publisher and a consumer of numbered messages, which note what was confirmed and what has arrived.</summary>
internal sealed class Load
{
    public const string Queue = "load";

    private long _lastNumber;
    private int _repeats;

    public ConcurrentDictionary<long, bool> Confirmed { get; } = [];

    public ConcurrentDictionary<long, bool> Received { get; } = [];

    public ConcurrentBag<long> UnmarkedRepeats { get; } = [];

    public int Repeats => _repeats;

    public static Task<IConnection> ConnectAsync(int port) =>
        new ConnectionFactory { HostName = "127.0.0.1", Port = port, AutomaticRecoveryEnabled = false }.CreateConnectionAsync();

    public static async Task UntilAsync(Func<bool> isMet)
    {
        using CancellationTokenSource deadline = new(ChildProcess.StepTimeout);
        while (!isMet())
        {
            await Task.Delay(10, deadline.Token);
        }
    }

    /// <summary>Publishes through a transient exchange, with many messages in flight, until the connection ends.</summary>
    public async Task PublishAsync(IConnection connection)
    {
        IChannel channel = await connection.CreateChannelAsync(new(true, true));
        await channel.QueueDeclareAsync(Queue, durable: true, exclusive: false, autoDelete: false);
        await channel.ExchangeDeclareAsync("in", "fanout");
        await channel.QueueBindAsync(Queue, "in", "");
        await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => Record.ExceptionAsync(async () =>
        {
            for (byte[] body = new byte[100]; ;)
            {
                long number = Interlocked.Increment(ref _lastNumber);
                BinaryPrimitives.WriteInt64BigEndian(body, number);
                await channel.BasicPublishAsync("in", "", true, new BasicProperties { Persistent = true }, body);
                Confirmed[number] = true;
            }
        }).AsTask()));
    }

    /// <param name="connection">The connection.</param>
    /// <param name="acksMax">It stops acknowledging after so many messages, so that the queue grows.</param>
    public async Task ConsumeAsync(IConnection connection, int acksMax = int.MaxValue)
    {
        IChannel channel = await connection.CreateChannelAsync();
        await channel.QueueDeclareAsync(Queue, durable: true, exclusive: false, autoDelete: false);
        await channel.BasicQosAsync(0, 200, global: false);
        AsyncEventingBasicConsumer consumer = new(channel);
        consumer.ReceivedAsync += async (_, message) =>
        {
            long number = BinaryPrimitives.ReadInt64BigEndian(message.Body.Span);
            if (!Received.TryAdd(number, true) && Interlocked.Increment(ref _repeats) > 0 && !message.Redelivered)
            {
                UnmarkedRepeats.Add(number);
            }

            await (acksMax-- > 0 ? channel.BasicAckAsync(message.DeliveryTag, multiple: false) : ValueTask.CompletedTask);
        };
        await channel.BasicConsumeAsync(Queue, autoAck: false, consumer);
    }

    public async Task AssertAllArriveAsync(int port)
    {
        await using IConnection connection = await ConnectAsync(port);
        await ConsumeAsync(connection);
        await UntilAsync(() => Confirmed.Keys.All(Received.ContainsKey));
        Assert.Empty(UnmarkedRepeats);
    }
}
