using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using MQTTnet.Formatter;
using MQTTnet.Packets;
using static Bft.Gateway.Tests.TestMessages;

namespace Bft.Gateway.Tests;

/// <summary>Nothing that a connection causes overtakes what it has sent before.</summary>
[Collection(GatewayClusterCollection.Name)]
[Trait("Category", "CI")]
public sealed class OrderTests(GatewayCluster cluster)
{
    private const int Devices = 50;

    [Theory]
    [InlineData("order-same", "order-same")]
    [InlineData("order-data", "order-status")]
    public async Task A_will_follows_the_last_messages_of_a_connection_that_is_reset(string data, string status)
    {
        await using LocalGateway gateway = await StartAsync(data, status);
        using RawMqtt watcher = await gateway.ConnectAsync("watcher");
        await watcher.SubscribeAsync("#");

        await Task.WhenAll(Enumerable.Range(0, Devices).Select(async i =>
        {
            RawMqtt device = await gateway.ConnectAsync($"device{i}", change: Will($"{status}/{i}", $"{i} offline"));
            await device.SendAsync(RawMqtt.Publish($"{data}/{i}", $"{i} online"));
            await (i % 2 == 0 ? Task.CompletedTask : device.SendAsync(new MqttDisconnectPacket()));
            device.Reset();
        }));

        ILookup<string, string> seen = (await watcher.TakeAsync(Devices * 3 / 2)).ToLookup(text => text.Split(' ')[0], text => text.Split(' ')[1]);
        Assert.All(Enumerable.Range(0, Devices), i => Assert.Equal(i % 2 == 0 ? ["online", "offline"] : ["online"], seen[$"{i}"]));
    }

    [Fact]
    public async Task A_WebSocket_that_is_reset_loses_neither_its_last_message_nor_its_DISCONNECT()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt watcher = await gateway.ConnectAsync("watcher");
        await watcher.SubscribeAsync("#");
        MqttPacketFormatterAdapter formatter = new(MqttProtocolVersion.V311, new MqttBufferWriter(256, 4096));

        for (int i = 0; i < Devices; i++)
        {
            using Socket socket = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
            await socket.ConnectAsync(IPAddress.Loopback, gateway.Http.BaseAddress!.Port);
            using HttpMessageInvoker invoker = new(new SocketsHttpHandler { UseProxy = false, ConnectCallback = (_, _) => new(new NetworkStream(socket)) });
            using ClientWebSocket device = new();
            device.Options.AddSubProtocol("mqtt");
            await device.ConnectAsync(new Uri("ws://localhost/"), invoker, default);
            MqttConnectPacket connect = new() { ClientId = $"device{i}", CleanSession = true };
            Will(gateway.Name, "offline")(connect);
            await SendAsync(device, connect);
            await device.ReceiveAsync(new byte[4], default);
            await SendAsync(device, MqttPingReqPacket.Instance, RawMqtt.Publish(gateway.Name, "last"), new MqttDisconnectPacket());
            socket.Close(0);
        }

        Assert.Equal(Enumerable.Repeat("last", Devices), await watcher.TakeAsync(Devices));

