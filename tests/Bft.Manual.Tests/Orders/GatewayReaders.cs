using System.Buffers;
using System.Collections.Concurrent;
using System.Net.ServerSentEvents;
using System.Text;
using System.Text.Json.Nodes;
using MQTTnet;
using MQTTnet.Protocol;
using RabbitMQ.Client;
using RabbitMQ.Client.Events;

namespace Bft.Manual.Tests.Orders;

/// <summary>What one reader has got. A message that is marked as a repeat and was there before is left out.</summary>
internal sealed class Received
{
    private readonly ConcurrentQueue<string> _lines = new();

    public string[] Lines => [.. _lines];

    public void Add(object? position, string text, bool isMarked = false)
    {
        string line = $"{position} {text}";
        if (!isMarked || !_lines.Contains(line))
        {
            _lines.Enqueue(line);
        }
    }
}

internal sealed record GatewayPorts(int Http, int Mqtt, int Amqp);

/// <summary>Ordinary clients of a gateway. Each tries the gateways in turn for as long as the token lasts.</summary>
internal sealed class GatewayReaders(string topic, GatewayPorts[] gateways)
{
    private const string Header = "bft-order-position";

    private int _subscribed;
    private string? _lastEventId;

    public Received Http { get; } = new();

    public Received Mqtt { get; } = new();

    public Received Amqp { get; } = new();

    public bool AreSubscribed => _subscribed >= 2;

    public Task RunAsync(CancellationToken stop) =>
        Task.WhenAll(RepeatAsync(ReadEventsAsync, stop), RepeatAsync(ReadMqttAsync, stop), RepeatAsync(ReadAmqpAsync, stop));

    private async Task RepeatAsync(Func<GatewayPorts, CancellationToken, Task> read, CancellationToken stop)
    {
        for (int attempt = 0; !stop.IsCancellationRequested; attempt++)
        {
            await read(gateways[attempt % gateways.Length], stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Task.Delay(200, CancellationToken.None);
        }
    }

    private async Task ReadEventsAsync(GatewayPorts ports, CancellationToken stop)
    {
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        if (_lastEventId is not null)
        {
            http.DefaultRequestHeaders.Add("Last-Event-ID", _lastEventId);
        }

        await using Stream events = await http.GetStreamAsync(new Uri($"http://127.0.0.1:{ports.Http}/topics/{topic}"), stop);
        await foreach (SseItem<string> item in SseParser.Create(events).EnumerateAsync(stop))
        {
            if (item.EventType != "stalled")
            {
                JsonNode data = JsonNode.Parse(item.Data)!;
                Http.Add(data["orderPosition"], (string?)data["payload"] ?? item.Data);
            }

            _lastEventId = item.EventId ?? _lastEventId;
        }
    }

    private async Task ReadMqttAsync(GatewayPorts ports, CancellationToken stop)
    {
        using IMqttClient client = new MqttClientFactory().CreateMqttClient();
        TaskCompletionSource lost = new();
        client.DisconnectedAsync += _ => Task.FromResult(lost.TrySetResult());
        client.ApplicationMessageReceivedAsync += received =>
        {
            MqttApplicationMessage message = received.ApplicationMessage;
            string position = Encoding.UTF8.GetString(message.UserProperties.Single(property => property.Name == Header).ValueBuffer.Span);

            // DUP marks only a packet that is sent again. After a crash, the known position is what shows a repeat.
            Mqtt.Add(position, Encoding.UTF8.GetString(message.Payload.ToArray()), isMarked: true);
            return Task.CompletedTask;
        };
        MqttClientOptions options = new MqttClientOptionsBuilder()
            .WithTcpServer("127.0.0.1", ports.Mqtt).WithClientId("reader").WithCleanStart(false).WithSessionExpiryInterval(3600).Build();
        if (!(await client.ConnectAsync(options, stop)).IsSessionPresent)
        {
            await client.SubscribeAsync($"{topic}/#", MqttQualityOfServiceLevel.AtLeastOnce, stop);
            Interlocked.Increment(ref _subscribed);
        }

        await lost.Task.WaitAsync(stop);
    }

    private async Task ReadAmqpAsync(GatewayPorts ports, CancellationToken stop)
    {
        ConnectionFactory factory = new() { HostName = "127.0.0.1", Port = ports.Amqp, AutomaticRecoveryEnabled = false };
        await using IConnection connection = await factory.CreateConnectionAsync(stop);
        TaskCompletionSource lost = new();
        connection.ConnectionShutdownAsync += (_, _) => Task.FromResult(lost.TrySetResult());
        IChannel channel = await connection.CreateChannelAsync(null, stop);
        await channel.QueueDeclareAsync("all", durable: true, exclusive: false, autoDelete: false, cancellationToken: stop);
        await channel.QueueBindAsync("all", "amq.topic", "#", cancellationToken: stop);
        AsyncEventingBasicConsumer consumer = new(channel);
        consumer.ReceivedAsync += async (_, delivery) =>
        {
            string position = Encoding.UTF8.GetString((byte[])delivery.BasicProperties.Headers![Header]!);
            Amqp.Add(position, Encoding.UTF8.GetString(delivery.Body.Span), delivery.Redelivered);
            await channel.BasicAckAsync(delivery.DeliveryTag, multiple: false, stop);
        };
        await channel.BasicConsumeAsync("all", autoAck: false, consumer, stop);
        Interlocked.Increment(ref _subscribed);
        await lost.Task.WaitAsync(stop);
    }
}
