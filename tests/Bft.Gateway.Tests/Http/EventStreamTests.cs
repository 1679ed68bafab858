using System.Net;
using System.Net.Sockets;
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
        await gateway.StopAsync();
        Assert.DoesNotContain("cursor", await gateway.SavedKindsAsync());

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

    [Fact]
    public async Task An_id_of_a_topic_with_many_streams_survives_a_restart_and_an_unknown_one_resets_an_EventSource()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        await using Client.BftClient other = cluster.Witnesses.Connect("other");
        for (int i = 0; i < 10; i++)
        {
            await using Client.Publisher publisher =
                await other.OpenPublisherAsync(new(gateway.Name), new() { KeepJournal = false, ReuseStreams = false });
            await publisher.PublishAsync(TestMessages.Of("", $"{i}"));
        }

        string path = $"/topics/{gateway.Name}", id = (await ReadAsync(gateway, path, 10))[^1].Id;
        Assert.Contains("event-id", await gateway.SavedKindsAsync());
        await gateway.RestartAsync();
        await gateway.PostAsync(path, "new");

        Assert.Equal("new", (await ReadAsync(gateway, $"{path}?lastEventId={id}", 1))[0].Data.GetProperty("payload").GetString());
        Assert.Equal(HttpStatusCode.Gone, (await gateway.Http.GetAsync($"{path}?lastEventId=x")).StatusCode);
        gateway.Http.DefaultRequestHeaders.Accept.Add(new("text/event-stream"));
        Assert.Equal(
            ["reset", "message"], (await ReadAsync(gateway, $"{path}?lastEventId=x", 2)).Select(one => one.Data.GetProperty("event").GetString()));
    }

    [Fact]
    public async Task R10_an_id_beyond_the_end_neither_starts_a_stream_nor_moves_a_cursor()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        string path = $"/topics/{gateway.Name}";
        await gateway.PostAsync(path, "first");
        string beyond = (await ReadAsync(gateway, $"{path}?cursor=c", 1))[0].Id.Split('.')[0] + ".99.0";

        HttpResponseMessage[] atOnce =
            await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => gateway.Http.GetAsync($"{path}?cursor=c&lastEventId={beyond}")));
        Assert.All(atOnce, response => Assert.Equal(HttpStatusCode.Gone, response.StatusCode));
        Assert.Equal(HttpStatusCode.BadRequest, (await gateway.Http.PostAsync($"/cursors/c?id={beyond}", null)).StatusCode);

        Assert.Equal("first", (await ReadAsync(gateway, $"{path}?cursor=c", 1))[0].Data.GetProperty("payload").GetString());
    }

    [Theory]
    [InlineData("fx/+/usd", "fx/eur/usd")]
    [InlineData("%2B%2F+%2Fusd", "fx/eur/usd")]
    [InlineData("fx/%20/usd", "fx/ /usd")]
    [InlineData("fx/a+b/%23", "fx/a b/usd")]
    public async Task A_plus_sign_in_a_query_is_the_wildcard_where_it_is_a_whole_level(string filter, string first)
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        await gateway.PublishAsOtherAsync([.. new[] { "fx/eur", "fx/eur/usd", "fx/a b/usd", "fx/ /usd" }.Select(subject => TestMessages.Of(subject, "x"))]);

        Assert.Equal(first, (await ReadAsync(gateway, $"/topics/{gateway.Name}?subject={filter}", 1))[0].Data.GetProperty("subject").GetString());
    }

    [ProgramFact("nginx")]
    public async Task Events_pass_through_nginx_without_waiting_for_later_ones()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        string folder = Directory.CreateTempSubdirectory("bft-nginx-").FullName;
        string temporary = string.Concat(
            new[] { "client_body", "proxy", "fastcgi", "uwsgi", "scgi" }.Select(kind => $"{kind}_temp_path {kind}; "));
        await File.WriteAllTextAsync($"{folder}/conf", $$"""
            daemon off; master_process off; pid pid; events {}
            http { access_log off; {{temporary}} server { listen unix:{{folder}}/socket; location / { proxy_pass {{gateway.Http.BaseAddress}}; } } }
            """);
        using System.Diagnostics.Process nginx =
            System.Diagnostics.Process.Start("nginx", ["-p", folder, "-e", "log", "-c", "conf"]);
        try
        {
            await gateway.PostAsync($"/topics/{gateway.Name}", "one");
            await LocalGateway.UntilAsync(() => File.Exists($"{folder}/pid"));
            using HttpClient proxied = new(new SocketsHttpHandler { UseProxy = false, MaxResponseDrainSize = 0, ConnectCallback = ConnectAsync });
            proxied.BaseAddress = new Uri("http://localhost");

            Assert.Equal("one", (await ReadAsync(proxied, $"/topics/{gateway.Name}", 1))[0].Data.GetProperty("payload").GetString());
        }
        finally
        {
            nginx.Kill();
            await nginx.WaitForExitAsync();
            Directory.Delete(folder, recursive: true);
        }

        async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellationToken)
        {
            Socket socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            await socket.ConnectAsync(new UnixDomainSocketEndPoint($"{folder}/socket"), cancellationToken);
            return new NetworkStream(socket, ownsSocket: true);
        }
    }

    internal static Task<(string Id, JsonElement Data)[]> ReadAsync(LocalGateway gateway, string path, int count) =>
        ReadAsync(gateway.Http, path, count);

    private static async Task<(string Id, JsonElement Data)[]> ReadAsync(HttpClient http, string path, int count)
    {
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(2));
        using StreamReader lines = new(await http.GetStreamAsync(path, deadline.Token));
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
