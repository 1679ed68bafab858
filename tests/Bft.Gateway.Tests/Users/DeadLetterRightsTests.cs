using System.Net;
using MQTTnet.Packets;
using static Bft.Gateway.Tests.TestMessages;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class DeadLetterRightsTests(GatewayCluster cluster)
{
    [Fact]
    public async Task A_user_gets_only_the_dead_letters_of_jobs_that_it_may_read()
    {
        const string Letters = "dead/rights";
        string hash = PasswordHash.Of("secret"u8, PasswordHash.IterationsMin).ToString();
        UserFile users = UserFile.Parse($"users: [{{name: ann, password: '{hash}', read: ['dead/*', 'group/*', open]}}]", "users.yaml");
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Topics = [new(Letters)], Users = users });
        gateway.Http.DefaultRequestHeaders.Authorization = new("Basic", Convert.ToBase64String("ann:secret"u8));
        using RawMqtt client = await gateway.ConnectAsync("ann", change: Login("ann", "secret"));
        await client.SubscribeAsync($"{Letters}/#");

        await gateway.PublishAsOtherAsync(Letters, Of("", "salary", "dead-topic=payroll"), Of("", "rate", "dead-topic=open"));

        Assert.Equal(["rate"], await client.TakeAsync(1));
        Assert.Equal("rate", (await EventStreamTests.ReadAsync(gateway, $"/topics/{Letters}", 1))[0].Data.GetProperty("payload").GetString());
        Assert.Equal(HttpStatusCode.Forbidden, await gateway.PostAsync($"/proofs/{Letters}"));
        Assert.Equal(HttpStatusCode.Forbidden, await gateway.PostAsync($"/queues/{Letters}?group=workers"));
        await client.SendAsync(new MqttSubscribePacket { PacketIdentifier = 9, TopicFilters = [new() { Topic = $"$share/g/{Letters}/#" }] });
        Assert.Equal([MQTTnet.Protocol.MqttSubscribeReasonCode.NotAuthorized], (await client.ReadAsync<MqttSubAckPacket>()).ReasonCodes);
    }

    [Theory]
    [InlineData(128 << 20)]
    [InlineData(1024)]
    public async Task M3_a_letter_that_is_withheld_from_the_gateway_is_no_gap_for_its_sessions_and_streams(int queuedBytes)
    {
        const string Letters = "dead/mill";
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(
            new() { Clients = ["gw", "other"], Groups = ["mill"], Topics = ["payroll: {publish: [other], read: [other]}"] });
        await using LocalGateway gateway = new(
            witnesses, "gw", options => options with { Topics = [new(Letters)], Limits = new() { QueuedBytes = queuedBytes } });
        await gateway.StartAsync();
        using (RawMqtt away = await gateway.ConnectAsync("operator", isDurable: true))
        {
            await away.SubscribeAsync($"{Letters}/#");
        }

        foreach ((string text, string source) in new[] { ("one", "open"), ("salary", "payroll"), ("two", "open"), ("bonus", "payroll") })
        {
            await gateway.PublishAsOtherAsync(Letters, Of("", text, $"dead-topic={source}"));
        }

        // The restart makes the gateway read to the end, and a session without room then reads from the witnesses.
        await gateway.RestartAsync();
        await gateway.RestartAsync();
        await gateway.PublishAsOtherAsync(Letters, Of("", "three", "dead-topic=open"));

        Assert.DoesNotContain("Retention deleted", gateway.Log, StringComparison.Ordinal);
        using RawMqtt back = await gateway.ConnectAsync("operator", isDurable: true);
        Assert.Equal(["one", "two", "three"], await back.TakeAsync(3));
        Assert.Equal(
            ["one", "two", "three"],
            (await EventStreamTests.ReadAsync(gateway, $"/topics/{Letters}?cursor=c", 3)).Select(one => one.Data.GetProperty("payload").GetString()));
    }
}
