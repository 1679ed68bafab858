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
    public async Task G4_all_state_moves_to_a_standby()
    {
        await using LocalGateway first = await cluster.StartAsync(options => options.WithAmqp());
        using (RawMqtt reader = await first.ConnectAsync("reader", isDurable: true))
        {
            await reader.SubscribeAsync($"{first.Name}/own");
            await reader.PublishAsync(first.Packet("value", "kept", isRetained: true));
        }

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

        // The job is in the topic too, and two publishers' messages come in either order.
        string?[] rest = [.. (await EventStreamTests.ReadAsync(second, events, 2)).Select(one => one.Data.GetProperty("payload").GetString())];
        Assert.Equal(["job", both[1].Data.GetProperty("payload").GetString()], rest.Order(StringComparer.Ordinal));
        Assert.Equal("unread", (await MailAsync(second)).GetProperty("payload").GetString());

        static async Task<JsonElement> MailAsync(LocalGateway gateway) => JsonElement.Parse(await gateway.Http.GetStringAsync("/inbox"));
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
