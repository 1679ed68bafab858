using Bft.Amqp.Tests.Support;

namespace Bft.Gateway.Tests.Amqp;

[Collection(GatewayClusterCollection.Name)]
[Trait("Category", "CI")]
public sealed class QueueArgumentTests(GatewayCluster cluster)
{
    [Fact]
    public async Task A_dead_letter_strategy_that_the_gateway_does_not_keep_is_refused()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options.WithAmqp());
        using RawAmqp client = await gateway.OpenAmqpAsync();
        await client.DeclareAsync("usual", ("x-queue-type", "quorum"), ("x-dead-letter-strategy", "at-most-once"));
        Table arguments = [("x-queue-type", "quorum"), ("x-dead-letter-strategy", "at-least-once")];

        await client.SendAsync(1, new Command("queue.declare", ("queue", "safe"), ("durable", true), ("arguments", arguments)));

        Assert.Equal(406, await client.CloseCodeAsync(1));
    }

    [Fact]
    public async Task A_stop_does_not_push_unacknowledged_messages_out_of_a_full_queue()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options.WithAmqp());
        using RawAmqp sender = await gateway.OpenAmqpAsync(), worker = await gateway.OpenAmqpAsync();
        await sender.DeclareAsync("q", ("x-max-length", 1));
        await worker.CallAsync(1, new Command("basic.qos", ("prefetch-count", 1)));
        await worker.ConsumeAsync("q", acks: true);
        await sender.ConfirmAsync(AmqpSteps.Publish("", "q", "taken"));
        await worker.NextAsync();
        await sender.ConfirmAsync(AmqpSteps.Publish("", "q", "ready"));

        await gateway.RestartAsync();

        using RawAmqp back = await gateway.OpenAmqpAsync();
        Assert.Equal(2, await back.DeclareAsync("q", ("x-max-length", 1)));
        await back.ConsumeAsync("q");
        Assert.Equal("taken", (await back.NextAsync()).Text());
    }
}
