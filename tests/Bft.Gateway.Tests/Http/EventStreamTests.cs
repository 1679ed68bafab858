using System.Net;
using System.Text.Json;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class EventStreamTests(GatewayCluster cluster)
{
    [Fact]
    public async Task A_cursor_moves_only_forward_survives_a_restart_and_can_be_deleted()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Root = new("events-root") });
        await gateway.PublishAsOtherAsync(TestMessages.Of("", "a"), TestMessages.Of("", "b"), TestMessages.Of("", "c"));
        string path = $"/topics/{gateway.Name}?cursor=c";
        (string Id, JsonElement Data)[] events = await ReadAsync(gateway, path, 3);

        Assert.Equal(HttpStatusCode.NoContent, await SendAsync(HttpMethod.Post, $"/cursors/c?id={events[1].Id}"));
        Assert.Equal(HttpStatusCode.NoContent, await SendAsync(HttpMethod.Post, $"/cursors/c?id={events[0].Id}"));
        Assert.Equal(HttpStatusCode.BadRequest, await SendAsync(HttpMethod.Post, "/cursors/c?id=nonsense"));
        Assert.Equal(HttpStatusCode.Conflict, await SendAsync(HttpMethod.Get, "/topics/events-root?cursor=c"));
        await gateway.RestartAsync();
        Assert.Equal("c", await FirstAsync(path));
        Assert.Equal("b", await FirstAsync($"/topics/{gateway.Name}?lastEventId={events[0].Id}"));

        Assert.Equal(HttpStatusCode.NoContent, await SendAsync(HttpMethod.Delete, "/cursors/c"));
        Assert.Equal(HttpStatusCode.NotFound, await SendAsync(HttpMethod.Delete, "/cursors/c"));
        Assert.Equal(HttpStatusCode.NotFound, await SendAsync(HttpMethod.Post, $"/cursors/c?id={events[0].Id}"));
        Assert.Empty(Directory.GetFiles(gateway.StateFolder, "cursor-*"));

        async Task<string?> FirstAsync(string from) => (await ReadAsync(gateway, from, 1))[0].Data.GetProperty("payload").GetString();

        async Task<HttpStatusCode> SendAsync(HttpMethod method, string to)
        {
            using HttpResponseMessage answer = await gateway.Http.SendAsync(new(method, to), HttpCompletionOption.ResponseHeadersRead);
            return answer.StatusCode;
        }
    }

    [Fact]
    public async Task A_message_that_cannot_be_read_comes_as_an_error_and_bookkeeping_is_left_out()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        await gateway.PublishAsOtherAsync(
            TestMessages.Of("", "part", "bft-transfer=1", "bft-part=0"),
            TestMessages.Of("", "manifest", "bft-transfer=1"),
            TestMessages.Of("", "", "bft-round=begin"),
            TestMessages.Of("", "expired", "bft-expires=1"),
            TestMessages.Of("", "x", "bft-time=never"),
            TestMessages.Of("", "last"));

        Assert.Equal(
            ["TooLarge", "MalformedHeader", "last"],
            (await ReadAsync(gateway, $"/topics/{gateway.Name}", 3))
                .Select(one => (one.Data.TryGetProperty("error", out JsonElement error) ? error : one.Data.GetProperty("payload")).GetString()));
    }

    private static async Task<(string Id, JsonElement Data)[]> ReadAsync(LocalGateway gateway, string path, int count)
    {
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(2));
        using StreamReader lines = new(await gateway.Http.GetStreamAsync(path, deadline.Token));
        List<(string, JsonElement)> events = [];
        for (string id = ""; events.Count < count;)
        {
            string line = await lines.ReadLineAsync(deadline.Token) ?? throw new EndOfStreamException();
            id = line.StartsWith("id: ", StringComparison.Ordinal) ? line[4..] : id;
            if (line.StartsWith("data: ", StringComparison.Ordinal))
            {
                events.Add((id, JsonElement.Parse(line[6..])));
            }
        }

        return [.. events];
    }
}
