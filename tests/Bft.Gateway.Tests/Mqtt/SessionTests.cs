using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class SessionTests(GatewayCluster cluster)
{
    [Fact]
    public async Task A_takeover_ends_the_old_connection_and_repeats_only_what_it_had_not_acknowledged()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt first = await gateway.ConnectAsync("reader", isDurable: true, connect => connect.ReceiveMaximum = 1);
        await first.SubscribeAsync($"{gateway.Name}/#");
        await gateway.PublishAsOtherAsync(TestMessages.Of("n", "a"), TestMessages.Of("n", "b"), TestMessages.Of("n", "c"));
        MqttPublishPacket acknowledged = await first.ReadAsync<MqttPublishPacket>();
        await first.PingAsync();
        await first.AckAsync(acknowledged);
        Assert.Equal("b", await first.ReadTextAsync());

        using RawMqtt second = await gateway.ConnectAsync("reader", isDurable: true);

        Assert.Equal(MqttDisconnectReasonCode.SessionTakenOver, (await first.ReadAsync<MqttDisconnectPacket>()).ReasonCode);
        Assert.True(second.Answer.IsSessionPresent);
        MqttPublishPacket again = await second.ReadAsync<MqttPublishPacket>(), fresh = await second.ReadAsync<MqttPublishPacket>();
        Assert.Equal(("b", true, "c", false), (RawMqtt.TextOf(again), again.Dup, RawMqtt.TextOf(fresh), fresh.Dup));
    }

    [Fact]
    public async Task At_the_limit_only_a_session_that_was_never_resumed_and_holds_nothing_makes_room()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Limits = new Limits { Sessions = 3 } });
        foreach (string id in (string[])["resumed", "resumed", "with-mail", "unused"])
        {
            await VisitAsync(gateway, id);
        }

        using (RawMqtt writer = await gateway.ConnectAsync("writer"))
        {
            await writer.SubscribeAsync($"{gateway.Name}/with-mail");
            await gateway.PublishAsOtherAsync(TestMessages.Of("with-mail", "kept"));
            Assert.Equal("kept", await writer.ReadTextAsync());
        }

        await gateway.RestartAsync();
        using RawMqtt first = await gateway.ConnectAsync("first", isDurable: true), second = await gateway.ConnectAsync("second", isDurable: true);
        using RawMqtt clean = await gateway.ConnectAsync("clean");

        Assert.Equal(
            [MqttConnectReasonCode.Success, MqttConnectReasonCode.QuotaExceeded, MqttConnectReasonCode.Success],
            [first.Answer.ReasonCode, second.Answer.ReasonCode, clean.Answer.ReasonCode]);
        await gateway.LogsAsync("Ended the session unused");
        using RawMqtt resumed = await gateway.ConnectAsync("resumed", isDurable: true), back = await gateway.ConnectAsync("with-mail", isDurable: true);
        Assert.Equal((true, "kept"), (resumed.Answer.IsSessionPresent, await back.ReadTextAsync()));
    }

    [Fact]
    public async Task The_gateways_expiry_ends_the_sessions_of_earlier_runs_and_is_told_to_clients()
    {
        uint expiry = uint.MaxValue;
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { SessionExpirySeconds = expiry });
        await VisitAsync(gateway, "gone");

        expiry = 1;
        await gateway.RestartAsync();
        await gateway.LogsAsync("Ended the session gone");

        using RawMqtt back = await gateway.ConnectAsync("gone", isDurable: true);
        Assert.Equal((false, 1u), (back.Answer.IsSessionPresent, back.Answer.SessionExpiryInterval));
    }

    [Fact]
    public async Task A_client_that_subscribes_while_a_value_is_retained_gets_that_value_and_no_earlier_plain_message()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt writer = await gateway.ConnectAsync("writer");
        for (int round = 0; round < 20; round++)
        {
            RawMqtt[] readers = await Task.WhenAll(Enumerable.Range(0, 20).Select(i => gateway.ConnectAsync($"reader{i}")));
            await writer.PublishAsync(gateway.Packet($"{round}", "earlier"));
            await writer.SendAsync(gateway.Packet($"{round}", "value", isRetained: true));
            foreach (RawMqtt reader in readers)
            {
                await reader.SubscribeAsync($"{gateway.Name}/{round}");
            }

            await writer.ReadAsync<MqttPubAckPacket>();
            await writer.PublishAsync(gateway.Packet($"{round}", "later"));
            foreach (RawMqtt reader in readers)
            {
                Assert.Equal(("value", "later"), (await reader.ReadTextAsync(), await reader.ReadTextAsync()));
                reader.Dispose();
            }
        }
    }

    [Fact]
    public async Task A_durable_session_and_its_group_are_saved_and_resume_after_a_restart_until_a_clean_start()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using (RawMqtt reader = await gateway.ConnectAsync("reader", isDurable: true))
        {
            await reader.SubscribeAsync($"{gateway.Name}/own");
            await reader.SubscribeAsync($"$share/g/{gateway.Name}/job");
        }

        await gateway.StopAsync();
        await gateway.PublishAsOtherAsync(TestMessages.Of("own", "a"), TestMessages.Of("other", "x"), TestMessages.Of("job", "b"));
        await gateway.StartAsync();

        using RawMqtt back = await gateway.ConnectAsync("reader", isDurable: true);
        Assert.Equal(["a", "b"], new[] { await back.ReadTextAsync(), await back.ReadTextAsync() }.Order(StringComparer.Ordinal));
        using RawMqtt clean = await gateway.ConnectAsync("reader");
        Assert.False(clean.Answer.IsSessionPresent);
        await gateway.StopAsync();
        Assert.Equal(["served", "topic"], await gateway.SavedKindsAsync());
    }

    [Fact]
    public async Task A_will_waits_for_its_delay_is_cancelled_by_a_return_and_is_sent_when_the_session_ends()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt watcher = await gateway.ConnectAsync("watcher");
        await watcher.SubscribeAsync($"{gateway.Name}/will");
        using RawMqtt polite = await ConnectAsync("polite", "not sent after a normal DISCONNECT", delay: 0);
        await polite.SendAsync(new MqttDisconnectPacket());
        using RawMqtt first = await ConnectAsync("device", "cancelled", delay: 3000), second = await ConnectAsync("device", "sent", delay: 3000);

        using RawMqtt clean = await gateway.ConnectAsync("device");

        Assert.Equal("sent", await watcher.ReadTextAsync());
        await gateway.PublishAsOtherAsync(TestMessages.Of("will", "end"));
        Assert.Equal("end", await watcher.ReadTextAsync());

        Task<RawMqtt> ConnectAsync(string id, string will, uint delay) => gateway.ConnectAsync(id, isDurable: true, connect =>
        {
            (connect.WillFlag, connect.WillTopic, connect.WillDelayInterval) = (true, $"{gateway.Name}/will", delay);
            connect.WillMessage = System.Text.Encoding.UTF8.GetBytes(will);
        });
    }

    [Fact]
    public async Task Overlapping_filters_give_one_message_with_all_identifiers_and_No_Local_hides_the_own()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using RawMqtt client = await gateway.ConnectAsync("client");
        foreach ((string filter, uint id) in new[] { ("#", 1u), ("+", 2u) })
        {
            MqttTopicFilter wanted = new() { Topic = $"{gateway.Name}/{filter}", NoLocal = true, QualityOfServiceLevel = (MqttQualityOfServiceLevel)id };
            await client.SendAsync(new MqttSubscribePacket { PacketIdentifier = 1, SubscriptionIdentifier = id, TopicFilters = [wanted] });
            await client.ReadAsync<MqttSubAckPacket>();
        }

        await client.PublishAsync(gateway.Packet("a", "own"));
        await gateway.PublishAsOtherAsync(TestMessages.Of("a", "foreign", "mqtt-qos=2"));

        MqttPublishPacket got = await client.ReadAsync<MqttPublishPacket>();
        Assert.Equal(("foreign", MqttQualityOfServiceLevel.ExactlyOnce), (RawMqtt.TextOf(got), got.QualityOfServiceLevel));
        Assert.Equal([1u, 2u], got.SubscriptionIdentifiers);
        await client.SendAsync(new MqttPubRecPacket { PacketIdentifier = got.PacketIdentifier });
        Assert.Equal(MqttPubRelReasonCode.Success, (await client.ReadAsync<MqttPubRelPacket>()).ReasonCode);
        await client.SendAsync(new MqttUnsubscribePacket { PacketIdentifier = 2, TopicFilters = [$"{gateway.Name}/#", "none"] });
        Assert.Equal(
            [MqttUnsubscribeReasonCode.Success, MqttUnsubscribeReasonCode.NoSubscriptionExisted],
            (await client.ReadAsync<MqttUnsubAckPacket>()).ReasonCodes);
    }

    [Fact]
    public async Task A_user_needs_the_password_keeps_to_the_lists_and_cannot_take_the_session_of_another()
    {
        string users = $"users: [{{name: a, password: '{UserTests.Secret}', read: ['*']}}, {{name: b, password: '{UserTests.Secret}'}}]";
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Users = UserFile.Parse(users, "users.yaml") });
        using RawMqtt owner = await ConnectAsync("device", "a", "secret"), thief = await ConnectAsync("device", "b", "secret");
        using RawMqtt wrong = await ConnectAsync("wrong", "a", "guess"), blind = await ConnectAsync("blind", "b", "secret");

        Assert.Equal(MqttConnectReasonCode.NotAuthorized, thief.Answer.ReasonCode);
        Assert.Equal(MqttConnectReasonCode.BadUserNameOrPassword, wrong.Answer.ReasonCode);
        Assert.Equal(MqttSubscribeReasonCode.NotAuthorized, await blind.SubscribeAsync("#"));
        Assert.Equal(MqttSubscribeReasonCode.GrantedQoS1, await owner.SubscribeAsync("#"));
        Assert.Equal(MqttPubAckReasonCode.NotAuthorized, await owner.PublishAsync(gateway.Packet("a", "x")));

        Task<RawMqtt> ConnectAsync(string id, string name, string password) =>
            gateway.ConnectAsync(id, change: connect => (connect.Username, connect.Password) = (name, System.Text.Encoding.UTF8.GetBytes(password)));
    }

    [Fact]
    public async Task A_group_whose_members_come_and_go_under_load_loses_no_message()
    {
        const int Count = 2000;
        await using LocalGateway gateway = await cluster.StartAsync();
        using (RawMqtt founder = await gateway.ConnectAsync("founder", isDurable: true))
        {
            await founder.SubscribeAsync($"$share/g/{gateway.Name}/#");
        }

        System.Collections.Concurrent.ConcurrentDictionary<string, bool> seen = new();
        Task publishing = gateway.PublishAsOtherAsync([.. Enumerable.Range(0, 2 * Count).Select(i => TestMessages.Of("job", $"{i}"))]);
        await Task.WhenAll(Enumerable.Range(0, 4).Select(member => Task.Run(async () =>
        {
            // Together the members acknowledge half of the messages, so none of them waits in vain.
            for (int visit = 0; visit < Count / 4 / 50; visit++)
            {
                using RawMqtt client = await gateway.ConnectAsync($"member-{member}");
                await client.SubscribeAsync($"$share/g/{gateway.Name}/#");
                await TakeAsync(client, taken => taken < 50);
            }
        })));

        using RawMqtt last = await gateway.ConnectAsync("founder", isDurable: true);
        await TakeAsync(last, _ => seen.Count < 2 * Count);
        await publishing;
        Assert.Equal(Enumerable.Range(0, 2 * Count).Select(i => $"{i}").ToHashSet(), seen.Keys.ToHashSet());

        async Task TakeAsync(RawMqtt client, Predicate<int> goesOn)
        {
            for (int taken = 0; goesOn(taken); taken++)
            {
                MqttPublishPacket message = await client.ReadAsync<MqttPublishPacket>();
                seen[RawMqtt.TextOf(message)] = true;
                await client.AckAsync(message);
            }
        }
    }

    private static async Task VisitAsync(LocalGateway gateway, string id)
    {
        using RawMqtt client = await gateway.ConnectAsync(id, isDurable: true);
        await client.SubscribeAsync($"{gateway.Name}/{id}");
    }
}
