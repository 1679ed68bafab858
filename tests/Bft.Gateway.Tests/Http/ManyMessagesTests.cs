using System.Net;
using System.Text;
using System.Text.Json;
using Bft.Messaging;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class ManyMessagesTests(GatewayCluster cluster)
{
    [Fact]
    public async Task Messages_keep_their_order_and_fields_and_the_answer_has_the_position_of_each()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        string large = new('x', 900_000);
        string body = $$"""
            [{"payload": "é", "subject": "fx/eur", "key": "k", "contentType": "text/plain", "id": "own", "headers": [{"name": "CE-Type", "value": "t"}]},
             {"payloadBase64": "AP8=", "keyBase64": "/w=="}, {"payload": "{{large}}"}, {"payload": "{{large}}"}, {"payload": ""}]
            """;

        (HttpStatusCode status, JsonElement answer) = await gateway.PostJsonAsync($"/messages/{gateway.Name}", body, "try");

        Assert.Equal((HttpStatusCode.OK, 5), (status, answer.GetProperty("accepted").GetInt32()));
        await using MessageBus bus = cluster.Witnesses.CreateBus("other");
        List<ReceivedMessage> read = await bus.ReadAsync(gateway.Name).Take(5).ToListAsync();
        Assert.Equal(
            read.Select(message => $"{message.Position.Stream} {message.Position.Sequence.Value} {message.Position.Index}"),
            answer.GetProperty("messages").EnumerateArray()
                .Select(at => $"{at.GetProperty("stream")} {at.GetProperty("sequence")} {at.GetProperty("position")}"));
        Assert.Equal(["own", "try/1", "try/2", "try/3", "try/4"], read.Select(message => message.Envelope.Id));
        Assert.Equal([2, 2, 900_000, 900_000, 0], read.Select(message => message.Payload.Length));
        Assert.Equal(("é", "fx/eur", "text/plain"), (read[0].GetText(), read[0].Subject, read[0].ContentType));
        Assert.Equal(("k", "ce-type"), (Encoding.UTF8.GetString(read[0].Key.Span), Assert.Single(read[0].Headers).Name));
        Assert.Equal([0, 255, 255], [.. read[1].Payload.Span, .. read[1].Key.Span]);
    }

    [Fact]
    public async Task A_bad_entry_is_named_and_nothing_is_published()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        string route = $"/messages/{gateway.Name}";
        (string Entry, string Words)[] entries =
        [
            ("null", "is null"), ("7", "no JSON object"), ("{}", "either 'payload' or"), ("""{"payload": 1}""", "'payload' is unknown or invalid"),
            ("""{"paylaod": ""}""", "'paylaod' is unknown"), ("""{"payload": "", "payload": ""}""", "'payload'"),
            ("""{"payloadBase64": "%"}""", "'payloadBase64'"), ("""{"payload": "\ud800"}""", "'payload'"),
            ("""{"payload": "", "key": "", "keyBase64": ""}""", "only one of"), ("""{"payload": "", "headers": [null]}""", "A header needs"),
            ("""{"payload": "", "headers": [{"name": "bft-id", "value": "forged"}]}""", "must be ce-*"),
            ($$"""{"payload": "", "id": "{{new string('i', 300)}}"}""", "id is too long"),
            ($$"""{"payload": "", "subject": "{{new string('s', 300)}}"}""", "subject"),
            ("""{"payload": """, "index 1"),
        ];
        foreach ((string entry, string words) in entries)
        {
            (HttpStatusCode status, JsonElement problem) = await gateway.PostJsonAsync(route, $$"""[{"payload": "good"}, {{entry}}]""");
            Assert.True(status == HttpStatusCode.BadRequest, $"{words}: {problem}");
            Assert.Contains(words, problem.GetProperty("detail").GetString(), StringComparison.Ordinal);
            Assert.Equal((1, 0), (problem.GetProperty("entry").GetInt32(), problem.GetProperty("accepted").GetInt32()));
        }

        foreach (string body in (string[])["", "{}", "text", """[{"payload": "good"}] []""", """[{"payload": "good"}"""])
        {
            Assert.Equal(HttpStatusCode.BadRequest, await gateway.PostAsync(route, body));
        }

        string tooMany = $"[{string.Join(',', Enumerable.Repeat("""{"payload": ""}""", 10_001))}]";
        Assert.Equal(HttpStatusCode.RequestEntityTooLarge, await gateway.PostAsync(route, tooMany));
        Assert.Equal(HttpStatusCode.Conflict, await gateway.PostAsync($"{route}?ordered", """[{"payload": "good"}]"""));
        Assert.Equal(HttpStatusCode.OK, await gateway.PostAsync(route, "[]"));
        Assert.Equal(HttpStatusCode.OK, await gateway.PostAsync(route, """[{"payload": "first"}]"""));
        await using MessageBus bus = cluster.Witnesses.CreateBus("other");
        Assert.Equal("first", (await bus.ReadAsync(gateway.Name).FirstAsync()).GetText());
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task Without_a_quorum_the_problem_says_that_none_is_certified_and_a_repeat_has_the_same_ids()
    {
        const string Body = """[{"payload": "one"}, {"payload": "two"}]""";
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw", "other"], Groups = [] });
        await using LocalGateway gateway = new(witnesses, "gw", options => options);
        await gateway.StartAsync();
        await Task.WhenAll(witnesses.StopWitnessAsync(0), witnesses.StopWitnessAsync(1));

        (HttpStatusCode status, JsonElement problem) = await gateway.PostJsonAsync("/messages/gw?timeout=1s", Body, "try");
        Assert.Equal((HttpStatusCode.GatewayTimeout, 0), (status, problem.GetProperty("accepted").GetInt32()));

        await witnesses.StartWitnessAsync(0);
        Assert.Equal(HttpStatusCode.OK, (await gateway.PostJsonAsync("/messages/gw", Body, "try")).Status);
        await using MessageBus bus = witnesses.CreateBus("other");
        ReadOptions once = new() { UntilEnd = true, DuplicateWindow = 10 };
        Assert.Equal(["one", "two"], await bus.ReadAsync("gw", once).Select(message => message.GetText()).ToListAsync());
    }
}
