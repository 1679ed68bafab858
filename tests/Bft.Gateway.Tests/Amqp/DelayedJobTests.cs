using Bft.Amqp.Tests.Support;
using Bft.Gateway.Amqp;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Gateway.Tests.Amqp;

[Collection(GatewayClusterCollection.Name)]
public sealed class DelayedJobTests(GatewayCluster cluster)
{
    [Fact]
    public async Task G7_a_delayed_job_outlasts_a_restart_and_reaches_its_consumer_when_it_is_due()
    {
        await using RunningTime time = new();
        await using LocalGateway gateway = await cluster.StartAsync(options => options.WithAmqp() with { Time = time.Clock });
        await using MessageBus bus = cluster.Witnesses.CreateBus("other");
        using (RawAmqp before = await gateway.OpenAmqpAsync())
        {
            await before.DeclareAsync("q", ("x-message-ttl", 600_000));
            await before.ConsumeAsync("q");
            await PublishAsync("in two hours", TimeSpan.FromHours(2));
            await PublishAsync("in one hour", TimeSpan.FromHours(1));
            await PublishAsync("now", null);
            Assert.Equal("now", (await before.NextAsync()).Text());
        }

        await gateway.RestartAsync();
        using RawAmqp worker = await gateway.OpenAmqpAsync();
        await worker.ConsumeAsync("q");
        await PublishAsync("next", null);
        Assert.Equal("next", (await worker.NextAsync()).Text());
        time.Clock.Advance(TimeSpan.FromHours(1));
        Assert.Equal("in one hour", (await worker.NextAsync()).Text());
        time.Clock.Advance(TimeSpan.FromHours(1));
        Assert.Equal("in two hours", (await worker.NextAsync()).Text());

        Task PublishAsync(string text, TimeSpan? delay)
        {
            Message job = TestMessages.Of("", text, "amqp-key=q");
            return bus.PublishAsync(gateway.Name, job, new SendOptions { DeliverAfter = delay });
        }
    }

    [Fact]
    public void G7_many_pages_of_jobs_become_due_on_time_over_crashes_and_a_purge_drops_the_rest()
    {
        Random random = new(7);
        SimulatedHost host = new(random, new Limits());
        host.Declare("q");
        host.Commit();
        long[] dueAt = [.. Enumerable.Range(0, 1500).Select(_ => host.Now + 1 + random.Next(100_000))];
        foreach (long due in dueAt)
        {
            host.Publish(new Content("", "q", BasicProperties.None, new byte[8]) { DueAt = due });
        }

        host.RouteAll();
        for (int round = 0; round < 8; round++)
        {
            host.Now += 10_000;
            if (random.Next(2) == 0)
            {
                host.Commit();
            }

            if (random.Next(2) == 0)
            {
                host.Start();
            }

            host.Settle();
            Assert.Equal(dueAt.Count(due => due <= host.Now), Queue().Store.Ready);
            Assert.Equal(dueAt.Count(due => due > host.Now), Queue().Delayed.Count);
        }

        Queue().Purge();
        host.Commit();
        host.Now += 100_000;
        host.Start();
        host.Settle();
        Assert.Equal(0, Queue().Stores.Sum(store => store.Ready));

        MessageQueue Queue() => host.Host.Topology.FindQueue("q")!;
    }
}