        Task SendAsync(WebSocket device, params MqttPacket[] packets) =>
            device.SendAsync(packets.SelectMany(packet => formatter.Encode(packet).ToArray()).ToArray(), WebSocketMessageType.Binary, true, default);
    }

    [Theory]
    [InlineData("taken-same", "taken-same")]
    [InlineData("taken-data", "taken-status")]
    [Trait("Category", "Long")]
    public async Task A_takeover_comes_after_the_old_connections_messages_and_its_will(string data, string status)
    {
        await using LocalGateway gateway = await StartAsync(data, status);
        using RawMqtt watcher = await gateway.ConnectAsync("watcher");
        await watcher.SubscribeAsync("#");
        List<RawMqtt> connections = [];

        for (int i = 0; i < Devices; i++)
        {
            connections.Add(await gateway.ConnectAsync("device", change: Will(status, $"offline {i}")));
            await connections[i].SendAsync(RawMqtt.Publish(data, $"online {i}"));
        }

        Assert.Equal(
            Enumerable.Range(0, Devices).SelectMany(i => new[] { $"online {i}", $"offline {i}" }).SkipLast(1),
            await watcher.TakeAsync((2 * Devices) - 1));
        connections.ForEach(connection => connection.Dispose());
    }

    [Fact]
    public async Task A_quick_return_does_not_cut_off_the_messages_and_the_DISCONNECT_that_are_still_arriving()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt watcher = await gateway.ConnectAsync("watcher");
        await watcher.SubscribeAsync("#");
        string[] texts = [.. Enumerable.Range(0, 1000).Select(i => $"{i}".PadRight(1000))];

        foreach (string[] part in texts.Chunk(200))
        {
            using RawMqtt device = await gateway.ConnectAsync("device", change: Will(gateway.Name, "offline"));
            await device.SendAsync(
                [.. part.Select(text => RawMqtt.Publish(gateway.Name, text, 0, 0)), new MqttDisconnectPacket()]);
        }

        Assert.Equal(texts, await watcher.TakeAsync(texts.Length));
    }

    [Fact]
    public async Task A_subscription_begins_and_ends_between_the_messages_that_its_connection_has_sent()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt client = await gateway.ConnectAsync("client");
        string name = $"{gateway.Name}/a";
        MqttPacket[] packets =
        [
            RawMqtt.Publish(name, "before", 0, 0), new MqttSubscribePacket { PacketIdentifier = 1, TopicFilters = [new() { Topic = name }] },
            RawMqtt.Publish(name, "between", 0, 0), new MqttUnsubscribePacket { PacketIdentifier = 2, TopicFilters = [name] },
            RawMqtt.Publish(name, "after", 0, 0), new MqttSubscribePacket { PacketIdentifier = 3, TopicFilters = [new() { Topic = name }] },
            RawMqtt.Publish(name, "end", 0, 0),
        ];

        foreach (MqttPacket packet in packets)
        {
            await client.SendAsync(packet);
        }

        List<string> texts = [];
        while (!texts.Contains("end"))
        {
            texts.AddRange(await client.ReadAnyAsync() is MqttPublishPacket message ? [RawMqtt.TextOf(message)] : []);
        }

        Assert.Equal(["between", "end"], texts);
    }

    [Fact]
    public async Task A_message_at_QoS_2_that_is_repeated_after_a_restart_counts_once()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using (RawMqtt first = await gateway.ConnectAsync("writer", isDurable: true))
        {
            await first.SendAsync(RawMqtt.Publish(gateway.Name, "once", qos: 2));
            await first.ReadAsync<MqttPubRecPacket>();
            await gateway.RestartAsync();
        }

        using RawMqtt reader = await gateway.ConnectAsync("reader"), writer = await gateway.ConnectAsync("writer", isDurable: true);
        await reader.SubscribeAsync("#");
        await writer.SendAsync(RawMqtt.Publish(gateway.Name, "once", qos: 2));
        await writer.ReadAsync<MqttPubRecPacket>();
        await writer.PublishAsync(RawMqtt.Publish(gateway.Name, "next", id: 2));

        Assert.Equal("next", await reader.ReadTextAsync());
    }

    [Fact]
    public async Task After_a_crash_the_wills_are_published_unless_the_device_has_reported_elsewhere()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt dead = await gateway.ConnectAsync("dead", change: Will($"{gateway.Name}/dead", "offline"));
        using RawMqtt moved = await gateway.ConnectAsync("moved", change: Will($"{gateway.Name}/moved", "offline"));
        using RawMqtt watcher = await gateway.ConnectAsync("watcher", isDurable: true);
        await watcher.SubscribeAsync("#");
        Dictionary<string, byte[]> atCrash = (await gateway.SavedAsync()).Restore();
        foreach (RawMqtt device in new[] { dead, moved })
        {
            await device.SendAsync(new MqttDisconnectPacket());
            await device.WhenClosedAsync();
        }

        await gateway.StopAsync();
        await gateway.RollBackAsync(atCrash);
        long later = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() + 1;
        await gateway.PublishAsOtherAsync(Of("moved", "online", "mqtt-retain=1", $"bft-time={later}"));
        await gateway.StartAsync();

        using RawMqtt back = await gateway.ConnectAsync("watcher", isDurable: true);
        Assert.Equal(["online", "offline"], await back.TakeAsync(2));
        await back.PingAsync();
        await gateway.StopAsync();
        Assert.Empty((await gateway.SavedKindsAsync()).Intersect(["will", "delivery"]));
    }

    [ProgramFact("mosquitto")]
    public async Task A_Mosquitto_bridge_works_with_its_defaults_and_gets_no_echo()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt far = await gateway.ConnectAsync("far");
        await far.PublishAsync(gateway.Packet("kept", "retained", isRetained: true));
        await using Mosquitto site = await new Mosquitto(
            "connection up", $"address 127.0.0.1:{gateway.MqttPort}", $"topic {gateway.Name}/# both 1").StartAsync();
        using RawMqtt near = await RawMqtt.ConnectAsync(site, "near"), sensor = await RawMqtt.ConnectAsync(site, "sensor");
        await near.SubscribeAsync($"{gateway.Name}/#");
        Assert.Equal(["retained"], await near.TakeAsync(1));
        await far.SubscribeAsync($"{gateway.Name}/up");

        await sensor.PublishAsync(gateway.Packet("up", "from the site"));
        Assert.Equal(["from the site"], await far.TakeAsync(1));
        await far.PublishAsync(gateway.Packet("down", "from afar"));

        Assert.Equal(["from the site", "from afar"], await near.TakeAsync(2));
    }

    [Fact]
    public async Task What_a_crash_would_need_is_saved_when_a_client_gets_its_answer()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        Assert.Contains("topic", await gateway.SavedKindsAsync());
        using RawMqtt reader = await gateway.ConnectAsync("reader", isDurable: true);
        await reader.SubscribeAsync($"{gateway.Name}/saves");
        Assert.Contains("filter", await gateway.SavedKindsAsync());
        using RawMqtt device = await gateway.ConnectAsync("device", change: Will($"{gateway.Name}/status", "offline"));
        Assert.Contains("will", await gateway.SavedKindsAsync());

        await device.SendAsync(new MqttDisconnectPacket());
        await device.WhenClosedAsync();

        Assert.DoesNotContain("will", await gateway.SavedKindsAsync());
    }

    [Fact]
    public async Task A_retained_message_does_not_overtake_the_older_values_in_a_backlog()
    {
        await using LocalGateway gateway =
            await cluster.StartAsync(options => options with { Limits = new() { QueuedBytes = 1024 } });
        using RawMqtt reader = await gateway.ConnectAsync("reader", change: connect => connect.ReceiveMaximum = 1);
        await reader.SubscribeAsync(gateway.Name);
        string[] values = ["1", "2", "3", "4", "5"];
        foreach (string value in values)
        {
            await gateway.PostAsync($"/topics/{gateway.Name}?retain", value);
        }

        MqttPublishPacket first = await reader.ReadAsync<MqttPublishPacket>();
        await reader.SubscribeAsync(gateway.Name);
        await reader.AckAsync(first);

        Assert.Equal([.. values[1..], "5"], await reader.TakeAsync(5));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_new_message_does_not_overtake_a_retained_one_that_waits_behind_a_backlog(bool restarts)
    {
        (string busy, string values) = ($"busy-{restarts}", $"values-{restarts}");
        await using LocalGateway gateway = await cluster.StartAsync(
            options => options with { Topics = [new(busy), new(values)], Limits = new() { QueuedBytes = 1024 } });
        using RawMqtt writer = await gateway.ConnectAsync("writer");
        await writer.PublishAsync(Retained($"{values}/a", "first"));
        await writer.PublishAsync(Retained($"{values}/z", "old"));
        using RawMqtt reader = await gateway.ConnectAsync("reader", isDurable: true, connect => connect.ReceiveMaximum = 1);
        await reader.SubscribeAsync(busy);
        for (int i = 0; i < 10; i++)
        {
            await writer.PublishAsync(RawMqtt.Publish(busy, "busy"));
        }

        await reader.ReadAsync<MqttPublishPacket>();
        await reader.SubscribeAsync("#");
        await writer.PublishAsync(RawMqtt.Publish($"{values}/z", "new"));
        await (restarts ? gateway.RestartAsync() : Task.CompletedTask);

        using RawMqtt back = await gateway.ConnectAsync("reader", isDurable: true);
        List<string> texts = await back.TakeAsync(13);
        await back.PingAsync();
        Assert.Equal(["old", "new"], texts.Where(text => text is not ("busy" or "first")));
    }

    [Fact]
    public async Task A_clean_restart_repeats_no_retained_message_that_was_acknowledged()
    {
        await using LocalGateway gateway =
            await cluster.StartAsync(options => options with { Limits = new() { QueuedBytes = 1024 } });
        using RawMqtt reader = await gateway.ConnectAsync("reader", isDurable: true, connect => connect.ReceiveMaximum = 1);
        foreach (char name in "abcdef")
        {
            await reader.PublishAsync(Retained($"{gateway.Name}/{name}", $"{name}"));
        }

        await reader.SubscribeAsync("#");
        Assert.Equal(["a", "b"], await reader.TakeAsync(2));
        await reader.ReadAsync<MqttPublishPacket>();

        await gateway.RestartAsync();

        using RawMqtt back = await gateway.ConnectAsync("reader", isDurable: true);
        Assert.Equal(["c", "d", "e", "f"], await back.TakeAsync(4));
    }

    private static MqttPublishPacket Retained(string name, string text)
    {
        MqttPublishPacket packet = RawMqtt.Publish(name, text);
        packet.Retain = true;
        return packet;
    }

    private Task<LocalGateway> StartAsync(params string[] topics) =>
        cluster.StartAsync(options => options with { Topics = [.. topics.Distinct().Select(name => new Protocol.Model.Topic(name))] });
}
