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
}
