using System.Text;
using System.Text.Json;
using Bft.Bench.Load;
using Bft.Bench.Queues;
using Bft.Bench.Running;
using Bft.Client;
using Bft.Protocol.Bodies;
using RabbitMQ.Client;

namespace Bft.Bench.Features;

/// <summary>Publishes messages until they are certified, or have their positions in an order.</summary>
internal static class Publishing
{
    private const int RequestBytes = 256 * 1024;

    public static Feature Plain { get; } = new(
        "publishing",
        new Use("library", (stage, messages) => Task.FromResult<Func<Task>>(() => stage.FillAsync("library", messages))),
        new Use("command", (stage, messages) => CommandAsync(stage, messages, "command")),
        new Use("HTTP", (stage, messages) => HttpAsync(stage, messages, "http-0")),
        new Use("MQTT", MqttAsync),
        new Use("AMQP", (stage, messages) => Task.FromResult<Func<Task>>(() => AmqpAsync(stage, messages))));

    public static Feature Ordered { get; } = new(
        "orders",
        new Use("library", (stage, messages) => Task.FromResult<Func<Task>>(() => PlaceAsync(stage, messages))),
        new Use("command", (stage, messages) => CommandAsync(stage, messages, BenchCluster.Topic.Name, "--ordered")),
        new Use("HTTP", (stage, messages) => HttpAsync(stage, messages, $"{BenchCluster.Topic}?ordered")))
    {
        IsOrdered = true,
    };

    /// <summary>Publishes into a durable queue, and waits for the confirms.</summary>
    public static async Task AmqpAsync(Stage stage, Messages messages)
    {
        await using AmqpJobQueue queue = new("The gateway", stage.AmqpPort);
        IChannel channel = await queue.OpenAsync(stage.Token);
        await channel.QueueDeclareAsync(RabbitJobQueue.Queue, durable: true, exclusive: false, autoDelete: false, cancellationToken: stage.Token);
        for (int index = 0; index < messages.Count; index++)
        {
            await queue.PublishAsync(messages.Line, stage.Token);
        }

        await queue.WhenUnconfirmedAsync(0, stage.Token);
    }

    private static async Task PlaceAsync(Stage stage, Messages messages)
    {
        await using OrderWatch order = await stage.Sender.Client.Orders.WatchAsync(BenchCluster.Topic.Name, stage.Token);
        await using Publisher publisher = await stage.Sender.Client.OpenPublisherAsync(BenchCluster.Topic, cancellationToken: stage.Token);
        Message message = new(messages.Line);
        for (int index = 1; index < messages.Count; index++)
        {
            await publisher.SendAsync(message, stage.Token);
        }

        await order.WaitAsync(await publisher.PublishAsync(message, stage.Token), stage.Token);
    }

    private static async Task<Func<Task>> CommandAsync(Stage stage, Messages messages, params string[] arguments)
    {
        string lines = await stage.WriteLinesAsync(messages);
        return () => stage.RunAsync(["publish", .. arguments, "--lines", lines]);
    }

    private static Task<Func<Task>> HttpAsync(Stage stage, Messages messages, string topic)
    {
        int each = Math.Clamp(RequestBytes / messages.Line.Length, 1, messages.Count);
        string entry = $$"""{"payload":"{{JsonEncodedText.Encode(messages.Line)}}"}""";
        byte[] full = BodyOf(each);
        byte[] rest = BodyOf(messages.Count % each);
        return Task.FromResult<Func<Task>>(async () =>
        {
            await stage.ForEachAsync(messages with { Count = messages.Count / each }, () => stage.PostAsync($"messages/{topic}", full));
            if (messages.Count % each > 0)
            {
                await stage.PostAsync($"messages/{topic}", rest);
            }
        });

        byte[] BodyOf(int count) => Encoding.UTF8.GetBytes($"[{string.Join(',', Enumerable.Repeat(entry, count))}]");
    }

    private static Task<Func<Task>> MqttAsync(Stage stage, Messages messages)
    {
        Payloads payloads = new(seed: 1, messages.Line.Length);
        return Task.FromResult<Func<Task>>(async () =>
        {
            using MqttLoadClient client = new(payloads);
            await client.ConnectAsync(stage.MqttPort, subscribes: false, stage.Token);
            while (client.Acked < messages.Count)
            {
                await client.PublishAsync((int)(messages.Count - client.Sent), stage.Token);
            }
        });
    }
}
