using System.Net;
using System.Security.Cryptography;
using System.Text.Json;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using static Bft.Gateway.Tests.TestMessages;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
[Trait("Category", "CI")]
public sealed class LargeMessageTests(GatewayCluster cluster)
{
    private readonly byte[] _content = RandomNumberGenerator.GetBytes(1_500_001);

    [Fact]
    public async Task A_large_job_and_a_large_mail_come_with_their_content()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        await PublishLargeAsync(gateway.Name);
        await PublishLargeAsync($"inbox/{gateway.Name}");

        using HttpResponseMessage fetched = await gateway.Http.PostAsync($"/queues/{gateway.Name}?group=workers&timeout=90s", null);
        JsonElement job = JsonElement.Parse(await fetched.Content.ReadAsStringAsync()).GetProperty("jobs")[0];
        JsonElement mail = JsonElement.Parse(await gateway.Http.GetStringAsync("/inbox?timeout=90s"));

        foreach (JsonElement message in (JsonElement[])[job, mail])
        {
            Assert.Equal(_content, message.GetProperty("payloadBase64").GetBytesFromBase64());
            Assert.Equal(HttpStatusCode.NoContent, await gateway.PostAsync(message.GetProperty("ack").GetString()!));
        }
    }

    [Fact]
    public async Task A_large_mail_without_its_parts_stays_unread_until_it_is_asked_for()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        await gateway.PublishAsOtherAsync($"inbox/{gateway.Name}", Of("", "manifest", "bft-transfer=1"));

        using HttpResponseMessage refused = await gateway.Http.GetAsync("/inbox?timeout=90s");
        JsonElement mail = JsonElement.Parse(await gateway.Http.GetStringAsync("/inbox?allowGaps"));

        Assert.Equal(HttpStatusCode.Conflict, refused.StatusCode);
        Assert.Equal("IncompleteParts", mail.GetProperty("error").GetString());
    }

    [Fact]
    public async Task A_large_answer_is_no_success()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using HttpRequestMessage request = new(HttpMethod.Post, "/requests/other?timeout=90s") { Content = new StringContent("?") };
        Task<HttpResponseMessage> asking = gateway.Http.SendAsync(request);
        await using MessageBus other = cluster.Witnesses.CreateBus("other");
        ReceivedMessage question = await other.ReadAsync("inbox/other").FirstAsync(one => one.SenderName == gateway.Name);

        // The library sends no such answer, but another program can.
        Message reply = new Envelope { Type = MessageType.Response, InReplyTo = question.Envelope.Id }.Wrap(Of("", ""));
        await gateway.PublishAsOtherAsync(
            $"reply/{gateway.Name}", reply with { Headers = [.. reply.Headers!, new("bft-transfer", "1"u8.ToArray())] });

        using HttpResponseMessage answer = await asking;
        Assert.Equal(HttpStatusCode.BadGateway, answer.StatusCode);
    }

    [Fact]
    public async Task A_stream_with_a_cursor_gives_no_id_beyond_a_large_message_unless_it_allows_gaps()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        string path = $"/topics/{gateway.Name}?cursor=c";
        await gateway.PublishAsOtherAsync(
            Of("a", "first"),
            Of("big", "part", "bft-transfer=1", "bft-part=0"),
            Of("big", "manifest", "bft-transfer=1"),
            Of("a", "last"));

        string[] lines = (await gateway.Http.GetStringAsync(path)).Split('\n');
        string lastId = lines.Last(line => line.StartsWith("id: ", StringComparison.Ordinal))[4..];
        Assert.Equal(HttpStatusCode.NoContent, await gateway.PostAsync("/cursors/c", lastId));

        JsonElement stop = (await EventStreamTests.ReadAsync(gateway, path, 1))[0].Data;
        Assert.Equal(("large", 1), (stop.GetProperty("event").GetString(), stop.GetProperty("position").GetInt32()));
        Assert.Equal("last", (await EventStreamTests.ReadAsync(gateway, $"{path}&subject=a", 1))[0].Data.GetProperty("payload").GetString());
        Assert.Equal("TooLarge", (await EventStreamTests.ReadAsync(gateway, $"{path}&allowGaps", 1))[0].Data.GetProperty("error").GetString());
    }

    private async Task PublishLargeAsync(string topic)
    {
        await using MessageBus other = cluster.Witnesses.CreateBus("other");
        await other.PublishLargeAsync(topic, new MemoryStream(_content));
    }
}
