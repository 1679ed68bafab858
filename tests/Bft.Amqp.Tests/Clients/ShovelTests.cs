using Bft.Amqp.Tests.Failures;
using RabbitMQ.Client;

namespace Bft.Amqp.Tests.Clients;

/// <summary>A shovel of RabbitMQ moves a queue's messages as the manual says.</summary>
public sealed class ShovelTests
{
    [RabbitFact]
    [Trait("Category", "Long")]
    public async Task A_moved_message_reaches_only_its_queue_and_keeps_the_key_that_routes_its_dead_letter()
    {
        await using GatewayServer gateway = await GatewayServer.StartAsync();
        await using RabbitServer rabbit = await RabbitServer.StartAsync("rabbitmq_shovel");
        await using IConnection from = await Load.ConnectAsync(rabbit.Port), to = await Load.ConnectAsync(gateway.Port);
        IChannel old = await DeclareAsync(from), moved = await DeclareAsync(to);
        await old.BasicPublishAsync("amq.topic", "image.png", "cat"u8.ToArray());

        await rabbit.ControlAsync("set_parameter", "shovel", "move-resize", $$"""
            {"src-uri": "amqp://127.0.0.1:{{rabbit.Port}}", "src-queue": "resize",
             "dest-uri": ["amqp://127.0.0.1:{{gateway.Port}}"], "dest-exchange": "amq.queue.resize", "ack-mode": "on-confirm"}
            """);

        BasicGetResult job = await NextAsync(moved, "resize");
        await moved.BasicRejectAsync(job.DeliveryTag, requeue: false);
        Assert.Equal(("image.png", "image.png"), (job.RoutingKey, (await NextAsync(moved, "failed")).RoutingKey));
        Assert.Equal(0u, await moved.MessageCountAsync("audit"));
    }

    private static async Task<IChannel> DeclareAsync(IConnection connection)
    {
        IChannel channel = await connection.CreateChannelAsync(new(true, true));
        await channel.QueueDeclareAsync(
            "resize", true, false, false, new Dictionary<string, object?> { ["x-dead-letter-exchange"] = "amq.direct" });
        await channel.QueueDeclareAsync("audit", true, false, false);
        await channel.QueueDeclareAsync("failed", true, false, false);
        await channel.QueueBindAsync("resize", "amq.topic", "image.*");
        await channel.QueueBindAsync("audit", "amq.topic", "#");
        await channel.QueueBindAsync("failed", "amq.direct", "image.png");
        return channel;
    }

    private static async Task<BasicGetResult> NextAsync(IChannel channel, string queue)
    {
        using CancellationTokenSource deadline = new(ChildProcess.StepTimeout);
        while (true)
        {
            if (await channel.BasicGetAsync(queue, autoAck: false, deadline.Token) is { } message)
            {
                return message;
            }

            await Task.Delay(20, deadline.Token);
        }
    }
}
