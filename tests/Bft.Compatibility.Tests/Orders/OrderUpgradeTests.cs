using System.Buffers;
using System.Collections.Concurrent;
using System.Text;
using Bft.Cli.Processes;
using MQTTnet;
using MQTTnet.Protocol;
using RabbitMQ.Client;

namespace Bft.Compatibility.Tests;

/// <summary>Today's program goes on where the last release has read an ordered topic without its order.</summary>
[Trait("Category", "Long")]
public sealed class OrderUpgradeTests : IAsyncDisposable
{
    private const string Topic = "bids";
    private const string Queue = "all";

    private readonly ProcessCluster _cluster = new(TimeSpan.FromMinutes(40));
    private readonly int[] _ports = FreePorts.Take(2);
    private int _published;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [ReleasedBuildFact]
    public async Task O13_a_cursor_goes_on_in_the_order_with_exactly_what_it_has_not_read()
    {
        string released = await BeginAsync();
        await PublishAsync(6);
        string[] read = await ReadAsync(released, "--cursor", "books", "--count", "4");
        await PublishAsync(4);

        string[] rest = await ReadAsync(Programs.Bft, "--cursor", "books", "--until-end");

        string[] order = await ReadAsync(Programs.Bft, "--ordered", "--until-end");
        Assert.Equal((4, 10), (read.Length, order.Length));
        Assert.Equal(order.Except(read), rest);
    }

    [ReleasedBuildFact]
    public async Task O13_the_sessions_and_queues_of_a_gateway_lose_nothing_and_go_on_in_the_order()
    {
        string released = await BeginAsync();
        ChildProcess former = await StartGatewayAsync(released);
        await ReadMqttAsync(count: 0);
        await ReadAmqpAsync(count: 0);
        await PublishAsync(6);
        string[] taken = await ReadAmqpAsync(count: 2);
        await former.SignalAsync("TERM");
        await former.EndedAsync();
        await PublishAsync(4);

        await StartGatewayAsync(Programs.Bft);
        string[] overMqtt = await ReadMqttAsync(count: 10);
        string[] overAmqp = await ReadAmqpAsync(count: 8);

        // What the last release has queued keeps its place.
        string[] order = await ReadAsync(Programs.Bft, "--ordered", "--until-end");
        Assert.Equal(order.Order(), overMqtt.Order());
        Assert.Equal(order.Order(), taken.Concat(overAmqp).Order());
        Assert.Equal(order[^4..], overMqtt.Where(order[^4..].Contains));
        Assert.Equal(order[^4..], overAmqp.Where(order[^4..].Contains));
    }

    private async Task<string> BeginAsync()
    {
        string released = await ReleasedBuild.Last.ProgramAsync();
        await _cluster.InitAsync(released, "p0", "p1", "client", "gateway", "orderer");
        await _cluster.StartWitnessesAsync();
        await _cluster.RunAsync(Programs.Bft, ["topic", "add", Topic, "--ordered"]);
        _cluster.Start(Programs.Bft, ["order", "run", "--identity", "orderer"]);
        return released;
    }

    /// <summary>The publishers take turns, so a reader without the order gets another sequence.</summary>
    private async Task PublishAsync(int count)
    {
        for (int end = _published + count; _published < end; _published++)
        {
            await _cluster.RunAsync(Programs.Bft, ["publish", Topic, "--identity", $"p{_published % 2}", "--ordered", $"bid {_published}"]);
        }
    }

    private async Task<string[]> ReadAsync(string program, params string[] options)
    {
        string[] lines = await _cluster.RunAsync(program, ["subscribe", Topic, "--identity", "client", "--json", .. options]);
        return [.. lines.Events("message").Select(message => message.Text("payload")!)];
    }

    private async Task<ChildProcess> StartGatewayAsync(string program)
    {
        ChildProcess gateway = _cluster.Start(program,
        [
            "gateway", "--identity", "gateway", "--topic", Topic, "--vhost", $"/={Topic}",
            "--mqtt", $"127.0.0.1:{_ports[0]}", "--amqp", $"127.0.0.1:{_ports[1]}",
        ]);
        await gateway.Ready;
        return gateway;
    }

    private async Task<string[]> ReadMqttAsync(int count)
    {
        ConcurrentQueue<string> texts = new();
        using IMqttClient client = new MqttClientFactory().CreateMqttClient();
        client.ApplicationMessageReceivedAsync += received =>
        {
            texts.Enqueue(Encoding.UTF8.GetString(received.ApplicationMessage.Payload.ToArray()));
            return Task.CompletedTask;
        };
        MqttClientOptions options = new MqttClientOptionsBuilder()
            .WithTcpServer("127.0.0.1", _ports[0]).WithClientId("reader").WithCleanStart(false).WithSessionExpiryInterval(3600).Build();
        if (!(await client.ConnectAsync(options, _cluster.Timeout)).IsSessionPresent)
        {
            await client.SubscribeAsync($"{Topic}/#", MqttQualityOfServiceLevel.AtLeastOnce, _cluster.Timeout);
        }

        await _cluster.UntilAsync("the session has its messages", () => texts.Count >= count, []).WaitAsync(ProcessCluster.Patience);
        await client.DisconnectAsync();
        return [.. texts];
    }

    private async Task<string[]> ReadAmqpAsync(int count)
    {
        CancellationToken deadline = ProcessCluster.Deadline;
        ConnectionFactory factory = new() { HostName = "127.0.0.1", Port = _ports[1] };
        await using IConnection connection = await factory.CreateConnectionAsync(deadline);
        await using IChannel channel = await connection.CreateChannelAsync(null, deadline);
        await channel.QueueDeclareAsync(Queue, durable: true, exclusive: false, autoDelete: false, cancellationToken: deadline);
        await channel.QueueBindAsync(Queue, "amq.topic", "#", cancellationToken: deadline);
        List<string> texts = [];
        while (texts.Count < count)
        {
            if (await channel.BasicGetAsync(Queue, autoAck: true, deadline) is { } message)
            {
                texts.Add(Encoding.UTF8.GetString(message.Body.Span));
            }
            else
            {
                await Task.Delay(50, deadline);
            }
        }

        return [.. texts];
    }
}
