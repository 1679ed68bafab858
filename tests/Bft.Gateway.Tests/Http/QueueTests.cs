using System.Net;
using System.Text.Json;
using Bft.Messaging;
using static Bft.Gateway.Tests.TestMessages;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class QueueTests(GatewayCluster cluster)
{
    [Fact]
    public async Task Jobs_are_fetched_acknowledged_given_back_and_refused_and_the_progress_survives_a_restart()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        string queue = $"/queues/{gateway.Name}?group=workers&ackWait=10m";
        await gateway.PublishAsOtherAsync(Of("", "done"), Of("", "again"), Of("", "bad"), Of("", "open"));
        Dictionary<string, JsonElement> jobs = [];
        while (jobs.Count < 4)
        {
            Array.ForEach(await FetchAsync(gateway, $"{queue}&count=10"), job => jobs.Add(Text(job, "payload"), job));
        }

        Assert.Equal(HttpStatusCode.NoContent, await gateway.PostAsync($"{queue}&timeout=50ms"));
        Assert.Equal(HttpStatusCode.Conflict, await gateway.PostAsync($"{queue}&maxDeliver=2"));
        Assert.Equal(HttpStatusCode.NoContent, await gateway.PostAsync(Text(jobs["done"], "ack")));
        Assert.Equal(HttpStatusCode.Gone, await gateway.PostAsync(Text(jobs["done"], "nak")));
        Assert.Equal(HttpStatusCode.NoContent, await gateway.PostAsync($"/jobs/{Text(jobs["open"], "job")}/progress"));
        Assert.Equal(HttpStatusCode.NoContent, await gateway.PostAsync($"/jobs/{Text(jobs["bad"], "job")}/term?reason=broken"));
        Assert.Equal(HttpStatusCode.NoContent, await gateway.PostAsync($"{Text(jobs["again"], "nak")}?delay=10ms"));
        JsonElement again = Assert.Single(await FetchAsync(gateway, queue));
        Assert.Equal(("again", 2), (Text(again, "payload"), again.GetProperty("deliveries").GetInt32()));
        await gateway.PostAsync(Text(again, "ack"));
        await gateway.RestartAsync();

        Assert.Equal(HttpStatusCode.Gone, await gateway.PostAsync(Text(jobs["open"], "ack")));
        Assert.Equal("open", Text(Assert.Single(await FetchAsync(gateway, $"{queue}&count=10")), "payload"));
        await using MessageBus bus = cluster.Witnesses.CreateBus("other");
        Assert.Equal("bad"u8.ToArray(), (await bus.ReadAsync("dead/workers").FirstAsync()).Payload.ToArray());
    }

    [Fact]
    public async Task Many_results_come_in_one_request_and_a_bad_one_stops_all()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        string queue = $"/queues/{gateway.Name}?group=others&ackWait=10m&count=10";
        await gateway.PublishAsOtherAsync(Of("", "done"), Of("", "again"), Of("", "slow"));
        Dictionary<string, string> ids = [];
        while (ids.Count < 3)
        {
            Array.ForEach(await FetchAsync(gateway, queue), job => ids.Add(Text(job, "payload"), Text(job, "job")));
        }

        string ack = $$"""{"job": "{{ids["done"]}}", "action": "ack"}""";
        (HttpStatusCode status, JsonElement bad) = await gateway.PostJsonAsync("/jobs", $$"""[{{ack}}, {"job": "x", "action": "ack", "delay": "1s"}]""");
        Assert.Equal((HttpStatusCode.BadRequest, 1, 0), (status, bad.GetProperty("entry").GetInt32(), bad.GetProperty("accepted").GetInt32()));

        (_, JsonElement answer) = await gateway.PostJsonAsync("/jobs", $$"""
            [{{ack}}, {"job": "unknown", "action": "ack"}, {"job": "{{ids["again"]}}", "action": "nak", "delay": "10ms"}, {{ack}},
             {"job": "{{ids["slow"]}}", "action": "progress"}]
            """);
        Assert.Equal("""{"accepted":3,"gone":[1,3]}""", answer.GetRawText());
        Assert.Equal("again", Text(Assert.Single(await FetchAsync(gateway, queue)), "payload"));
        Assert.Equal(HttpStatusCode.NoContent, await gateway.PostAsync($"/jobs/{ids["slow"]}/ack"));
    }

    [Fact]
    public async Task A_job_comes_again_after_its_time_and_a_queue_makes_room_only_when_it_is_idle()
    {
        await using LocalGateway gateway = await cluster.StartAsync(
            options => options with { Root = new("queue-second"), Limits = new() { Queues = 1 } });
        string queue = $"/queues/{gateway.Name}?group=others&ackWait=3s&maxDeliver=1000", second = "/queues/queue-second?group=others&timeout=50ms";
        await gateway.PublishAsOtherAsync(Of("", "slow"));

        JsonElement late = Assert.Single(await FetchAsync(gateway, queue)), again = Assert.Single(await FetchAsync(gateway, queue));

        Assert.True(again.GetProperty("redelivery").GetBoolean());
        Assert.Equal(HttpStatusCode.TooManyRequests, await gateway.PostAsync(second));
        Assert.Equal(HttpStatusCode.Gone, await gateway.PostAsync(Text(late, "ack")));
        await gateway.PostAsync(Text(again, "ack"));
        Assert.Equal(HttpStatusCode.NoContent, await gateway.PostAsync(second));
        Assert.Equal(HttpStatusCode.BadRequest, await gateway.PostAsync($"/queues/{gateway.Name}"));
        Assert.Equal(HttpStatusCode.NotFound, await gateway.PostAsync("/queues/unserved?group=others"));
    }

    [Fact]
    public async Task A_post_that_is_repeated_with_its_idempotency_key_is_one_job()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        string topic = $"/topics/{gateway.Name}", queue = $"/queues/{gateway.Name}?group=workers&ackWait=10m&count=10";
        await PostAsync("order-7", "two chairs");
        await gateway.PostAsync(Text(Assert.Single(await FetchAsync(gateway, queue)), "ack"));
        await PostAsync("order-7", "two chairs");
        await gateway.RestartAsync();
        await PostAsync("order-7", "two chairs");
        await PostAsync("order-8", "two chairs");

        Assert.Equal("order-8", Text(Assert.Single(await FetchAsync(gateway, queue)), "id"));

        async Task PostAsync(string key, string body)
        {
            using HttpRequestMessage request = new(HttpMethod.Post, topic) { Content = new StringContent(body) };
            request.Headers.Add("Idempotency-Key", key);
            using HttpResponseMessage answer = await gateway.Http.SendAsync(request);
            answer.EnsureSuccessStatusCode();
        }
    }

    [Fact]
    public async Task Users_who_choose_the_same_id_for_the_same_job_do_not_drop_each_others()
    {
        string hash = PasswordHash.Of("secret"u8, PasswordHash.IterationsMin).ToString();
        string rights = $"password: '{hash}', publish: ['*'], read: ['*']";
        UserFile users = UserFile.Parse($"users: [{{name: ann, {rights}}}, {{name: ben, {rights}}}, {{name: cleo, {rights}}}]", "users.yaml");
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Users = users });
        gateway.Http.DefaultRequestHeaders.Add("Idempotency-Key", "1");
        foreach (string user in (string[])["ann", "ann", "ben"])
        {
            gateway.Http.DefaultRequestHeaders.Authorization =
                new("Basic", Convert.ToBase64String(System.Text.Encoding.ASCII.GetBytes($"{user}:secret")));
            await gateway.PostAsync($"/topics/{gateway.Name}", "a chair");
        }

        using RawMqtt cleo = await gateway.ConnectAsync("cleo", change: TestMessages.Login("cleo", "secret"));
        MQTTnet.Packets.MqttPublishPacket posing = RawMqtt.Publish(gateway.Name, "a chair");
        posing.UserProperties = [TestMessages.Property("bft-id", "ann:1")];
        await cleo.PublishAsync(posing);
        await gateway.PostAsync($"/topics/{gateway.Name}", "the end");

        List<string> ids = [];
        for (string last = ""; last != "the end";)
        {
            JsonElement job = Assert.Single(await FetchAsync(gateway, $"/queues/{gateway.Name}?group=workers&ackWait=10m"));
            await gateway.PostAsync(Text(job, "ack"));
            ids.Add(Text(job, "id"));
            last = Text(job, "payload");
        }

        Assert.Equal(["ann:1", "ben:1", "cleo:ann:1", "ben:1"], ids);
    }

    private static string Text(JsonElement job, string field) => job.GetProperty(field).GetString()!;

    private static async Task<JsonElement[]> FetchAsync(LocalGateway gateway, string path)
    {
        using HttpResponseMessage answer = await gateway.Http.PostAsync($"{path}&timeout=90s", null);
        return [.. JsonElement.Parse(await answer.EnsureSuccessStatusCode().Content.ReadAsStringAsync()).GetProperty("jobs").EnumerateArray()];
    }
}
