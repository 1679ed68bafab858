using System.Text.Json;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using MQTTnet.Packets;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class RetainedMessageTests(GatewayCluster cluster)
{
    [Fact]
    public async Task The_newest_message_of_each_name_is_retained_and_a_deletion_keeps_an_older_one_out()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using (RawMqtt writer = await gateway.ConnectAsync("writer"))
        {
            foreach ((string subject, string text) in new[] { ("kept", "old"), ("kept", "new"), ("deleted", "x"), ("deleted", ""), ("untimed", "x") })
            {
                await writer.PublishAsync(gateway.Packet(subject, text, isRetained: true));
            }

            await writer.PublishAsync(gateway.Packet("plain", "x"));
        }

        await gateway.RestartAsync();
        await gateway.PublishAsOtherAsync(
            Retained("kept", "late", "bft-time=1000"), Retained("deleted", "late", "bft-time=1000"), Retained("untimed", "last"),
            Retained("expired", "x", "bft-expires=1000"));
        await gateway.RestartAsync();

        Assert.Equal(["kept=new", "untimed=last"], await RetainedAsync(gateway));
    }

    [Fact]
    public async Task A_topic_file_of_the_first_version_without_positions_moves_into_the_topic()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        await gateway.StopAsync();
        await using BftClient other = cluster.Witnesses.Connect("other");
        string[] names = ["a", "b"];
        string path = Path.Combine(gateway.StateFolder, "topic-0.1.json");
        await gateway.RollBackAsync([]);
        await File.WriteAllTextAsync(path, JsonSerializer.Serialize(
            new
            {
                Topic = gateway.Name,
                Cursor = new Protocol.Receiving.Cursor(new(gateway.Name)).Encode(),
                Retained = names.Select(name => Retained(name, "old", "bft-time=5000"))
                    .Select(one => new { Publisher = other.Identity.ToString(), one.Subject, ContentType = "", one.Headers, one.Payload }),
            },
            JsonSerializerOptions.Web));
        await gateway.PublishAsOtherAsync(Retained("b", "read later", "bft-time=4000"));

        await gateway.StartAsync();
        await gateway.RestartAsync();

        Assert.Equal(["a=old", "b=read later"], await RetainedAsync(gateway));
        Assert.False(File.Exists(path));
    }

    [Fact]
    public async Task A_subscriber_gets_each_retained_value_once_while_a_writer_keeps_replacing_it()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt writer = await gateway.ConnectAsync("writer");
        await writer.PublishAsync(gateway.Packet("n", "0", isRetained: true));
        using CancellationTokenSource done = new();
        Task writing = Task.Run(async () =>
        {
            for (int i = 1; !done.IsCancellationRequested; i++)
            {
                await writer.PublishAsync(gateway.Packet("n", $"{i}", isRetained: true));
            }
        });

        for (int round = 0; round < 20; round++)
        {
            using RawMqtt reader = await gateway.ConnectAsync($"reader-{round}");
            await reader.SubscribeAsync($"{gateway.Name}/n");
            int first = int.Parse(await reader.ReadTextAsync(), System.Globalization.CultureInfo.InvariantCulture);
            Assert.Equal($"{first + 1}", await reader.ReadTextAsync());
        }

        await done.CancelAsync();
        await writing;
    }

    [Fact]
    public async Task At_the_limit_a_deletion_gives_way_to_a_message_and_a_further_message_is_not_kept()
    {
        NameMap names = new([new("gw-limit")], root: null);
        await using MessageBus bus = cluster.Witnesses.CreateBus("other");
        await using (PublisherPool pool = new(bus.Client, PublisherOptions.Default))
        {
            List<PublishTicket> tickets = [];
            foreach (Message message in new[] { Retained("a", "1"), Retained("gone", ""), Retained("b", "2"), Retained("c", "3") })
            {
                tickets.Add(await pool.EnqueueAsync(new("gw-limit"), message));
            }

            await tickets[^1].Certified;
        }

        RetainedMessages<Entry> retained = new(
            2 * Entry.BytesOf(Retained("gone", "")), (publisher, message) => Entry.Restore(new("gw-limit"), publisher, message, names));
        List<bool> kept = [];
        await using Subscription subscription = await bus.Client.SubscribeAsync(new("gw-limit"), new() { UntilEnd = true });
        await foreach (Delivery delivery in subscription)
        {
            kept.Add(retained.Add(delivery, Entry.Of(delivery, bus, names)));
        }

        Assert.Equal([true, true, true, false], kept);
        Assert.Equal(["gw-limit/a", "gw-limit/b"], retained.Values.Select(entry => entry.Name).Order(StringComparer.Ordinal));
    }

    private static Message Retained(string subject, string text, params string[] headers) =>
        TestMessages.Of(subject, text, [.. headers, "mqtt-retain=1"]);

    private static async Task<string[]> RetainedAsync(LocalGateway gateway)
    {
        using RawMqtt reader = await gateway.ConnectAsync("reader");
        await reader.SubscribeAsync($"{gateway.Name}/#");
        await gateway.PublishAsOtherAsync(TestMessages.Of("end", "end"));
        List<string> retained = [];
        while (await reader.ReadAsync<MqttPublishPacket>() is { Retain: true } message)
        {
            retained.Add($"{message.Topic[(gateway.Name.Length + 1)..]}={RawMqtt.TextOf(message)}");
        }

        return [.. retained.Order(StringComparer.Ordinal)];
    }
}
