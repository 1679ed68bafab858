using System.Net.Sockets;
using System.Text;
using System.Threading.Channels;
using RabbitMQ.Client;
using RabbitMQ.Client.Events;

namespace Bft.Amqp.Tests.Clients;

/// <summary>Runs the patterns of RabbitMQ's tutorials with RabbitMQ.Client.</summary>
public sealed class DotNetClientTests(Brokers brokers) : ClientTests(brokers)
{
    private static readonly BasicProperties Persistent = new() { Persistent = true };

    private readonly List<IConnection> _connections = [];
    private readonly string _name = $"dotnet-{Guid.NewGuid()}";

    [ClientTheory, MemberData(nameof(Targets))]
    public async Task A_message_arrives_although_its_producer_closes_at_once(Target target)
    {
        IChannel producer = await OpenAsync(target);
        await producer.QueueDeclareAsync(_name, durable: false, exclusive: false, autoDelete: false);
        await producer.BasicPublishAsync("", _name, Bytes("hello"));
        await _connections[^1].CloseAsync();

        IChannel consumer = await OpenAsync(target);
        await consumer.QueueDeclareAsync(_name, durable: false, exclusive: false, autoDelete: false);
        (BasicDeliverEventArgs got, string body) = await (await Inbox.OpenAsync(target, consumer, _name)).TakeAsync();

        Assert.Equal(("", _name, false, "hello"), (got.Exchange, got.RoutingKey, got.Redelivered, body));
        await consumer.QueueDeleteAsync(_name);
    }

    [ClientTheory, MemberData(nameof(Targets))]
    public Task A_dead_workers_job_goes_to_another(Target target) => WorkAsync(target, []);

    [ClientTheory, MemberData(nameof(Targets))]
    [Trait("Category", "CI")]
    public Task A_dead_workers_job_in_a_quorum_queue_goes_to_another(Target target) =>
        WorkAsync(target, new() { ["x-queue-type"] = "quorum" });

    [ClientTheory, MemberData(nameof(Targets))]
    public Task A_fanout_exchange_serves_every_subscriber(Target target) =>
        RouteAsync(target, ExchangeType.Fanout, "a b", ("", "a b"), ("ignored", "a b"));

    [ClientTheory, MemberData(nameof(Targets))]
    public Task A_direct_exchange_routes_by_key(Target target) =>
        RouteAsync(target, ExchangeType.Direct, "paid lost sent", ("paid", "paid"), ("paid sent", "paid sent"));

    [ClientTheory, MemberData(nameof(Targets))]
    public Task A_topic_exchange_routes_by_pattern(Target target) => RouteAsync(
        target, ExchangeType.Topic, "eu eu.paid us.paid us.sent eu.paid.late",
        ("*.paid", "eu.paid us.paid"), ("eu.# #.late", "eu eu.paid eu.paid.late"));

    [ClientTheory, MemberData(nameof(Targets))]
    public Task Replies_come_through_a_callback_queue(Target target) => CallAsync(target, replyTo: null);

    [ClientTheory, MemberData(nameof(Targets))]
    public Task Replies_come_through_direct_reply_to(Target target) => CallAsync(target, "amq.rabbitmq.reply-to");

    [ClientTheory, MemberData(nameof(Targets))]
    public Task Messages_are_confirmed_singly(Target target) => ConfirmInBatchesAsync(target, count: 10, size: 1);

    [ClientTheory, MemberData(nameof(Targets))]
    public Task Messages_are_confirmed_in_batches(Target target) => ConfirmInBatchesAsync(target, count: 100, size: 25);

    [ClientTheory, MemberData(nameof(Targets))]
    public Task Messages_are_confirmed_asynchronously(Target target) => ConfirmAsync(target, 500, async bodies =>
    {
        IChannel producer = await OpenAsync(target, new(true, publisherConfirmationTrackingEnabled: false));
        Channel<BasicAckEventArgs> acks = Channel.CreateUnbounded<BasicAckEventArgs>();
        producer.BasicAcksAsync += (_, ack) => acks.Writer.WriteAsync(ack).AsTask();
        HashSet<ulong> unconfirmed = [];
        foreach (string body in bodies)
        {
            unconfirmed.Add(await producer.GetNextPublishSequenceNumberAsync());
            await producer.BasicPublishAsync("", _name, mandatory: true, Persistent, Bytes(body));
        }

        while (unconfirmed.Count > 0)
        {
            BasicAckEventArgs ack = await acks.Reader.ReadAsync(ProcessCluster.Deadline);
            Assert.True(unconfirmed.Remove(ack.DeliveryTag), $"Message {ack.DeliveryTag} was confirmed twice.");
            unconfirmed.RemoveWhere(tag => ack.Multiple && tag < ack.DeliveryTag);
        }
    });

