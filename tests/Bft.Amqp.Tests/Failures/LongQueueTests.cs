using System.Buffers.Binary;
using System.Diagnostics;
using System.Globalization;
using RabbitMQ.Client;
using RabbitMQ.Client.Events;

namespace Bft.Amqp.Tests.Failures;

public sealed class LongQueueTests(ITestOutputHelper output)
{
    private const int Count = 5_000_000;

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_queue_of_five_million_messages_fills_and_drains_in_order_with_less_than_400_MiB()
    {
        await using GatewayServer gateway = await GatewayServer.StartAsync();
        await using IConnection connection = await Load.ConnectAsync(gateway.Port);
        IChannel channel = await connection.CreateChannelAsync();
        await channel.QueueDeclareAsync(Load.Queue, durable: true, exclusive: false, autoDelete: false);
        (byte[] body, BasicProperties properties, Stopwatch time) =
            (new byte[100], new() { Persistent = true }, Stopwatch.StartNew());
        for (int number = 0; number < Count; number++)
        {
            BinaryPrimitives.WriteInt32BigEndian(body, number);
            await channel.BasicPublishAsync("", Load.Queue, false, properties, body);
        }

        Assert.Equal((uint)Count, await channel.MessageCountAsync(Load.Queue));
        output.WriteLine($"Filled in {time.Elapsed.TotalSeconds:F0} s, with at most {PeakMebibytes()} MiB.");
        (AsyncEventingBasicConsumer consumer, TaskCompletionSource<int> end, int next) = (new(channel), new(), 0);
        consumer.ReceivedAsync += async (_, message) =>
        {
            await channel.BasicAckAsync(message.DeliveryTag, multiple: false);
            if (BinaryPrimitives.ReadInt32BigEndian(message.Body.Span) != next || ++next == Count)
            {
                end.TrySetResult(next);
            }
        };
        time.Restart();
        await channel.BasicQosAsync(0, 2000, global: false);
        await channel.BasicConsumeAsync(Load.Queue, autoAck: false, consumer);

        Assert.Equal(Count, await end.Task.WaitAsync(TimeSpan.FromMinutes(30)));
        output.WriteLine($"Drained in {time.Elapsed.TotalSeconds:F0} s, with at most {PeakMebibytes()} MiB.");
        Assert.InRange(PeakMebibytes(), 1, 399);

        long PeakMebibytes() => long.Parse(
            File.ReadLines($"/proc/{gateway.Process.Id}/status")
                .Single(line => line.StartsWith("VmHWM", StringComparison.Ordinal))[6..^2],
            CultureInfo.InvariantCulture) / 1024;
    }
}
