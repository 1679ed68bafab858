using System.Net.Sockets;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class SlowBodyTests(GatewayCluster cluster)
{
    [Fact]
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
}
