using System.Net;
using Bft.Amqp.Tests.Support;
using Bft.Protocol.Model;

namespace Bft.Gateway.Tests.Amqp;

/// <summary>What programs that come from RabbitMQ rely on.</summary>
[Collection(GatewayClusterCollection.Name)]
public sealed class MigrationTests(GatewayCluster cluster)
{
    [Fact]
    public async Task A_large_body_keeps_its_place_and_survives_a_restart_and_a_rejection()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options.WithAmqp());
        byte[] body = new byte[5 << 20];
        new Random(1).NextBytes(body);
        using (RawAmqp producer = await gateway.OpenAmqpAsync())
        {
            await producer.DeclareAsync("dead");
            await producer.DeclareAsync("q", ("x-dead-letter-exchange", ""), ("x-dead-letter-routing-key", "dead"));
            await producer.ConfirmAsync(AmqpSteps.Publish("", "q", "before"));
            await producer.SendAsync(1, new Command("basic.publish", ("routing-key", "q")) { Body = body },
                AmqpSteps.Publish("", "q", "after"));
            while ((await producer.ExpectAsync(1, "basic.ack")).Arguments.Number("delivery-tag") < 3)
            {
                // One confirm may cover both.
            }
        }

        await gateway.RestartAsync();
        using RawAmqp worker = await gateway.OpenAmqpAsync();
        await worker.ConsumeAsync("q", acks: true);
        Command[] messages = [await worker.NextAsync(), await worker.NextAsync(), await worker.NextAsync()];
        await worker.ConsumeAsync("dead");
        await worker.SendAsync(1, new Command("basic.reject", ("delivery-tag", 2L)));
        Command letter = await worker.NextAsync();

        Assert.Equal(("before", "after"), (messages[0].Text(), messages[2].Text()));
        Assert.True(body.AsSpan().SequenceEqual(messages[1].Body) && body.AsSpan().SequenceEqual(letter.Body));
    }

    [Fact]
    public async Task A_large_body_reaches_a_waiting_consumer_despite_the_queues_limits()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options.WithAmqp());
        using RawAmqp producer = await gateway.OpenAmqpAsync(), worker = await gateway.OpenAmqpAsync();
        await worker.DeclareAsync("q", ("x-message-ttl", 0L), ("x-max-length-bytes", 1000L));
        await worker.ConsumeAsync("q");

        await producer.ConfirmAsync(new Command("basic.publish", ("routing-key", "q")) { Body = new byte[3 << 20] });

        Assert.Equal(3 << 20, (await worker.NextAsync()).Body.Length);
    }

    [Fact]
    public async Task Without_the_publisher_header_nobody_can_send_one()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options.WithAmqp() with { HasPublisherHeader = false });
        using RawAmqp client = await gateway.OpenAmqpAsync();
        await client.DeclareAsync("q");
        await client.ConfirmAsync(new Command("basic.publish", ("routing-key", "q"))
        {
            Properties = new Table([("headers", new Table([("own", "kept"), ("bft-publisher", "forged")]))]),
        });

        await client.ConsumeAsync("q");
        Command message = await client.NextAsync();

        Assert.Equal(("kept", null), (message.Header("own"), message.Header("bft-publisher")));
    }

    [Fact]
    public void Listening_in_a_network_without_TLS_needs_the_option_and_users()
    {
        GatewayOptions open = new() { Topics = [new Topic("t")], Mqtt = new(IPAddress.Any, 0), Log = TextWriter.Null };
        UserFile users = UserFile.Parse("users: []", "users.yaml");

        Assert.Contains("--no-tls", (open with { Users = users }).WhyIllegal(), StringComparison.Ordinal);
        Assert.EndsWith("Add --users.", (open with { AllowsPlaintext = true }).WhyIllegal(), StringComparison.Ordinal);
        Assert.Null((open with { AllowsPlaintext = true, Users = users }).WhyIllegal());
    }
}
