using System.Net;
using System.Text.Json;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class GapTests(GatewayCluster cluster)
{
    [Fact]
    [Trait("Category", "CI")]
    public async Task A_gap_stops_a_cursor_and_an_event_id_until_it_is_accepted()
    {
        const string Path = "/topics/brief-gap";
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Topics = [new("brief-gap")] });
        await gateway.PostAsync(Path, "read");
        string id = (await EventStreamTests.ReadAsync(gateway, $"{Path}?cursor=c", 1))[0].Id;
        await gateway.PostAsync($"/cursors/c?id={id}");
        await gateway.PostAsync(Path, "lost");
        await gateway.StopAsync();
        await WhenDeletedAsync(cluster.Witnesses, "other", "brief-gap");
        await gateway.StartAsync();

        foreach (string query in new[] { "cursor=c", "cursor=c", $"lastEventId={id}" })
        {
            // The stream ends by itself.
            string events = await gateway.Http.GetStringAsync($"{Path}?{query}");
            Assert.DoesNotContain("id: ", events[events.IndexOf("event: gap", StringComparison.Ordinal)..], StringComparison.Ordinal);
        }

        Assert.Equal("skipped", await FirstAsync("cursor=c&allowGaps", "event"));
        Assert.Equal(HttpStatusCode.NotFound, await gateway.PostAsync("/cursors/missing?acceptGaps"));
        Assert.Equal(HttpStatusCode.NoContent, await gateway.PostAsync("/cursors/c?acceptGaps"));
        await gateway.PostAsync(Path, "next");
        Assert.Equal("next", await FirstAsync("cursor=c", "payload"));

        async Task<string?> FirstAsync(string query, string field) =>
            (await EventStreamTests.ReadAsync(gateway, $"{Path}?{query}", 1))[0].Data.GetProperty(field).GetString();
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task What_was_deleted_before_a_cursor_began_is_no_gap()
    {
        const string Path = "/topics/brief-old";
        await using (MessageBus bus = cluster.Witnesses.CreateBus("other"))
        {
            await bus.PublishAsync("brief-old", TestMessages.Of("", "old"));
        }

        await WhenDeletedAsync(cluster.Witnesses, "other", "brief-old");
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Topics = [new("brief-old")] });
        using (await gateway.Http.GetAsync($"{Path}?cursor=c", HttpCompletionOption.ResponseHeadersRead))
        {
            await gateway.PostAsync(Path, "new");
        }

        JsonElement first = (await EventStreamTests.ReadAsync(gateway, $"{Path}?cursor=c", 1))[0].Data;

        Assert.Equal("new", first.GetProperty("payload").GetString());
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task Mail_that_was_deleted_unread_stops_the_inbox_until_that_is_accepted()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw", "other"], Groups = [] });
        string settings = await File.ReadAllTextAsync(witnesses.ClusterFilePath);
        await File.WriteAllTextAsync(
            witnesses.ClusterFilePath, settings.Replace("gw\": {", "gw\": {retainAge: 3s, ", StringComparison.Ordinal));
        for (int witness = 0; witness < 4; witness++)
        {
            await witnesses.StopWitnessAsync(witness);
            await witnesses.StartWitnessAsync(witness);
        }

        await using LocalGateway gateway = new(witnesses, "gw", options => options);
        await using MessageBus sender = witnesses.CreateBus("other");
        await gateway.StartAsync();
        Assert.Equal(HttpStatusCode.NoContent, await StatusAsync("/inbox?timeout=500ms"));
        await sender.SendAsync("gw", TestMessages.Of("", "read"));
        await gateway.PostAsync((await NextAsync()).GetProperty("ack").GetString()!);
        await gateway.StopAsync();
        await sender.SendAsync("gw", TestMessages.Of("", "lost"));
        await WhenDeletedAsync(witnesses, "gw", "inbox/gw");

        await gateway.StartAsync();
        Assert.Equal(HttpStatusCode.Gone, await StatusAsync("/inbox"));
        await gateway.RestartAsync();
        Assert.Equal(HttpStatusCode.Gone, await StatusAsync("/inbox"));
        Assert.Equal(HttpStatusCode.NoContent, await StatusAsync("/inbox?allowGaps&timeout=100ms"));

        Assert.Equal(HttpStatusCode.NoContent, await gateway.PostAsync("/inbox/accept-gaps"));
        await sender.SendAsync("gw", TestMessages.Of("", "next"));
        Assert.Equal("next", (await NextAsync()).GetProperty("payload").GetString());

        async Task<JsonElement> NextAsync() => JsonElement.Parse(await gateway.Http.GetStringAsync("/inbox"));

        async Task<HttpStatusCode> StatusAsync(string path)
        {
            using HttpResponseMessage answer = await gateway.Http.GetAsync(path);
            return answer.StatusCode;
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_job_that_was_deleted_stops_its_queue_until_that_is_accepted()
    {
        const string Retention = ", retainAge: 3s";
        const string Queue = "/queues/jobs?group=mill";
        TestClusterOptions brief = new()
        {
            Clients = ["gw", "other"],
            Groups = ["mill"],
            Topics = [$"jobs: {{publish: [gw, other], read: [gw, other]{Retention}}}"],
        };
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(brief);
        await using MessageBus bus = witnesses.CreateBus("other");
        await using (Consumer first = await bus.OpenConsumerAsync("jobs", new ConsumeOptions { Group = "mill", AllowGaps = true }))
        {
            await bus.PublishAsync("jobs", TestMessages.Of("", "done"));
            await Assert.Single(await first.FetchAsync(1)).AckAsync();
        }

        await bus.PublishAsync("jobs", TestMessages.Of("", "lost"));
        await WhenDeletedAsync(witnesses, "gw", "jobs");

        // A gateway serves no queue whose jobs are still at risk.
        string settings = await File.ReadAllTextAsync(witnesses.ClusterFilePath);
        await File.WriteAllTextAsync(witnesses.ClusterFilePath, settings.Replace(Retention, "", StringComparison.Ordinal));
        await using LocalGateway gateway = new(witnesses, "gw", options => options with { Topics = [new("jobs")] });
        await gateway.StartAsync();

        Assert.Equal(HttpStatusCode.Gone, await gateway.PostAsync(Queue));
        await bus.AcceptGapsAsync("jobs", new ConsumeOptions { Group = "mill" });
        Assert.Equal(HttpStatusCode.NoContent, await gateway.PostAsync($"{Queue}&timeout=2s"));
    }

    /// <summary>Waits until no witness has a message of the topic.</summary>
    private static async Task WhenDeletedAsync(BftTestCluster witnesses, string reader, string topic)
    {
        await using BftClient client = witnesses.Connect(reader);
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(2));
        for (int witness = 0; witness < 4;)
        {
            SubscriptionOptions options = new() { UntilEnd = true, FirstServing = new(witness) };
            await using Subscription subscription = await client.SubscribeAsync(new Topic(topic), options, deadline.Token);
            witness += await subscription.AnyAsync(deadline.Token) ? 0 : 1;
            await Task.Delay(50, deadline.Token);
        }
    }
}
