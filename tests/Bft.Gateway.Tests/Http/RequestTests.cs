using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class RequestTests(GatewayCluster cluster)
{
    [Fact]
    [Trait("Category", "CI")]
    public async Task A_body_that_comes_slower_than_Kestrel_allows_by_default_is_published()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using TcpClient client = new();
        await client.ConnectAsync(gateway.Http.BaseAddress!.Host, gateway.Http.BaseAddress.Port);
        await using StreamWriter request = new(client.GetStream()) { AutoFlush = true };
        using StreamReader answer = new(client.GetStream());

        // Kestrel wants 240 bytes a second after the first five seconds.
        await request.WriteAsync($"POST /topics/{gateway.Name} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 8\r\n\r\n");
        for (int i = 0; i < 8; i++)
        {
            await Task.Delay(TimeSpan.FromSeconds(1));
            await request.WriteAsync('x');
        }

        Assert.Equal("HTTP/1.1 200 OK", await answer.ReadLineAsync());
    }

    [Theory]
    [InlineData("", "")]
    [InlineData("Content-Length: 1\r\n", "x")]
    public async Task A_post_as_nginx_passes_it_on_is_served_with_and_without_a_body(string length, string body)
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using TcpClient client = new();
        await client.ConnectAsync(gateway.Http.BaseAddress!.Host, gateway.Http.BaseAddress.Port);
        await using StreamWriter request = new(client.GetStream()) { AutoFlush = true };
        using StreamReader answer = new(client.GetStream());

        await request.WriteAsync($"POST /topics/{gateway.Name} HTTP/1.0\r\nHost: localhost\r\n");
        await Task.Delay(200); // The head comes in two parts.
        await request.WriteAsync($"{length}Connection: close\r\n\r\n{body}");

        Assert.StartsWith("HTTP/1.1 200 OK", await answer.ReadToEndAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Requests_that_expire_while_the_inbox_is_open_are_skipped()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using HttpResponseMessage empty = await gateway.Http.GetAsync("/inbox?timeout=50ms");
        await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => gateway.PostAsync($"/requests/{gateway.Name}?timeout=2s", "expired")));
        await gateway.PostAsync($"/mailboxes/{gateway.Name}", "fresh");

        JsonElement mail = JsonElement.Parse(await gateway.Http.GetStringAsync("/inbox"));

        Assert.Equal("fresh", mail.GetProperty("payload").GetString());
        Assert.Equal(HttpStatusCode.NoContent, await gateway.PostAsync(mail.GetProperty("ack").GetString()!));
    }

    [Fact]
    public async Task Mail_that_does_not_open_stays_unread_until_it_is_asked_for()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        await using MessageBus other = cluster.Witnesses.CreateBus("other");
        await other.PublishEncryptionKeyAsync();
        await other.PublishAsync($"inbox/{gateway.Name}", new Message("secret"u8.ToArray()), new SendOptions { EncryptTo = ["other"] });

        using HttpResponseMessage refused = await gateway.Http.GetAsync("/inbox");
        JsonElement mail = JsonElement.Parse(await gateway.Http.GetStringAsync("/inbox?undecryptable"));

        Assert.Equal(HttpStatusCode.Conflict, refused.StatusCode);
        Assert.Equal(HttpStatusCode.NoContent, await gateway.PostAsync(mail.GetProperty("ack").GetString()!));
        await gateway.PostAsync($"/mailboxes/{gateway.Name}", "next");
        Assert.Contains("next", await gateway.Http.GetStringAsync("/inbox"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_request_keeps_its_idempotency_key_and_can_be_acknowledged_after_a_restart()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        gateway.Http.DefaultRequestHeaders.Add("Idempotency-Key", "the-key");
        Task asking = gateway.PostAsync($"/requests/{gateway.Name}?timeout=10m", "ping");
        string mail = await gateway.Http.GetStringAsync("/inbox");

        await gateway.RestartAsync();
        await Record.ExceptionAsync(() => asking);

        Assert.Contains("the-key", mail, StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.NoContent, await gateway.PostAsync(JsonElement.Parse(mail).GetProperty("ack").GetString()!));
    }
}
