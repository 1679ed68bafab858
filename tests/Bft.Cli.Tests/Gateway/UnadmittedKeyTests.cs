using System.Net;
using Bft.Cli.Processes;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Gateway;

[Trait("Category", "CI")]
public sealed class UnadmittedKeyTests
{
    [Fact]
    public async Task A_gateway_refuses_a_named_topic_and_otherwise_stays_healthy_until_its_key_is_added()
    {
        using TestCluster cluster = new();
        await cluster.StartAsync(0, 1, 2, 3);

        // Witnesses that have just started may answer too late, and then the gateway waits for them instead of exiting.
        await cluster.OkAsync("publish", "warm", "one");
        await cluster.OkAsync("identity", "late", "--out", cluster["late"]);
        string key = Path.Combine(cluster["late"], "identity.key");
        Assert.Equal(10, (await cluster.RunAsync("gateway", "--http", "127.0.0.1:0", "--topic", "t", "-i", key)).ExitCode);

        string address = $"127.0.0.1:{FreePorts.Take(1)[0]}";
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        using CancellationTokenSource limit = new(TimeSpan.FromMinutes(2));
        using TestGateway gateway = new(cluster, "--topic", "t*", "-i", key, "--metrics", address);
        Task starting = gateway.StartAsync();
        while (await StatusOfAsync("healthz") != HttpStatusCode.OK)
        {
            await Task.Delay(100, limit.Token);
        }

        Assert.Equal(HttpStatusCode.ServiceUnavailable, await StatusOfAsync("readyz"));
        await cluster.OkAsync("client", "add", "late", "--out", cluster["late"]);
        await starting;
        Assert.Equal(HttpStatusCode.OK, await StatusOfAsync("healthz"));

        async Task<HttpStatusCode?> StatusOfAsync(string page)
        {
            try
            {
                using HttpResponseMessage response = await http.GetAsync(new Uri($"http://{address}/{page}"), limit.Token);
                return response.StatusCode;
            }
            catch (HttpRequestException)
            {
                return null;
            }
        }
    }
}
