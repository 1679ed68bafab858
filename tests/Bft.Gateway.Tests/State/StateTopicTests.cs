using System.Net;
using System.Text;
using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Model;
using Microsoft.Extensions.Logging.Abstractions;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class StateTopicTests(GatewayCluster cluster)
{
    [Fact]
    public async Task A_gateway_on_a_new_disk_has_the_sessions_and_retained_messages()
    {
        await using LocalGateway first = await cluster.StartAsync();
        await KeepAsync(first, "door");
        using (RawMqtt writer = await first.ConnectAsync("writer"))
        {
            await writer.PublishAsync(first.Packet("command", "lock", isRetained: true));
        }

        await first.StopAsync();
        await using LocalGateway moved = first.Twin(isStandby: false);
        await moved.StartAsync();

        using RawMqtt door = await moved.ConnectAsync("door", isDurable: true), late = await moved.ConnectAsync("late");
        await late.SubscribeAsync("#");
        Assert.Equal(("lock", "lock"), (await door.ReadTextAsync(), await late.ReadTextAsync()));
    }

    [Fact]
    public async Task G8_the_witnesses_show_the_state_to_no_other_client_of_the_entry_for_all_topics()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        await using BftClient other = cluster.Witnesses.Connect("other");
        Topic state = new($"gateway/{gateway.Name}");

        Assert.True(other.Cluster.MayRead(new Topic(gateway.Name), other.Identity));
        Assert.Equal([gateway.Client.Identity], other.Cluster.PolicyFor(state)!.Readers);
        Assert.DoesNotContain((await other.GetTopicsAsync("gateway/", null, 1000)).Topics, topic => topic.Topic == state);
        Assert.Null(other.Cluster.PolicyFor(new Topic("gateway/former")));
    }

    [Fact]
    public async Task G8_no_entry_opens_the_state_and_retention_takes_only_what_a_snapshot_has_replaced()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new()
        {
            Clients = ["gw", "other"],
            Groups = [],
            Topics = ["gateway/gw: {publish: [gw, other], read: [gw, other], retainBytes: 1MB}", "gateway/*: {publish: [other], read: [other]}"],
        });
        await using LocalGateway gateway = new(witnesses, "gw", options => options);
        await gateway.StartAsync();
        Topic state = new("gateway/gw");
        string large = new('x', 1_500_000);
        using (RawMqtt writer = await gateway.ConnectAsync("writer"))
        {
            await writer.PublishAsync(gateway.Packet("value", large, isRetained: true));
        }

        await gateway.RestartAsync();
        await gateway.RestartAsync();
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(2));
        while ((await gateway.Client.GetTopicsAsync(state.Name, null, 1, deadline.Token)).Topics[0].Bytes > 2 * large.Length)
        {
            await Task.Delay(100, deadline.Token);
        }

        await gateway.RestartAsync();
        using RawMqtt reader = await gateway.ConnectAsync("reader");
        await reader.SubscribeAsync("#");
        Assert.Equal(large, await reader.ReadTextAsync());
        TopicPolicy policy = gateway.Client.Cluster.PolicyFor(state)!;
        Assert.Equal([gateway.Client.Identity], policy.Readers.Union(policy.Publishers));
        Assert.Null(gateway.Client.Cluster.PolicyFor(new Topic("gateway/former")));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("a key")]
    public async Task An_encrypted_message_is_saved_as_it_was_signed_and_outlasts_a_host_without_its_key(string? key)
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        await KeepAsync(gateway, "door");
        await using (MessageBus own = gateway.Client.CreateBus())
        {
            await own.PublishEncryptionKeyAsync();
        }

        await using BftClient other = cluster.Witnesses.Connect("other");
        await using MessageBus bus = other.CreateBus();
        await bus.PublishAsync(
            gateway.Name, TestMessages.Of("command", "top secret", "mqtt-retain=1"),
            new SendOptions { EncryptTo = [gateway.Name], Key = key });
        using (RawMqtt reader = await gateway.ConnectAsync("reader"))
        {
            await reader.SubscribeAsync("#");
            Assert.Equal("top secret", await reader.ReadTextAsync());
        }

        await gateway.StopAsync();
        await using (LocalGateway keyless = gateway.Twin(isStandby: false))
        {
            await keyless.StartAsync();
            using RawMqtt waiting = await keyless.ConnectAsync("door", isDurable: true), early = await keyless.ConnectAsync("early");
            await early.SubscribeAsync("#");
            await Task.WhenAll(waiting.PingAsync(), early.PingAsync(), keyless.LogsAsync("lacks the key"));
        }

        await gateway.StartAsync();

        Assert.DoesNotContain("lacks the key", gateway.Log, StringComparison.Ordinal);
        string saved = string.Concat((await gateway.SavedAsync()).Restore().Values.Select(Encoding.UTF8.GetString));
        Assert.DoesNotContain(Convert.ToBase64String("top secre"u8), saved, StringComparison.Ordinal);
        using RawMqtt door = await gateway.ConnectAsync("door", isDurable: true), late = await gateway.ConnectAsync("late");
        await late.SubscribeAsync("#");
        Assert.Equal(("top secret", "top secret"), (await door.ReadTextAsync(), await late.ReadTextAsync()));
    }

    [Fact]
    public async Task The_state_of_another_key_is_not_taken_for_none()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        await gateway.PublishAsOtherAsync(TestMessages.Of(StateReader.Subject, "a record"));

        FormatException refusal = await Assert.ThrowsAsync<FormatException>(
            () => new StateReader(gateway.Client, new Topic(gateway.Name)).LoadAsync(Task.CompletedTask, CancellationToken.None));

        Assert.Contains("Another key", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Each_retained_message_that_is_acknowledged_is_kept_and_the_others_are_refused()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Limits = new() { RetainedBytes = 5000 } });
        using RawMqtt client = await gateway.ConnectAsync("client");
        await client.SendAsync(Enumerable.Range(0, 30).Select(i => gateway.Packet($"{i}", "value", isRetained: true)));
        int acknowledged = 0;
        for (int i = 0; i < 30; i++)
        {
            acknowledged += (await client.ReadAsync<MqttPubAckPacket>()).ReasonCode == MqttPubAckReasonCode.Success ? 1 : 0;
        }

        await client.SubscribeAsync($"{gateway.Name}/+");
        await client.TakeAsync(acknowledged);

        Assert.Equal(MqttPubAckReasonCode.QuotaExceeded, await client.PublishAsync(gateway.Packet("new/a", "value", isRetained: true)));
        Assert.Equal(HttpStatusCode.TooManyRequests, await gateway.PostAsync($"/topics/{gateway.Name}?subject=new/a&retain", "value"));
        using RawMqtt other = await gateway.ConnectAsync("other");
        Assert.Equal(MqttPubAckReasonCode.Success, await other.PublishAsync(gateway.Packet("0", "later", isRetained: true)));
    }

    [Theory]
    [InlineData(1L << 40, true)]
    [InlineData(2L << 40, false)]
    public void G2_a_run_need_not_wait_for_a_crashed_one_of_its_own_folder(long place, bool isOwn)
    {
        KnownRuns runs = new();
        runs.Add(new StateRecord(RecordKind.Claim, IsLast: false, new RunId(1, RunId.RandomOf(1L << 40, 5)), 0));

        Assert.Equal(isOwn, runs.HaveStoppedFor(new RunId(2, RunId.RandomOf(place, 6))));
    }

    [Fact]
    public async Task Limits_that_the_topic_cannot_hold_are_refused()
    {
        await using BftClient client = cluster.Witnesses.Connect("other");

        Assert.Null(StateTopicRules.WhyUnusable(client, new Limits()));
        Assert.Contains("35GB", StateTopicRules.WhyUnusable(client, new Limits().With("retained-bytes=1GiB")), StringComparison.Ordinal);
    }

    [Fact]
    public void A_change_without_the_lock_is_refused() =>
        Assert.Throws<InvalidOperationException>(() => new TopicStore(new StateLock(), NullLogger.Instance).Put(DeliveryQueue.GapKind, "a", true));

    private static async Task KeepAsync(LocalGateway gateway, string id)
    {
        using RawMqtt client = await gateway.ConnectAsync(id, isDurable: true);
        await client.SubscribeAsync($"{gateway.Name}/command");
    }
}
