using System.Globalization;
using System.Net;
using MQTTnet.Packets;
using MQTTnet.Protocol;
using static Bft.Gateway.Tests.TestMessages;

namespace Bft.Gateway.Tests;

/// <summary>A client that takes all it can leaves the others working, and limits refuse only what exceeds them.</summary>
[Collection(GatewayClusterCollection.Name)]
[Trait("Category", "Long")]
public sealed class FairnessTests(GatewayCluster cluster)
{
    [Fact]
    public async Task Clients_that_stop_reading_or_are_away_hold_nobody_up_and_lose_nothing()
    {
        const int Count = 400;
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Limits = new() { QueuedBytes = 256 << 10 } });
        RawMqtt[] clients = await Task.WhenAll(Enumerable.Range(0, 20).Select(i => gateway.ConnectAsync($"c{i}", isDurable: true)));
        await Task.WhenAll(clients.Select(client => client.SubscribeAsync($"{gateway.Name}/data")));
        await clients[1].SubscribeAsync($"$share/g/{gateway.Name}/job");
        await clients[0].SubscribeAsync($"$share/g/{gateway.Name}/job");
        clients[2].Dispose();
        string[] texts = [.. Enumerable.Range(0, Count).Select(i => i.ToString(CultureInfo.InvariantCulture).PadRight(10_000))];

        await gateway.PublishAsOtherAsync([.. texts.Select(text => Of("data", text))]);
        Assert.Equal(texts, await clients[0].TakeAsync(Count));
        await gateway.PublishAsOtherAsync([.. Enumerable.Range(0, 10_000).Select(i => Of("job", "job"))]);
        await clients[0].TakeAsync(10_000 - Limits.SharedInFlight);
        await gateway.RestartAsync();

        // More readers want old messages than there are calls for them, and all but one stop reading again.
        Array.ForEach(clients, client => client.Dispose());
        clients = await Task.WhenAll(Enumerable.Range(2, 18).Reverse().Select(i => gateway.ConnectAsync($"c{i}", isDurable: true)));
        Assert.Equal(texts, await clients[^1].TakeAsync(Count));
        Array.ForEach(clients, client => client.Dispose());
    }

    [Fact]
    public async Task A_new_filter_does_not_match_the_backlog_of_its_session_even_after_a_restart()
    {
        await using LocalGateway gateway =
            await cluster.StartAsync(options => options with { Limits = new() { QueuedBytes = 1024 } });
        using (RawMqtt slow = await gateway.ConnectAsync("reader", isDurable: true, connect => connect.ReceiveMaximum = 1))
        {
            await slow.SubscribeAsync($"{gateway.Name}/a");
            foreach (string subject in new[] { "a", "a", "a", "a", "b" })
            {
                await gateway.PostAsync($"/topics/{gateway.Name}?subject={subject}", $"old {subject}");
            }

            await slow.ReadAsync<MqttPublishPacket>();
            await slow.SubscribeAsync($"{gateway.Name}/b");
            await gateway.PostAsync($"/topics/{gateway.Name}?subject=b", "new b");
        }

        await gateway.RestartAsync();

        using RawMqtt back = await gateway.ConnectAsync("reader", isDurable: true);
        Assert.Equal(["old a", "old a", "old a", "old a", "new b"], await back.TakeAsync(5));
    }

    [Fact]
    public async Task A_hub_with_thousands_of_filters_gets_more_retained_messages_than_its_queue_holds()
    {
        const int Count = 3000;
        await using LocalGateway gateway =
            await cluster.StartAsync(options => options with { Limits = new() { QueuedBytes = 64 << 10 } });
        await gateway.PublishAsOtherAsync([.. Enumerable.Range(0, Count).Select(i => Of($"{i}/state", $"{i}", "mqtt-retain=1"))]);
        await gateway.RestartAsync();
        using RawMqtt hub = await gateway.ConnectAsync("hub", isDurable: true);

        await hub.SendAsync(new MqttSubscribePacket
        {
            PacketIdentifier = 1,
            TopicFilters = [.. Enumerable.Range(0, Count).Select(i => new MqttTopicFilter
            {
                Topic = $"{gateway.Name}/{i}/+",
                QualityOfServiceLevel = MqttQualityOfServiceLevel.AtLeastOnce,
            })],
        });

        Assert.All((await hub.ReadAsync<MqttSubAckPacket>()).ReasonCodes, code => Assert.Equal(MqttSubscribeReasonCode.GrantedQoS1, code));
        await gateway.PublishAsOtherAsync(Of($"{Count - 1}/state", "newer"));
        List<string> texts = await hub.TakeAsync(Count + 1);
        Assert.Equal((Count + 1, "newer"), (texts.Distinct().Count(), texts[^1]));
    }

    [Fact]
    public async Task Each_limit_takes_what_is_within_it_and_refuses_the_next()
    {
        string[] settings = ["sessions=2", "session-subscriptions=2", "subscriptions=3", "cursors=1", "packet-bytes=1KiB", "topics=1"];
        await using LocalGateway gateway = await cluster.StartAsync(options => options with
        {
            Topics = [new("limited-*")],
            Limits = settings.Aggregate(new Limits(), (limits, setting) => limits.With(setting)),
        });
        using RawMqtt a = await gateway.ConnectAsync("a"), b = await gateway.ConnectAsync("b"), c = await gateway.ConnectAsync("c");
        Assert.Equal((MqttConnectReasonCode.Success, MqttConnectReasonCode.QuotaExceeded), (b.Answer.ReasonCode, c.Answer.ReasonCode));

        List<bool> granted = [];
        foreach ((RawMqtt client, string filter) in new[] { (a, "+/1"), (a, "+/2"), (a, "+/3"), (a, "+/2"), (b, "+/1"), (b, "+/2") })
        {
            granted.Add(await client.SubscribeAsync(filter) == MqttSubscribeReasonCode.GrantedQoS1);
        }

        Assert.Equal([true, true, false, true, true, false], granted);
        Assert.Equal(HttpStatusCode.OK, await gateway.PostAsync("/topics/limited-1", new string('x', 1024)));
        Assert.Equal(HttpStatusCode.RequestEntityTooLarge, await gateway.PostAsync("/topics/limited-1", new string('x', 1025)));
        Assert.Equal(HttpStatusCode.TooManyRequests, await gateway.PostAsync("/topics/limited-2"));
        Assert.Equal(MqttPubAckReasonCode.QuotaExceeded, await a.PublishAsync(RawMqtt.Publish("limited-2", "x")));
        Assert.Equal(MqttPubAckReasonCode.Success, await a.PublishAsync(RawMqtt.Publish("limited-1", "x")));
        using HttpResponseMessage first = await gateway.Http.GetAsync("/topics/limited-1?cursor=a", HttpCompletionOption.ResponseHeadersRead);
        using HttpResponseMessage second = await gateway.Http.GetAsync("/topics/limited-1?cursor=b", HttpCompletionOption.ResponseHeadersRead);
        Assert.Equal((HttpStatusCode.OK, HttpStatusCode.TooManyRequests), (first.StatusCode, second.StatusCode));
        Assert.All(["topic=1", "topics", "topics=0", "packet-bytes=1GiB"], bad => Assert.Throws<FormatException>(() => new Limits().With(bad)));
    }

    [Fact]
    public async Task Calls_that_wait_for_mail_leave_room_for_a_message()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using CancellationTokenSource done = new();
        Task[] waiting = [.. Enumerable.Range(0, 300).Select(_ => gateway.Http.GetAsync("/inbox?timeout=10m", done.Token))];

        Assert.Equal(HttpStatusCode.OK, await gateway.PostAsync($"/topics/{gateway.Name}", new string('x', 1_500_000)));

        Assert.DoesNotContain(waiting, call => call.IsCompleted);
        await done.CancelAsync();
    }

    [Fact]
    public async Task Large_packets_that_have_only_begun_leave_room_for_one_that_arrives()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        RawMqtt[] slow = await Task.WhenAll(Enumerable.Range(0, 200).Select(i => gateway.ConnectAsync($"slow{i}")));
        await Task.WhenAll(slow.Select(client => client.SendAsync([0x30, 0xFF, 0xFF, 0x7E, .. new byte[40_000]])));
        using RawMqtt quick = await gateway.ConnectAsync("quick");

        Assert.Equal(MqttPubAckReasonCode.Success, await quick.PublishAsync(gateway.Packet("a", new string('x', 1_500_000))));

        Assert.DoesNotContain("in the middle of a packet", gateway.Log, StringComparison.Ordinal);
        Array.ForEach(slow, client => client.Dispose());
    }

    [Fact]
    public async Task A_busy_shared_subscription_leaves_turns_to_the_clients_other_filters()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt worker = await gateway.ConnectAsync("worker", change: connect => connect.ReceiveMaximum = 1);
        await worker.SubscribeAsync($"$share/g/{gateway.Name}/job");
        await worker.SubscribeAsync($"{gateway.Name}/control");
        await gateway.PublishAsOtherAsync([Of("job", "job"), .. Enumerable.Repeat(Of("control", "control"), 5), .. Enumerable.Repeat(Of("job", "job"), 20)]);

        Assert.Equal(5, (await worker.TakeAsync(12)).Count(text => text == "control"));
    }

    [Fact]
    public async Task A_shared_subscription_reads_on_when_its_only_member_reconnects_while_it_waits_for_the_witnesses()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw", "other"], Groups = [] });
        await using LocalGateway gateway = new(witnesses, "gw", options => options with { Limits = new() { QueuedBytes = 1024 } });
        await gateway.StartAsync();
        using (RawMqtt worker = await gateway.ConnectAsync("worker", isDurable: true))
        {
            await worker.SubscribeAsync($"$share/g/{gateway.Name}/job");
        }

        // The queue has room for one job, and after the second restart only the witnesses have the others.
        await gateway.RestartAsync();
        using RawMqtt watcher = await gateway.ConnectAsync("watcher");
        await watcher.SubscribeAsync($"{gateway.Name}/job");
        string[] jobs = [.. Enumerable.Range(0, 5).Select(i => $"{i}".PadRight(1000))];
        await gateway.PublishAsOtherAsync([.. jobs.Select(job => Of("job", job))]);
        await watcher.TakeAsync(jobs.Length);
        await gateway.RestartAsync();
        await Task.WhenAll(Enumerable.Range(0, 4).Select(witnesses.StopWitnessAsync));

        using RawMqtt first = await gateway.ConnectAsync("worker", isDurable: true);
        Assert.Equal([jobs[0]], await first.TakeAsync(1));
        await first.SendAsync(MqttPingReqPacket.Instance);
        await first.ReadAsync<MqttPingRespPacket>();
        using RawMqtt second = await gateway.ConnectAsync("worker", isDurable: true);
        await Task.WhenAll(Enumerable.Range(0, 4).Select(witness => witnesses.StartWitnessAsync(witness)));

        Assert.Equal(jobs[1..], await second.TakeAsync(jobs.Length - 1));
    }

    [Fact]
    public async Task A_packet_that_arrives_slowly_outlasts_the_keep_alive()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt device = await gateway.ConnectAsync("device", change: connect => connect.KeepAlivePeriod = 3);
        byte[] packet = [0x32, (byte)(gateway.Name.Length + 60), 0, (byte)gateway.Name.Length, .. gateway.Name.Select(c => (byte)c), 0, 1, .. new byte[56]];

        foreach (byte one in packet)
        {
            await device.SendAsync([one]);
            await Task.Delay(90);
        }

        Assert.Equal(MqttPubAckReasonCode.Success, (await device.ReadAsync<MqttPubAckPacket>()).ReasonCode);
    }
}
