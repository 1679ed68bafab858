using System.Net;
using System.Text.Json;
using Bft.Amqp.Tests.Support;
using Bft.Gateway.Tests.Amqp;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class StandbyTests(GatewayCluster cluster)
{
    private const string Waiting = "Waiting as a standby";

    [Fact]
    public async Task G4_all_state_moves_from_the_file_to_the_topic_and_on_to_a_standby()
    {
        bool isStandby = false;
        await using LocalGateway first = await cluster.StartAsync(options => options.WithAmqp() with { IsStandby = isStandby });
        using (RawMqtt reader = await first.ConnectAsync("reader", isDurable: true))
        {
            await reader.SubscribeAsync($"{first.Name}/own");
            await reader.PublishAsync(first.Packet("value", "kept", isRetained: true));
        }

        isStandby = true;
        await first.RestartAsync();
        await using LocalGateway second = first.Twin(isStandby: true);
        Task active = second.StartAsync();
        await second.LogsAsync(Waiting);

        await first.PublishAsOtherAsync(TestMessages.Of("own", "missed"));
        string events = $"/topics/{first.Name}?cursor=c";
        (string Id, JsonElement Data)[] both = await EventStreamTests.ReadAsync(first, events, 2);
        await first.PostAsync($"/cursors/c?id={both[0].Id}");
        await first.PostAsync($"/mailboxes/{first.Name}", "read");
        await first.PostAsync($"/mailboxes/{first.Name}", "unread");
        Assert.Equal(HttpStatusCode.NoContent, await first.PostAsync((await MailAsync(first)).GetProperty("ack").GetString()!));
        using (RawAmqp producer = await first.OpenAmqpAsync())
        {
            await producer.DeclareAsync("jobs");
            await producer.ConfirmAsync(AmqpSteps.Publish("", "jobs", "job"));
        }

        Assert.False(active.IsCompleted);
        await first.StopAsync();
        await active;

        using RawMqtt back = await second.ConnectAsync("reader", isDurable: true), late = await second.ConnectAsync("late");
        await late.SubscribeAsync($"{first.Name}/value");
        using RawAmqp worker = await second.OpenAmqpAsync();
        await worker.ConsumeAsync("jobs");
        Assert.Equal(("missed", "kept", "job"),
            (await back.ReadTextAsync(), await late.ReadTextAsync(), (await worker.NextAsync()).Text()));
        Assert.Equal(both[1].Data.GetRawText(), (await EventStreamTests.ReadAsync(second, events, 1))[0].Data.GetRawText());
        Assert.Equal("unread", (await MailAsync(second)).GetProperty("payload").GetString());

        static async Task<JsonElement> MailAsync(LocalGateway gateway) => JsonElement.Parse(await gateway.Http.GetStringAsync("/inbox"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "CI")]
    public async Task G4_a_state_file_adds_to_what_a_standby_has_that_came_first(bool hasSessions)
    {
        bool isStandby = false;
        await using LocalGateway old = await cluster.StartAsync(options => options with { IsStandby = isStandby });
        await SubscribeAsync(old, "sleeper", "both");
        await old.PublishAsOtherAsync(TestMessages.Of("own", "queued"));
        using (RawMqtt writer = await old.ConnectAsync("writer"))
        {
            await writer.PublishAsync(old.Packet("value", "kept", isRetained: true));
        }

        await old.StopAsync();
        await old.PublishAsOtherAsync(TestMessages.Of("own", "between"));
        await using LocalGateway early = old.Twin(isStandby: true);
        await early.StartAsync();
        string[] newSessions = hasSessions ? ["both", "newcomer"] : [];
        await SubscribeAsync(early, newSessions);
        using (RawMqtt writer = await early.ConnectAsync("writer"))
        {
            await writer.PublishAsync(early.Packet("own", "later"));
        }

        isStandby = true;
        await old.StartAsync();
        await early.LogsAsync("no longer the active gateway");
        await old.PublishAsOtherAsync(TestMessages.Of("own", "end"));

        Assert.Equal(["between", "later", "queued"], await ReadAllAsync("sleeper"));
        foreach (string id in newSessions)
        {
            Assert.Equal(["later"], await ReadAllAsync(id));
        }

        using RawMqtt late = await old.ConnectAsync("late");
        await late.SubscribeAsync($"{old.Name}/value");
        Assert.Equal("kept", await late.ReadTextAsync());

        static async Task SubscribeAsync(LocalGateway gateway, params string[] ids)
        {
            foreach (string id in ids)
            {
                using RawMqtt reader = await gateway.ConnectAsync(id, isDurable: true);
                await reader.SubscribeAsync($"{gateway.Name}/own");
            }
        }

        async Task<IEnumerable<string>> ReadAllAsync(string id)
        {
            using RawMqtt reader = await old.ConnectAsync(id, isDurable: true);
            List<string> texts = [];
            while (texts.Count < (id == "sleeper" ? 4 : 2))
            {
                texts.Add(await reader.ReadTextAsync());
            }

            await reader.PingAsync();
            Assert.True(texts.Remove("end"));
            return texts.Order(StringComparer.Ordinal);
        }
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task G4_a_displaced_standby_waits_and_takes_over_again()
    {
        await using LocalGateway first = await cluster.StartAsync(options => options.WithAmqp() with { IsStandby = true });
        await using LocalGateway second = first.Twin(isStandby: false);

        await second.StartAsync();
        await first.LogsAsync("no longer the active gateway");
        await first.LogsAsync(Waiting);
        Assert.Equal(2, first.Log.Split("Taking over").Length);

        await second.StopAsync();
        await first.LogsAsync("ready on", times: 2);
    }
}
