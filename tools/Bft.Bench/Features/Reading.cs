using System.Net.ServerSentEvents;
using System.Text;
using Bft.Bench.Load;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Bench.Features;

/// <summary>Reads a topic from its beginning, as messages or as a table.</summary>
internal static class Reading
{
    public static Feature Plain { get; } = new(
        "reading", new Use("library", LibraryAsync), new Use("command", CommandAsync), new Use("HTTP", EventsAsync), new Use("MQTT", MqttAsync));

    public static Feature Tables { get; } = new("tables", new Use("library", LibraryTableAsync), new Use("command", CommandTableAsync))
    {
        // A table keeps 64 MiB of one publisher, and a small value takes about 400 bytes of that.
        CountMax = 64_000,
    };

    private static async Task<Func<Task>> LibraryAsync(Stage stage, Messages messages)
    {
        string topic = await stage.FillAsync(stage.NewTopic(), messages);
        return async () =>
        {
            await using Subscription subscription = await stage.Recipient.Client.SubscribeAsync(topic, cancellationToken: stage.Token);
            Stage.Expect(messages.Count, await subscription.Take(messages.Count).CountAsync(stage.Token));
        };
    }

    private static async Task<Func<Task>> CommandAsync(Stage stage, Messages messages)
    {
        string topic = await stage.FillAsync(stage.NewTopic(), messages);
        return () => stage.RunAsync(["subscribe", topic, "--raw", "--count", $"{messages.Count}"]);
    }

    private static async Task<Func<Task>> EventsAsync(Stage stage, Messages messages)
    {
        string topic = await stage.FillAsync(stage.NewTopic("http"), messages);
        return async () =>
        {
            await using Stream events = await stage.Http.GetStreamAsync(new Uri($"topics/{topic}", UriKind.Relative), stage.Token);
            IAsyncEnumerable<SseItem<int>> items = SseParser.Create(events, static (_, data) => data.Length).EnumerateAsync(stage.Token);
            Stage.Expect(messages.Count, await items.Where(item => item.EventType == "message").Take(messages.Count).CountAsync(stage.Token));
        };
    }

    /// <summary>MQTT has no history, so this run includes the library's publishing.</summary>
    private static Task<Func<Task>> MqttAsync(Stage stage, Messages messages)
    {
        Payloads payloads = new(seed: 1, messages.Line.Length);
        return Task.FromResult<Func<Task>>(async () =>
        {
            using MqttLoadClient client = new(payloads);
            await client.ConnectAsync(stage.MqttPort, subscribes: true, stage.Token);
            await Task.WhenAll(
                stage.FillAsync(MqttLoadClient.Topic.Name, messages), client.ReceiveAllAsync(messages.Line, messages.Count, stage.Token));
        });
    }

    private static Task<string> FillTableAsync(Stage stage, Messages messages) =>
        stage.FillAsync(stage.NewTopic(), messages, (Message value, int index) => value with { Key = Encoding.UTF8.GetBytes($"{index}") });

    private static async Task<Func<Task>> LibraryTableAsync(Stage stage, Messages messages)
    {
        string topic = await FillTableAsync(stage, messages);
        return async () =>
        {
            await using LastValueTable table = await stage.Recipient.OpenTableAsync(topic, stage.Token);
            Stage.Expect(messages.Count, table.Entries.Count);
        };
    }

    private static async Task<Func<Task>> CommandTableAsync(Stage stage, Messages messages)
    {
        string topic = await FillTableAsync(stage, messages);
        return () => stage.RunAsync(["subscribe", topic, "--last-per-key", "--until-end"]);
    }
}
