using System.Net;
using System.Net.Sockets;
using Bft.Amqp.Tests.Support;
using Bft.Gateway.Amqp;
using static Bft.Gateway.Tests.Amqp.AmqpSteps;

namespace Bft.Gateway.Tests.Amqp;

[Collection(GatewayClusterCollection.Name)]
[Trait("Category", "CI")]
public sealed class BadInputTests(GatewayCluster cluster)
{
    private static readonly Table EveryType =
    [
        ("text", "a"), ("number", 1L), ("flag", true), ("bytes", new byte[] { 1 }), ("void", null), ("CC", new object?[] { "q" }),
        ("nested", new Table { ("list", new object?[] { 1, new Table { ("x", 1.5) } }) }),
        ("x-death", new object?[] { new Table { ("queue", "q"), ("reason", "rejected"), ("count", 2L) } }),
    ];

    [Fact]
    public async Task Bad_and_oversized_input_gets_its_error_at_once_and_disturbs_nobody_else()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options.WithAmqp());
        using RawAmqp bystander = await gateway.OpenAmqpAsync();
        await bystander.DeclareAsync("q");
        byte[] publish = RawWriter.MethodOf(Publish("", "q", ""));
        Table deep = Enumerable.Range(0, 70).Aggregate(new Table(), (inner, _) => new Table { ("in", inner) });
        (int Channel, long Code, RawWriter Input)[] cases =
        [
            (0, 501, new RawWriter().Bytes([3, 0, 1, 0x7F, 0xFF, 0xFF, 0xFF])),
            (0, 501, new RawWriter().Bytes([9, 0, 1, 0, 0, 0, 0])),
            (0, 501, new RawWriter().Bytes([8, 0, 0, 0, 0, 0, 0, 0])),
            (0, 501, new RawWriter().Frame(1, 1, publish.AsSpan(..^3))),
            (0, 501, new RawWriter().Command(1, new Command("queue.declare", ("arguments", deep)), 131_072)),
            (0, 501, new RawWriter().Frame(1, 1, publish).Frame(2, 1, RawWriter.HeaderOf([], 1)).Frame(3, 1, [1, 2])),
            (0, 505, new RawWriter().Frame(3, 1, [1])),
            (0, 505, new RawWriter().Frame(1, 1, publish).Frame(1, 1, publish)),
            (0, 504, new RawWriter().Frame(1, 7, publish)),
            (0, 503, new RawWriter().Frame(1, 1, [0, 99, 0, 99])),
            (1, 406, new RawWriter().Frame(1, 1, publish).Frame(2, 1, RawWriter.HeaderOf([], long.MaxValue))),
            (1, 406, new RawWriter().Command(1, Publish("", "q", new string('x', (16 << 20) + 1)), 131_072)),
        ];
        foreach ((int channel, long code, RawWriter input) in cases)
        {
            using RawAmqp client = await gateway.OpenAmqpAsync();
            await client.SendAsync(input.ToArray());
            Assert.Equal(code, await client.CloseCodeAsync(channel));
        }

        using RawAmqp browser = await RawAmqp.ConnectAsync(gateway.AmqpPort);
        await browser.SendAsync("GET / HTTP/1.1\r\n\r\n"u8.ToArray());
        Assert.Equal(Frame.ProtocolHeader.ToArray(), await browser.ReadBytesAsync(8));
        await bystander.ConfirmAsync(Publish("", "q", new string('x', 2_000_000)));
        Assert.Equal(1, await bystander.DeclareAsync("q"));
    }

    [Fact]
    public async Task Mutated_conversations_end_without_an_internal_error()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options.WithAmqp());
        (byte[] valid, Random random) = (Conversation(), new(1));
        byte[] closeOk = new RawWriter().Command(0, new Command("connection.close-ok"), 4096).ToArray();
        Assert.Equal(closeOk, (await TalkAsync(gateway, valid))[^closeOk.Length..]);

        int completed = 0, rounds = TestRun.Size(200, 20_000);
        foreach (byte[][] some in Enumerable.Range(0, rounds).Select(_ => Mutated(valid, random)).Chunk(10))
        {
            completed += (await Task.WhenAll(some.Select(bytes => TalkAsync(gateway, bytes))))
                .Count(answer => answer.AsSpan().EndsWith(closeOk));
        }

        Assert.InRange(completed, rounds / 50, rounds * 9 / 10);
        await gateway.RestartAsync();
    }

    [Fact]
    public async Task Full_queues_that_dead_letter_to_each_other_come_to_rest()
    {
        await using LocalGateway gateway =
            await cluster.StartAsync(options => options.WithAmqp() with { Limits = new() { DeadLetterCopies = 100 } });
        using RawAmqp client = await gateway.OpenAmqpAsync();
        for (int number = 0; number < 10; number++)
        {
            await client.DeclareAsync($"q{number}", ("x-max-length", 0), ("x-dead-letter-exchange", "amq.fanout"));
            await client.BindAsync($"q{number}", "amq.fanout", "");
        }

        await client.DeclareAsync("log");
        await client.BindAsync("log", "amq.fanout", "");

        await client.ConfirmAsync(Publish("amq.fanout", "", "storm"));
        await client.ConsumeAsync("log");
        for (int copy = 0; copy < 1 + (10 * (1 + 9 + 72)); copy++)
        {
            Assert.Equal("storm", (await client.NextAsync()).Text());
        }

        // A further copy would come before this answer.
        Assert.Equal(0, await client.DeclareAsync("log"));
    }

    [Fact]
    public void Mutated_properties_are_refused_or_can_be_used_in_every_way()
    {
        Table all = [("content-type", "a/b"), ("headers", EveryType), ("priority", 1), ("expiration", "5"), ("user-id", "u")];
        (byte[] valid, Random random, int refused) = (RawWriter.HeaderOf(all, 0)[12..], new(1), 0);
        DeathHistory deaths = new([new("q", DeathCause.Rejected, 1, null, null, 1)], "x", "key");
        for (int round = 0; round < TestRun.Size(20_000, 2_000_000); round++)
        {
            BasicProperties properties = default;
            if (Record.Exception(() => properties = BasicProperties.Parse(Mutated(valid, random))) is { } error)
            {
                refused += Assert.IsType<AmqpException>(error).Code == ReplyCode.FrameError ? 1 : 0;
                continue;
            }

            Content letter = deaths.ApplyTo(new("", "", properties, default) { Copies = Content.CopiesIn(properties.Headers) });
            Assert.Equal(properties.Priority, BasicProperties.Parse(letter.Properties.Bytes).Priority);
        }

        Assert.InRange(refused, 1000, TestRun.Size(19_000, 1_900_000));
    }

    private static byte[] Mutated(byte[] valid, Random random)
    {
        byte[] bytes = [.. valid];
        for (int changes = random.Next(1, 3); changes > 0; changes--)
        {
            bytes[random.Next(bytes.Length)] = random.Next(2) == 0 ? (byte)random.Next(256) : valid[random.Next(valid.Length)];
        }

        return bytes;
    }

    private static byte[] Conversation()
    {
        Table limits = [("x-max-length", 3), ("x-dead-letter-exchange", "x"), ("x-max-priority", 2), ("x-message-ttl", 9000)];
        Command[] opening =
        [
            new("connection.start-ok", ("mechanism", "PLAIN"), ("response", "\0a\0b")), new("connection.tune-ok"),
            new("connection.open", ("virtual-host", "/")),
        ];
        Command[] work =
        [
            new("channel.open"), new("exchange.declare", ("exchange", "x"), ("type", "headers")),
            new("queue.declare", ("exclusive", true), ("arguments", limits)),
            new("queue.bind", ("exchange", "x"), ("arguments", EveryType)),
                new("queue.bind", ("exchange", "amq.topic"), ("routing-key", "#.k")),
            new("tx.select"),
                Publish("amq.topic", "k", "body").With("mandatory", true) with { Properties = [("headers", EveryType)] },
            new("tx.commit"), new("basic.get"), new("basic.nack", ("multiple", true)), new("tx.commit"),
            new("basic.qos", ("prefetch-count", 1)), new("basic.consume"), new("basic.recover", ("requeue", true)),
                new("queue.purge"),
        ];
        return opening.Select(command => (0, command)).Concat(work.Select(command => (1, command)))
            .Append((0, new("connection.close")))
            .Aggregate(new RawWriter().Bytes(Frame.ProtocolHeader),
                (writer, next) => writer.Command(next.Item1, next.Item2, 4096)).ToArray();
    }

    private static async Task<byte[]> TalkAsync(LocalGateway gateway, byte[] input)
    {
        using TcpClient socket = new();
        await socket.ConnectAsync(IPAddress.Loopback, gateway.AmqpPort);
        NetworkStream stream = socket.GetStream();
        await stream.WriteAsync(input);
        socket.Client.Shutdown(SocketShutdown.Send);
        using MemoryStream answer = new();
        Exception? error = await Record.ExceptionAsync(() => stream.CopyToAsync(answer).WaitAsync(TimeSpan.FromMinutes(1)));
        Assert.True(error is null or IOException, $"The gateway does not end {Convert.ToHexString(input)}.");
        return answer.ToArray();
    }
}
