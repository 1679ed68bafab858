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
    public async Task G4_a_state_file_replaces_what_an_earlier_standby_has_unless_clients_rely_on_that(bool hasClients)
    {
        bool isStandby = false;
        bool replaces = false;
        await using LocalGateway old = await cluster.StartAsync(options => options with { IsStandby = isStandby, ReplacesState = replaces });
        using (RawMqtt reader = await old.ConnectAsync("sleeper", isDurable: true))
        {
            await reader.SubscribeAsync($"{old.Name}/own");
        }

        await old.StopAsync();
        string file = Path.Combine(old.StateFolder, StateLog.Name);
        await old.PublishAsOtherAsync(TestMessages.Of("own", "between"));
        await using LocalGateway early = old.Twin(isStandby: true);
        await early.StartAsync();
        using (RawMqtt newcomer = await early.ConnectAsync("newcomer", isDurable: hasClients))
        {
            await newcomer.SubscribeAsync($"{old.Name}/other");
            await newcomer.PublishAsync(early.Packet("own", "later"));
        }

        isStandby = true;
        await old.StartAsync();
        await early.LogsAsync("no longer the active gateway");
        Assert.Equal(hasClients, await HasSessionAsync("newcomer"));
        Assert.Equal(hasClients, old.Log.Contains("restart with --replace-state", StringComparison.Ordinal));
        if (hasClients)
        {
            replaces = true;
            await old.RestartAsync();
            Assert.False(await HasSessionAsync("newcomer"));
        }

        using RawMqtt back = await old.ConnectAsync("sleeper", isDurable: true);
        Assert.Equal(["between", "later"], new[] { await back.ReadTextAsync(), await back.ReadTextAsync() }.Order(StringComparer.Ordinal));

        // A crash before the file's renaming must not let the option move it again.
        await HasSessionAsync("latest");
        await old.StopAsync();
        File.Move($"{file}.old", file);
        File.Delete(Path.Combine(old.StateFolder, "state-in-topic"));
        await old.StartAsync();
        Assert.True(await HasSessionAsync("latest"));

        async Task<bool> HasSessionAsync(string id)
        {
            using RawMqtt client = await old.ConnectAsync(id, isDurable: true);
            return client.Answer.IsSessionPresent;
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
