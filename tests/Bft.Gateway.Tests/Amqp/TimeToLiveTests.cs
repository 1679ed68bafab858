using Bft.Amqp.Tests.Support;
using static Bft.Gateway.Tests.Amqp.AmqpSteps;

namespace Bft.Gateway.Tests.Amqp;

/// <summary>Tests the times from which messages and queues age.</summary>
[Collection(GatewayClusterCollection.Name)]
public sealed class TimeToLiveTests(GatewayCluster cluster)
{
    private const int ExpiresMs = 2500;
    private static readonly (string, object?)[] Delay =
        [("x-message-ttl", 1), ("x-expires", ExpiresMs), ("x-dead-letter-exchange", ""), ("x-dead-letter-routing-key", "due")];

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_message_ages_while_it_waits_for_its_certificate()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw"], Groups = [] });
        await using LocalGateway gateway = new(witnesses, "gw", options => options.WithAmqp("jobs"));
        await gateway.StartAsync();
        using RawAmqp client = await gateway.OpenAmqpAsync();
        await client.DeclareAsync("q", ("x-message-ttl", 2900));
        await Task.WhenAll(witnesses.StopWitnessAsync(0), witnesses.StopWitnessAsync(1));

        await client.SendAsync(1, Publish("", "q", "stale"), new Command("basic.get", ("queue", "q")));
        await gateway.LogsAsync("no quorum of witnesses answers"); // The gateway says so after 3 s.
        await witnesses.StartWitnessAsync(0);

        await client.ExpectAsync(1, "basic.ack");
        await client.ExpectAsync(1, "basic.get-empty");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_delay_queue_does_not_expire_while_its_message_or_its_declaration_waits_for_a_quorum()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw"], Groups = [] });
        await using LocalGateway gateway = new(witnesses, "gw", options => options.WithAmqp("jobs"));
        await gateway.StartAsync();
        using RawAmqp worker = await gateway.OpenAmqpAsync();
        using RawAmqp transient = await gateway.OpenAmqpAsync(), durable = await gateway.OpenAmqpAsync();
        await worker.DeclareAsync("due");
        await worker.ConsumeAsync("due");
        await Task.WhenAll(witnesses.StopWitnessAsync(0), witnesses.StopWitnessAsync(1));

        Command declare = new("queue.declare", ("queue", "a"), ("arguments", new Table(Delay)));
        await transient.SendAsync(1, declare, Publish("", "a", "a"));
        declare = new("queue.declare", ("queue", "b"), ("durable", true), ("arguments", new Table(Delay)));
        await durable.SendAsync(1, declare, Publish("", "b", "b"));
        await gateway.LogsAsync("no quorum of witnesses answers");
        await witnesses.StartWitnessAsync(0);

        Command[] due = [await worker.NextAsync(), await worker.NextAsync()];
        Assert.Equal(["a", "b"], due.Select(one => one.Text()).Order());
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_delay_queue_does_not_expire_while_its_publisher_waits_for_room()
    {
        await using LocalGateway gateway =
            await cluster.StartAsync(options => options.WithAmqp() with { Limits = new() { IndexBytes = 1024 } });
        using RawAmqp worker = await gateway.OpenAmqpAsync(), producer = await gateway.OpenAmqpAsync();
        string[] full = [.. Enumerable.Range(0, 12).Select(i => $"full{i}")];
        foreach (string queue in full)
        {
            await worker.DeclareAsync(queue);
            await worker.BindAsync(queue, "amq.fanout", "");
        }

        await worker.DeclareAsync("due");
        await producer.ConfirmAsync(Publish("amq.fanout", "", "Its copies fill the index."));
        await producer.SendAsync(
            1, new Command("queue.declare", ("queue", "q"), ("arguments", new Table(Delay))), Publish("", "q", "delayed"));
        await gateway.LogsAsync("because the queues are full");
        await Task.Delay(ExpiresMs);
        await worker.SendAsync(1, full.Select(queue => new Command("queue.delete", ("queue", queue), ("nowait", true))));

        await worker.ConsumeAsync("due");
        Assert.Equal("delayed", (await worker.NextAsync()).Text());
    }

    [Fact]
    public async Task A_message_of_a_transaction_ages_from_the_commit()
    {
        const int TimeToLiveMs = 60_000;
        await using RunningTime time = new();
        await using LocalGateway gateway = await cluster.StartAsync(options => options.WithAmqp() with { Time = time.Clock });
        using RawAmqp worker = await gateway.OpenAmqpAsync(), producer = await RawAmqp.OpenAsync(gateway.AmqpPort);
        await worker.DeclareAsync("due");
        await worker.DeclareAsync(
            "q", ("x-message-ttl", TimeToLiveMs), ("x-dead-letter-exchange", ""), ("x-dead-letter-routing-key", "due"));
        await worker.ConsumeAsync("due");
        await producer.CallAsync(1, new Command("channel.open"));
        await producer.CallAsync(1, new Command("tx.select"));
        await producer.SendAsync(1, Publish("", "q", "delayed"));
        await producer.CallAsync(1, new Command("basic.qos"));
        time.Clock.Advance(TimeSpan.FromMilliseconds(TimeToLiveMs));

        await producer.CallAsync(1, new Command("tx.commit"));

        Command count = await producer.CallAsync(1, new Command("queue.declare", ("queue", "q"), ("passive", true)));
        Assert.Equal(1, count.Arguments.Number("message-count"));
        time.Clock.Advance(TimeSpan.FromMilliseconds(TimeToLiveMs));
        Assert.Equal("delayed", (await worker.NextAsync()).Text());
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task The_slow_clock_of_another_publisher_does_not_expire_its_message()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options.WithAmqp());
        using RawAmqp client = await gateway.OpenAmqpAsync();
        await client.DeclareAsync("q", ("x-message-ttl", 3_600_000));
        await client.DeclareAsync("end");
        await client.ConsumeAsync("end");

        await gateway.PublishAsOtherAsync(
            TestMessages.Of("", "", "amqp-key=q", "amqp-properties=\0\0", "bft-time=1000"),
            TestMessages.Of("", "", "amqp-key=end"));
        await client.NextAsync();

        Assert.Equal(1, await client.DeclareAsync("q", ("x-message-ttl", 3_600_000)));
    }
}
