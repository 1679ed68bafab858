using Bft.Client;
using Bft.Protocol.Model;
using MQTTnet.Packets;
using static Bft.Gateway.Tests.TestMessages;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class TopicTests(GatewayCluster cluster)
{
    [Fact]
    [Trait("Category", "CI")]
    public async Task More_topics_than_the_key_has_calls_for_work_at_once_and_keep_one_stream_each()
    {
        const int Topics = 70;
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Topics = [new("many-*")] });
        using RawMqtt reader = await gateway.ConnectAsync("reader");
        await reader.SubscribeAsync("+/n");

        await Task.WhenAll(Enumerable.Range(0, Topics).Select(async topic =>
        {
            using RawMqtt writer = await gateway.ConnectAsync($"writer{topic}");
            await writer.PublishAsync(RawMqtt.Publish($"many-{topic}/n", $"{topic} a"));
            await writer.PublishAsync(RawMqtt.Publish($"many-{topic}/n", $"{topic} b"));
        }));

        ILookup<string, string> seen = (await reader.TakeAsync(2 * Topics)).ToLookup(text => text.Split(' ')[0], text => text.Split(' ')[1]);
        Assert.All(seen, topic => Assert.Equal(["a", "b"], topic));
        await using BftClient other = cluster.Witnesses.Connect("other");
        Assert.All((await other.GetTopicsAsync("many-")).Topics, topic => Assert.Equal(1, topic.Streams));
    }

    [Fact]
    public async Task A_run_without_a_pattern_does_not_make_the_next_run_skip_a_new_topic()
    {
        string pattern = "paused-*";
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Topics = [new(pattern)] });
        using RawMqtt reader = await gateway.ConnectAsync("reader", isDurable: true);
        await reader.SubscribeAsync("#");
        pattern = "elsewhere-*";
        await gateway.RestartAsync();

        await gateway.PublishAsOtherAsync("paused-1", Of("", "meanwhile"));
        pattern = "paused-*";
        await gateway.RestartAsync();

        using RawMqtt back = await gateway.ConnectAsync("reader", isDurable: true);
        Assert.Equal("meanwhile", await back.ReadTextAsync());
    }

    [Fact]
    public async Task A_pattern_finds_what_others_publish_in_new_and_in_closed_topics_and_while_the_gateway_is_down()
    {
        await using LocalGateway other = await cluster.StartAsync();
        await other.PublishAsOtherAsync("found/old", Of("", "before the first start"));
        await using LocalGateway gateway = await cluster.StartAsync(
            options => options with { Topics = [new("found/*")], IdleTime = TimeSpan.FromMilliseconds(50) });
        using (RawMqtt reader = await gateway.ConnectAsync("reader", isDurable: true))
        {
            await reader.SubscribeAsync("found/#");
            foreach (string topic in new[] { "found/new", "found/old", "found/new" })
            {
                await gateway.PublishAsOtherAsync(topic, Of("", topic));
                Assert.Equal([topic], await reader.TakeAsync(1));
            }

            await reader.PingAsync();
        }

        await gateway.StopAsync();
        await gateway.PublishAsOtherAsync("found/later", Of("", "while down"));
        await gateway.StartAsync();

        using RawMqtt back = await gateway.ConnectAsync("reader", isDurable: true);
        Assert.Equal(["while down"], await back.TakeAsync(1));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task Retained_messages_sessions_and_what_waits_for_them_outlast_the_retention_of_their_topic()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options with
        {
            Topics = [new("brief-kept"), .. options.Topics],
            Limits = new() { QueuedBytes = 64 << 10 },
        });
        await SubscribeAsync(gateway, ("greedy", gateway.Name));
        await gateway.PostAsync($"/topics/{gateway.Name}", new string('x', 100_000));
        await SubscribeAsync(gateway, ("idle", "brief-kept/quiet"), ("away", "brief-kept/mail"));
        foreach (string subject in new[] { "gone&retain", "state&retain", "mail", "noise" })
        {
            await gateway.PostAsync($"/topics/brief-kept?subject={subject}", subject);
        }

        await gateway.PostAsync("/topics/brief-kept?subject=gone&retain");
        await gateway.StopAsync();
        await WhenDeletedAsync("brief-kept");
        await gateway.StartAsync();

        using RawMqtt idle = await gateway.ConnectAsync("idle", isDurable: true), away = await gateway.ConnectAsync("away", isDurable: true);
        Assert.Equal(["mail"], await away.TakeAsync(1));
        Assert.True(idle.Answer.IsSessionPresent);
        await idle.SubscribeAsync("#");
        Assert.Equal(["state&retain"], await idle.TakeAsync(1));
        await idle.PingAsync();
        Assert.DoesNotContain("Retention deleted", gateway.Log, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task Messages_that_are_deleted_while_the_gateway_is_down_are_reported_after_those_that_it_has()
    {
        await using LocalGateway gateway =
            await cluster.StartAsync(options => options with { Topics = [new("brief-lost"), .. options.Topics] });
        await SubscribeAsync(gateway, ("hit", "brief-lost/#"), ("spared", $"{gateway.Name}/#"));
        await gateway.PostAsync("/topics/brief-lost", "kept");
        await gateway.StopAsync();
        await gateway.PublishAsOtherAsync("brief-lost", Of("", "lost"));
        await WhenDeletedAsync("brief-lost");

        await gateway.StartAsync();

        using RawMqtt hit = await gateway.ConnectAsync("hit", isDurable: true), spared = await gateway.ConnectAsync("spared", isDurable: true);
        Assert.Equal(["kept"], await hit.TakeAsync(1));
        Assert.Contains("deleted", (await hit.ReadAsync<MqttDisconnectPacket>()).ReasonString, StringComparison.Ordinal);
        using RawMqtt again = await gateway.ConnectAsync("hit", isDurable: true);
        Assert.Equal((false, true), (again.Answer.IsSessionPresent, spared.Answer.IsSessionPresent));
        await gateway.LogsAsync("Retention deleted 1 batches of topic brief-lost");
    }

    private static async Task SubscribeAsync(LocalGateway gateway, params (string Id, string Filter)[] sessions)
    {
        foreach ((string id, string filter) in sessions)
        {
            using RawMqtt client = await gateway.ConnectAsync(id, isDurable: true);
            await client.SubscribeAsync(filter);
        }
    }

    /// <summary>Waits until no witness has a message of the topic.</summary>
    private async Task WhenDeletedAsync(string topic)
    {
        await using BftClient other = cluster.Witnesses.Connect("other");
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(2));
        for (int witness = 0; witness < 4;)
        {
            SubscriptionOptions options = new() { UntilEnd = true, FirstServing = new(witness) };
            await using Subscription subscription = await other.SubscribeAsync(new Topic(topic), options, deadline.Token);
            witness += await subscription.AnyAsync(deadline.Token) ? 0 : 1;
            await Task.Delay(50, deadline.Token);
        }
    }
}