    public override async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_connections.Select(connection => connection.DisposeAsync().AsTask()));
        await base.DisposeAsync();
    }

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    /// <summary>Everyone gets the last message, so a wrong delivery shows without a wait.</summary>
    private static string[] WithEnd(string words) => [.. words.Split(' '), "end"];

    /// <summary>Opens a channel on a new connection.</summary>
    private async Task<IChannel> OpenAsync(
        Target target, CreateChannelOptions? options = null, Action<Socket>? onSocket = null)
    {
        ConnectionFactory factory = new() { Uri = new(await AddressOfAsync(target)), AutomaticRecoveryEnabled = false };
        Func<AddressFamily, ITcpClient> create = factory.SocketFactory;
        factory.SocketFactory = family =>
        {
            ITcpClient client = create(family);
            onSocket?.Invoke(client.Client);
            return client;
        };
        _connections.Add(await factory.CreateConnectionAsync());
        return await _connections[^1].CreateChannelAsync(options);
    }

    private async Task WorkAsync(Target target, Dictionary<string, object?> arguments)
    {
        IChannel producer = await OpenAsync(target);
        await producer.QueueDeclareAsync(_name, durable: true, exclusive: false, autoDelete: false, arguments);
        foreach (string job in new[] { "a", "b", "c", "d" })
        {
            await producer.BasicPublishAsync("", _name, mandatory: false, Persistent, Bytes(job));
        }

        Socket? doomed = null;
        Inbox held = await StartWorkerAsync(await OpenAsync(target, onSocket: socket => doomed = socket));
        Assert.Equal("a", (await held.TakeAsync()).Body);
        IChannel worker = await OpenAsync(target);
        Inbox jobs = await StartWorkerAsync(worker);

        // The prefetch count keeps the other jobs from the busy worker.
        await WorkOnAsync("b", isRedelivered: false);
        await WorkOnAsync("c", isRedelivered: false);
        await WorkOnAsync("d", isRedelivered: false);

        // The socket closes without a goodbye, as it would at the death of a process.
        doomed!.Close();
        await WorkOnAsync("a", isRedelivered: true);

        await worker.CloseAsync();
        Assert.Null(await producer.BasicGetAsync(_name, autoAck: true));
        await producer.QueueDeleteAsync(_name);

        async Task<Inbox> StartWorkerAsync(IChannel channel)
        {
            await channel.BasicQosAsync(prefetchSize: 0, prefetchCount: 1, global: false);
            return await Inbox.OpenAsync(target, channel, _name, autoAck: false);
        }

        async Task WorkOnAsync(string expected, bool isRedelivered)
        {
            (BasicDeliverEventArgs job, string body) = await jobs.TakeAsync();
            Assert.Equal((expected, isRedelivered, true), (body, job.Redelivered, job.BasicProperties.Persistent));
            await worker.BasicAckAsync(job.DeliveryTag, multiple: false);
        }
    }

    /// <summary>Publishes each key as its own body. Spaces separate the keys, the bindings and the bodies.</summary>
    private async Task RouteAsync(
        Target target, string type, string keys, params (string Bindings, string Bodies)[] subscribers)
    {
        List<(Inbox Inbox, string[] Bodies)> expected = [];
        foreach ((string bindings, string bodies) in subscribers)
        {
            IChannel consumer = await OpenAsync(target);
            await consumer.ExchangeDeclareAsync(_name, type);
            string queue = await consumer.QueueDeclareAsync();
            foreach (string binding in WithEnd(bindings))
            {
                await consumer.QueueBindAsync(queue, _name, binding);
            }

            expected.Add((await Inbox.OpenAsync(target, consumer, queue), WithEnd(bodies)));
        }

        IChannel producer = await OpenAsync(target);
        foreach (string key in WithEnd(keys))
        {
            await producer.BasicPublishAsync(_name, key, Bytes(key));
        }

        await Task.WhenAll(expected.Select(subscriber => subscriber.Inbox.ExpectAsync(subscriber.Bodies)));
        await producer.ExchangeDeleteAsync(_name);
    }

    private async Task CallAsync(Target target, string? replyTo)
    {
        IChannel server = await OpenAsync(target), client = await OpenAsync(target);
        await server.QueueDeclareAsync(_name, durable: false, exclusive: false, autoDelete: true);
        Inbox requests = await Inbox.OpenAsync(target, server, _name, autoAck: false);
        replyTo ??= await client.QueueDeclareAsync();
        Inbox replies = await Inbox.OpenAsync(target, client, replyTo);
        foreach (string word in new[] { "one", "two" })
        {
            BasicProperties request = new() { ReplyTo = replyTo, CorrelationId = word };
            await client.BasicPublishAsync("", _name, mandatory: false, request, Bytes(word));
        }

        // The server answers the later request first, so only the correlation id can match them.
        (BasicDeliverEventArgs, string) first = await requests.TakeAsync();
        foreach ((BasicDeliverEventArgs request, string body) in new[] { await requests.TakeAsync(), first })
        {
            BasicProperties reply = new() { CorrelationId = request.BasicProperties.CorrelationId };
            await server.BasicPublishAsync(
                "", request.BasicProperties.ReplyTo!, mandatory: false, reply, Bytes(body.ToUpperInvariant()));
            await server.BasicAckAsync(request.DeliveryTag, multiple: false);
        }

        foreach ((string?, string) expected in new[] { ("two", "TWO"), ("one", "ONE") })
        {
            (BasicDeliverEventArgs reply, string body) = await replies.TakeAsync();
            Assert.Equal(expected, (reply.BasicProperties.CorrelationId, body));
        }
    }

    private Task ConfirmInBatchesAsync(Target target, int count, int size) => ConfirmAsync(target, count, async bodies =>
    {
        // With tracking, the task of a publish ends at its confirm.
        IChannel producer = await OpenAsync(target, new(true, publisherConfirmationTrackingEnabled: true));
        foreach (string[] batch in bodies.Chunk(size))
        {
            await Task.WhenAll(batch.Select(body => producer
                .BasicPublishAsync("", _name, mandatory: true, Persistent, Bytes(body), ProcessCluster.Deadline)
                .AsTask()));
        }
    });

    private async Task ConfirmAsync(Target target, int count, Func<string[], Task> publish)
    {
        IChannel consumer = await OpenAsync(target);
        await consumer.QueueDeclareAsync(_name, durable: true, exclusive: false, autoDelete: false);
        string[] bodies = [.. Enumerable.Range(0, count).Select(number => $"{number}")];

        await publish(bodies);

        Assert.Equal((uint)count, await consumer.MessageCountAsync(_name));
        await (await Inbox.OpenAsync(target, consumer, _name)).ExpectAsync(bodies);
        await consumer.QueueDeleteAsync(_name);
    }

    /// <summary>A consumer whose deliveries a test takes one by one. It checks the publisher of each.</summary>
    private sealed class Inbox(Target target)
    {
        private readonly Channel<(BasicDeliverEventArgs, string)> _waiting =
            Channel.CreateUnbounded<(BasicDeliverEventArgs, string)>();

        public static async Task<Inbox> OpenAsync(Target target, IChannel channel, string queue, bool autoAck = true)
        {
            Inbox inbox = new(target);
            AsyncEventingBasicConsumer consumer = new(channel);

            // The client reuses the body's memory after the handler.
            consumer.ReceivedAsync += (_, delivery) =>
                inbox._waiting.Writer.WriteAsync((delivery, Encoding.UTF8.GetString(delivery.Body.Span))).AsTask();
            await channel.BasicConsumeAsync(queue, autoAck, consumer);
            return inbox;
        }

        public async Task<(BasicDeliverEventArgs Delivery, string Body)> TakeAsync()
        {
            (BasicDeliverEventArgs delivery, string body) = await _waiting.Reader.ReadAsync(ProcessCluster.Deadline);
            object? publisher = null;
            delivery.BasicProperties.Headers?.TryGetValue("bft-publisher", out publisher);
            Assert.Equal(PublisherOn(target), publisher is null ? "none" : Encoding.UTF8.GetString((byte[])publisher));
            return (delivery, body);
        }

        public async Task ExpectAsync(string[] bodies)
        {
            foreach (string body in bodies)
            {
                Assert.Equal(body, (await TakeAsync()).Body);
            }
        }
    }
}
