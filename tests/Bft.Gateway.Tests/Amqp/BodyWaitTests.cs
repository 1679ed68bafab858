using Bft.Amqp.Tests.Support;
using Bft.Gateway.Amqp;
using static Bft.Gateway.Tests.Amqp.AmqpSteps;

namespace Bft.Gateway.Tests.Amqp;

[Collection(GatewayClusterCollection.Name)]
public sealed class BodyWaitTests(GatewayCluster cluster)
{
    [Theory]
    [InlineData("x-message-ttl")]
    [InlineData("x-max-length")]
    public async Task G6_an_idle_consumer_gets_the_messages_behind_large_ones(string limit)
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options.WithAmqp());
        using RawAmqp worker = await gateway.OpenAmqpAsync(), producer = await gateway.OpenAmqpAsync();
        await worker.DeclareAsync("live", (limit, 0));
        await worker.ConsumeAsync("live");
        int[] lengths = [3_000_000, 1, 2, 900_000, 3, 2_000_000, 4];

        await producer.SendAsync(1, lengths.Select(length => Publish("", "live", new string('x', length))));

        foreach (int length in lengths)
        {
            Assert.Equal(length, (await worker.NextAsync()).Body.Length);
        }
    }

    [Fact]
    public void G6_the_clock_goes_on_where_it_stood()
    {
        QueueClock clock = new();
        clock.Set(BodyWait.Fetching, 1000);
        Assert.Equal(1000, clock.Read(5000));
        clock.Set(BodyWait.None, 5000);
        Assert.Equal(1200, clock.Read(5200));
        clock.Reset();
        Assert.Equal(5200, clock.Read(5200));
    }

    [Theory]
    [InlineData(true, 30_000)]
    [InlineData(false, 600_000)]
    public void G6_a_wait_without_end_does_not_stop_the_clock_for_ever(bool isSending, long lagMs)
    {
        QueueClock clock = new();
        clock.Set(isSending ? BodyWait.Sending : BodyWait.Fetching, 0);

        Assert.Equal(1_000_000 - lagMs, clock.Read(1_000_000));
        Assert.False(clock.IsStopped);
    }
}
