using System.Net;
using System.Net.ServerSentEvents;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Bft.Amqp.Tests.Support;
using Bft.Client;
using Bft.Gateway.Tests.Amqp;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway.Tests;

/// <summary>A gateway on an ordered topic, in which two other clients take turns.</summary>
public sealed class OrderedTopicTests : IAsyncLifetime
{
    private const string Header = "bft-order-position";

    private readonly CancellationToken _limit = new CancellationTokenSource(TimeSpan.FromMinutes(3)).Token;
    private BftTestCluster _cluster = null!;
    private LocalGateway _gateway = null!;
    private MessageBus[] _others = [];
    private int _placed;

    public async ValueTask InitializeAsync()
    {
        _cluster = await BftTestCluster.StartAsync(new() { Clients = ["ships", "north", "south"], OrderedTopics = ["ships"] }, _limit);
        _others = [_cluster.CreateBus("north"), _cluster.CreateBus("south")];
        _gateway = new LocalGateway(_cluster, "ships", options => options.WithAmqp());
    }

    public async ValueTask DisposeAsync()
    {
        await _gateway.DisposeAsync();
        await _cluster.DisposeAsync();
    }

    [Fact]
    public async Task O13_all_protocols_get_the_order_with_its_positions_across_a_restart()
    {
        await _gateway.StartAsync();
        using (RawAmqp amqp = await _gateway.OpenAmqpAsync())
        using (RawMqtt mqtt = await _gateway.ConnectAsync("device", isDurable: true))
        {
            await amqp.DeclareAsync("q");
            await amqp.BindAsync("q", "amq.topic", "#");
            await mqtt.SubscribeAsync("ships/#");
        }

        await PlaceAsync(4);
        Assert.Equal(Expected(), await ReadEventsAsync());
        await _gateway.StopAsync();
        await PlaceAsync(4);
        await _gateway.StartAsync();

        Assert.Equal(Expected(), await ReadEventsAsync());
        using RawAmqp consumer = await _gateway.OpenAmqpAsync();
        using RawMqtt device = await _gateway.ConnectAsync("device", isDurable: true);
        await consumer.ConsumeAsync("q");
        foreach ((string text, string? position) in Expected())
        {
            Command delivery = await consumer.NextAsync();
            Assert.Equal((text, position), (delivery.Text(), delivery.Header(Header)));
            MqttPublishPacket packet = await device.ReadAsync<MqttPublishPacket>();
            Assert.Equal((text, position), (RawMqtt.TextOf(packet), PositionIn(packet.UserProperties)));
        }
    }

    [Fact]
    public async Task A_publisher_of_each_protocol_can_wait_for_its_position_and_cannot_forge_one()
    {
        await _gateway.StartAsync();
        await PlaceAsync(1);
        using RawAmqp amqp = await _gateway.OpenAmqpAsync();
        await amqp.DeclareAsync("q");
        using RawMqtt mqtt = await _gateway.ConnectAsync("device");

        using HttpResponseMessage answer = await _gateway.Http.PostAsync("topics/ships?ordered&receipt", new StringContent("http"), _limit);
        JsonNode published = JsonNode.Parse(await answer.Content.ReadAsStringAsync(_limit))!;
        Assert.Equal("1:0", (string?)published["orderPosition"]);
        Protocol.Receipts.ReceiptVerifier verifier = new(_gateway.Client.Cluster.Committee, Crypto.Ed25519.Instance);
        Assert.True(verifier.TryVerify(Convert.FromBase64String((string)published["receipt"]!), out var receipt, out _));
        Assert.Equal(1, receipt.OrderPosition?.Batch);

        MqttPublishPacket packet = _gateway.Packet("s", "mqtt");
        packet.UserProperties = [Property("bft-ordered", "1"), Property(Header, "99:0")];
        await mqtt.SendAsync(packet);
        Assert.Equal("2:0", PositionIn((await mqtt.ReadAsync<MqttPubAckPacket>()).UserProperties));

        await amqp.ConfirmAsync(AmqpSteps.Publish("", "q", "amqp"));
        Assert.Equal(4, (await _others[0].Client.Orders.GetStatusAsync("ships", _limit)).OrderedBatches);
        await amqp.ConsumeAsync("q");
        Assert.Equal("3:0", (await amqp.NextAsync()).Header(Header));

        (_, JsonElement many) = await _gateway.PostJsonAsync("messages/ships?ordered", """[{"payload": "one"}, {"payload": "two"}]""");
        string[] positions = [.. many.GetProperty("messages").EnumerateArray().Select(one => one.GetProperty("orderPosition").GetString()!)];
        Assert.True(positions is ["4:0", "4:1" or "5:0"], many.ToString());
    }

