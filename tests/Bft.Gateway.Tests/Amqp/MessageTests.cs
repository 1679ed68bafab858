using Bft.Amqp.Tests.Support;
using Bft.Client;
using Bft.Protocol.Bodies;
using MQTTnet.Packets;
using static Bft.Gateway.Tests.Amqp.AmqpSteps;
using static Bft.Gateway.Tests.TestMessages;

namespace Bft.Gateway.Tests.Amqp;

[Collection(GatewayClusterCollection.Name)]
public sealed class MessageTests(GatewayCluster cluster)
{
    [Fact]
    public async Task The_exchange_of_one_queue_keeps_the_routing_key_and_exists_only_with_that_queue()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options.WithAmqp());
        using RawAmqp client = await gateway.OpenAmqpAsync();
        await client.DeclareAsync("resize");

        await client.ConfirmAsync(Publish("amq.queue.resize", "image.png", "cat"));

        await client.ConsumeAsync("resize");
        Assert.Equal("image.png", (await client.NextAsync()).Arguments["routing-key"]);
        await client.SendAsync(1, Publish("amq.queue.missing", "image.png", "cat"));
        Assert.Equal(404, await client.CloseCodeAsync(1));
    }

    [Fact]
    public async Task Messages_cross_between_AMQP_and_the_library_MQTT_and_HTTP()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options.WithAmqp());
        using RawAmqp client = await gateway.OpenAmqpAsync(), producer = await gateway.OpenAmqpAsync();
        using RawMqtt mqtt = await gateway.ConnectAsync("device");
        await producer.ConfirmAsync(Publish("", "c++ #1", "no warning without an MQTT subscriber"));
        await mqtt.SubscribeAsync($"{gateway.Name}/out/#");
        await client.DeclareAsync("q");
        await client.BindAsync("q", "amq.topic", "fx.*");
        await client.ConsumeAsync("q");

        await gateway.PublishAsOtherAsync(Of("fx/eur", "library", "colour=red", "bft-id=7") with { ContentType = "text/plain" });
        Command first = await client.NextAsync();
        Assert.Equal(("library", "fx.eur", "other", "red"),
            (first.Text(), first.Arguments["routing-key"], first.Header("bft-publisher"), first.Header("colour")));
        Assert.Equal(("text/plain", "7"), (first.Properties["content-type"], first.Properties["message-id"]));
        await gateway.PublishAsOtherAsync(Of("", "direct", "amqp-key=q"));
        Assert.Equal("direct", (await client.NextAsync()).Text());
        await gateway.PostAsync($"/topics/{gateway.Name}?subject=fx/usd", "http");
        Assert.Equal("http", (await client.NextAsync()).Text());
        using StringContent keyed = new("http with a key") { Headers = { { "AMQP-Key", "q" } } };
        (await gateway.Http.PostAsync($"/topics/{gateway.Name}", keyed)).EnsureSuccessStatusCode().Dispose();
        Assert.Equal("http with a key", (await client.NextAsync()).Text());
        await producer.ConfirmAsync(
            Publish("amq.topic", "out.door", "amqp") with { Properties = [("headers", new Table { ("colour", "blue") })] });
        MqttPublishPacket packet = await mqtt.ReadAsync<MqttPublishPacket>();
        Assert.Equal(($"{gateway.Name}/out/door", "amqp"), (packet.Topic, RawMqtt.TextOf(packet)));
        Assert.Contains("colour=blue", PropertiesOf(packet));
        await mqtt.SendAsync(gateway.Packet("fx/chf", "mqtt"));
        Assert.Equal("mqtt", (await client.NextAsync()).Text());
        using StreamReader events = new(await gateway.Http.GetStreamAsync($"/topics/{gateway.Name}?subject=out/door"));
        while (await events.ReadLineAsync().WaitAsync(TimeSpan.FromMinutes(1)) is { } line
            && !line.Contains("\"amqp\"", StringComparison.Ordinal))
        {
            Assert.DoesNotContain("payload", line, StringComparison.Ordinal);
        }

        Assert.DoesNotContain(
            "warning", gateway.Log.Replace("warning[741]", "", StringComparison.Ordinal), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Another_key_can_neither_pose_as_a_publisher_or_user_nor_break_a_consumer()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options.WithAmqp());
        using RawAmqp client = await gateway.OpenAmqpAsync();
        await client.DeclareAsync("dead");
        await client.DeclareAsync(
            "q", ("x-dead-letter-exchange", ""), ("x-dead-letter-routing-key", "dead"), ("x-message-ttl", 0));
        await client.ConsumeAsync("dead");
        byte[] forged = RawWriter.HeaderOf([("headers", new Table { ("bft-publisher", "bank") }), ("user-id", "admin")], 0)[12..];

        await gateway.PublishAsOtherAsync(
            With(forged), With([0xFF, 0xFF, 1]), Of("", "", $"amqp-key={new string('k', 256)}"), With(forged));

        for (int i = 0; i < 3; i++)
        {
            Command letter = await client.NextAsync();
            Assert.Equal(["other"],
                letter.Properties.Nested("headers").Where(one => one.Name == "bft-publisher").Select(one => one.Value));
            Assert.False(letter.Properties.Has("user-id"));
        }

        await gateway.LogsAsync("without its properties");
        await gateway.LogsAsync("routing key is too long");

        static Message With(byte[] properties) => new(default)
        {
            Headers = [new("amqp-key", "q"u8.ToArray()), new("amqp-properties", properties), new("amqp-marks", new byte[] { 0x84 })],
        };
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_queue_beyond_the_memory_comes_from_the_witnesses_in_order_also_after_a_restart()
    {
        const int Count = 3000;
        await using LocalGateway gateway =
            await cluster.StartAsync(options => options.WithAmqp() with { Limits = new() { CachedBytes = 100_000 } });
        using (RawAmqp producer = await RawAmqp.OpenAsync(gateway.AmqpPort))
        {
            await producer.CallAsync(1, new Command("channel.open"));
            await producer.DeclareAsync("q");
            await producer.SendAsync(
                1, Enumerable.Range(0, 2 * Count).Select(i => Publish("", i % 2 == 0 ? "q" : "other", $"{i / 2}")));
            await producer.CallAsync(0, new Command("connection.close"));
        }

        await gateway.RestartAsync();
        using RawAmqp client = await gateway.OpenAmqpAsync();
        Assert.Equal(Count, await client.DeclareAsync("q"));
        await client.ConsumeAsync("q");
        for (int i = 0; i < Count; i++)
        {
            Command next = await client.NextAsync();
            Assert.Equal(($"{i}", false), (next.Text(), next.Arguments.Is("redelivered")));
        }
    }

    [Fact]
    public async Task Dead_letters_outlast_their_queue_and_a_stop_which_logs_what_an_auto_delete_queue_held()
    {
        const int Count = 50;
        await using LocalGateway gateway =
            await cluster.StartAsync(options => options.WithAmqp() with { Limits = new() { CachedBytes = 1024 } });
        using RawAmqp client = await gateway.OpenAmqpAsync(), holder = await gateway.OpenAmqpAsync();
        Command autoDelete = new("queue.declare", ("queue", "held"), ("durable", true), ("auto-delete", true));
        await holder.CallAsync(1, autoDelete);
        await holder.ConsumeAsync("held", acks: true);
        await client.ConfirmAsync(Publish("", "held", "unacked"));
        await client.DeclareAsync("dead");
        await client.DeclareAsync("q", ("x-dead-letter-exchange", ""), ("x-dead-letter-routing-key", "dead"));
        using RawAmqp worker = await gateway.OpenAmqpAsync();
        await worker.ConsumeAsync("q", acks: true);
        await client.SendAsync(1, Enumerable.Repeat(Publish("", "q", new string('x', 2000)), Count));
        for (int i = 0; i < Count; i++)
        {
            await worker.NextAsync();
        }

        await worker.SendAsync(1, new Command("basic.nack", ("multiple", true)), new Command("queue.delete", ("queue", "q")));
        await worker.ExpectAsync(1, "basic.cancel");
        await gateway.RestartAsync();

        using RawAmqp after = await gateway.OpenAmqpAsync();
        Assert.Equal(Count, await after.DeclareAsync("dead"));
        Assert.Matches("Queue held of topic .* dropped 1 messages", gateway.Log);
    }

    [Fact]
    public async Task Full_queues_block_their_publishers_until_a_consumer_has_made_room()
    {
        await using LocalGateway gateway =
            await cluster.StartAsync(options => options.WithAmqp() with { Limits = new() { IndexBytes = 64 << 10 } });
        using RawAmqp producer = await gateway.OpenAmqpAsync(), consumer = await gateway.OpenAmqpAsync();
        await producer.DeclareAsync("q");
        await producer.DeclareAsync("unread");
        await producer.SendAsync(1, Enumerable.Repeat(Publish("", "unread", "These take more than half of the index."), 400));

        Task sending = producer.SendAsync(1, Enumerable.Range(0, 1500).Select(i => Publish("", "q", $"{i}")));
        await gateway.LogsAsync("because the queues are full");
        await consumer.ConsumeAsync("q");

        for (int i = 0; i < 1500; i++)
        {
            Assert.Equal($"{i}", (await consumer.NextAsync()).Text());
        }

        await sending;
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_blocked_client_without_heartbeats_that_has_gone_gives_its_messages_back()
    {
        await using LocalGateway gateway =
            await cluster.StartAsync(options => options.WithAmqp() with { Limits = new() { IndexBytes = 64 << 10 } });
        using RawAmqp leaving = await gateway.OpenAmqpAsync(), heir = await gateway.OpenAmqpAsync();
        await leaving.DeclareAsync("q");
        await leaving.ConsumeAsync("q", acks: true);
        for (int sent = 0; !gateway.Log.Contains("because the queues are full", StringComparison.Ordinal); sent++)
        {
            await leaving.SendAsync(1, Enumerable.Repeat(Publish("", "q", sent == 0 ? "first" : "more"), sent < 100 ? 50 : 0));
            await Task.Delay(20);
        }

        leaving.Dispose();
        await heir.ConsumeAsync("q");

        while (await heir.NextAsync() is var next && next.Text() != "first")
        {
            Assert.Equal("more", next.Text());
        }
    }

    [Fact]
    public async Task A_clean_stop_finishes_the_dead_letters_that_it_must_fetch()
    {
        const int Count = 500;
        await using LocalGateway gateway =
            await cluster.StartAsync(options => options.WithAmqp() with { Limits = new() { CachedBytes = 1024 } });
        using RawAmqp producer = await gateway.OpenAmqpAsync(), worker = await gateway.OpenAmqpAsync();
        await producer.DeclareAsync("dead");
        await producer.DeclareAsync("q", ("x-dead-letter-exchange", ""), ("x-dead-letter-routing-key", "dead"));
        await worker.ConsumeAsync("q", acks: true);
        await producer.SendAsync(1, Enumerable.Repeat(Publish("", "q", new string('x', 500)), Count));
        for (int i = 0; i < Count; i++)
        {
            await worker.NextAsync();
        }

        await worker.SendAsync(1, new Command("basic.nack", ("multiple", true)));
        await worker.CallAsync(0, new Command("connection.close"));
        await gateway.RestartAsync();

        using RawAmqp after = await gateway.OpenAmqpAsync();
        Assert.Equal(Count, await after.DeclareAsync("dead"));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task What_retention_deletes_from_a_queue_is_logged_without_a_consumer()
    {
        await using LocalGateway gateway = await cluster.StartAsync(
            options => options.WithAmqp("brief-amqp") with { AllowsRetentionLoss = true, Limits = new() { CachedBytes = 1024 } });
        using RawAmqp client = await gateway.OpenAmqpAsync();
        await client.DeclareAsync("q");
        await client.ConfirmAsync(Publish("", "q", new string('x', 2000)));

        await gateway.LogsAsync("Queue q has lost 1 messages");

        Assert.Equal(0, await client.DeclareAsync("q"));
    }

    [Fact]
    public async Task A_state_of_a_newer_release_stops_the_start_instead_of_being_ignored()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options.WithAmqp());
        await gateway.StopAsync();
        await using (BftClient same = cluster.Witnesses.Connect(gateway.Name))
        await using (Publisher publisher = await same.OpenPublisherAsync($"gateway/{gateway.Name}"))
        {
            await publisher.PublishAsync(new Message(Enumerable.Repeat((byte)2, 40).ToArray()) { Subject = StateReader.Subject });
        }

        GatewayException error = await Assert.ThrowsAsync<GatewayException>(() => GatewayHost.RunAsync(
            cluster.Witnesses.Connect(gateway.Name),
            new GatewayOptions { Topics = [new(gateway.Name)], Log = TextWriter.Null }.WithAmqp(),
            CancellationToken.None));

        Assert.Contains("newer release", error.Message, StringComparison.Ordinal);
    }
}