    [Fact]
    public async Task An_expired_message_keeps_its_place_among_the_events_and_the_last_retained_one_wins()
    {
        await _gateway.StartAsync();
        await PlaceAsync(_others[0], new Message("late"u8.ToArray()), new() { TimeToLive = TimeSpan.FromTicks(1) });
        await PlaceAsync(_others[0], Retained("ahead", DateTimeOffset.UtcNow.AddSeconds(50)));
        await PlaceAsync(_others[1], Retained("last", DateTimeOffset.UtcNow.AddHours(-1)));

        Assert.Equal([("Expired", "0:0"), ("ahead", "1:0"), ("last", "2:0")], await ReadEventsAsync());
        using RawMqtt mqtt = await _gateway.ConnectAsync("device");
        await mqtt.SubscribeAsync("ships/state");
        Assert.Equal("last", RawMqtt.TextOf(await mqtt.ReadAsync<MqttPublishPacket>()));

        static Message Retained(string text, DateTimeOffset time) => new Envelope { Time = time }.Wrap(
            new Message(Encoding.UTF8.GetBytes(text)) { Subject = "state", Headers = [new("mqtt-retain", "1"u8.ToArray())] });
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_stalled_order_keeps_no_gateway_from_starting_and_its_messages_come_later()
    {
        await _gateway.StartAsync();
        await PlaceAsync(2);
        await _gateway.StopAsync();
        await _cluster.StopOrderersAsync();
        await _others[0].PublishAsync("ships", new Message("event 2"u8.ToArray()), null, _limit);

        await _gateway.StartAsync();
        Assert.Equal(Expected(), await ReadEventsAsync());
        await using Stream events = await _gateway.Http.GetStreamAsync("topics/ships", _limit);
        IAsyncEnumerable<string> kinds = SseParser.Create(events).EnumerateAsync(_limit).Select(item => item.EventType);
        Assert.Equal(["message", "message", "stalled"], await kinds.Take(3).ToArrayAsync(_limit));
        using RawAmqp amqp = await _gateway.OpenAmqpAsync();
        await amqp.DeclareAsync("q");
        using RawMqtt mqtt = await _gateway.ConnectAsync("device");
        Assert.Equal(MqttPubAckReasonCode.Success, await mqtt.PublishAsync(_gateway.Packet("s", "event 3")));
        using StringContent body = new("event 4");
        using HttpResponseMessage unplaced = await _gateway.Http.PostAsync("topics/ships?ordered&timeout=1s", body, _limit);
        Assert.Equal(HttpStatusCode.GatewayTimeout, unplaced.StatusCode);
        JsonNode problem = JsonNode.Parse(await unplaced.Content.ReadAsStringAsync(_limit))!;
        Assert.Equal(64, problem["certified"]!["stream"]!.GetValue<string>().Length);

        _cluster.StartOrderers();
        _placed = 5;
        Assert.Equal(Expected().Select(one => one.Text), (await ReadEventsAsync()).Select(one => one.Text).Order());
    }

    private static MqttUserProperty Property(string name, string value) => new(name, Encoding.UTF8.GetBytes(value).AsMemory());

    private static string? PositionIn(List<MqttUserProperty> properties) =>
        Encoding.UTF8.GetString(Assert.Single(properties, property => property.Name == Header).ValueBuffer.Span);

    private (string Text, string? Position)[] Expected() => [.. Enumerable.Range(0, _placed).Select(batch => ($"event {batch}", (string?)$"{batch}:0"))];

    private async Task PlaceAsync(int count)
    {
        for (int left = count; left > 0; left--)
        {
            await PlaceAsync(_others[_placed % 2], new Message(Encoding.UTF8.GetBytes($"event {_placed}")) { Subject = "s" });
        }
    }

    private async Task PlaceAsync(MessageBus bus, Message message, SendOptions? options = null)
    {
        await using OrderWatch order = await bus.Client.Orders.WatchAsync("ships", _limit);
        await using Publisher publisher = await bus.Client.OpenPublisherAsync("ships", new() { KeepJournal = false }, _limit);
        PublishedMessage published = options is null
            ? await publisher.PublishAsync(message, _limit)
            : await bus.PublishAsync("ships", message, options, _limit);
        await order.WaitAsync(published, _limit);
        _placed++;
    }

    private async Task<List<(string Text, string? Position)>> ReadEventsAsync()
    {
        using StreamReader lines = new(await _gateway.Http.GetStreamAsync("topics/ships", _limit));
        List<(string, string?)> events = [];
        while (events.Count < _placed && await lines.ReadLineAsync(_limit) is { } line)
        {
            if (line.StartsWith("data: ", StringComparison.Ordinal) && JsonNode.Parse(line[6..]) is { } data && (string?)data["event"] == "message")
            {
                events.Add(((string)(data["payload"] ?? data["error"])!, (string?)data["orderPosition"]));
            }
        }

        return events;
    }
}
