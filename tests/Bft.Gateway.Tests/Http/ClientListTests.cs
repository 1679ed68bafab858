using System.Net;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Json.Nodes;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class ClientListTests(GatewayCluster cluster)
{
    [Fact]
    public async Task Sessions_and_cursors_are_listed_with_their_age_and_size_and_stay_removed()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using (RawMqtt gone = await gateway.ConnectAsync("../gone", isDurable: true))
        {
            await gone.SubscribeAsync($"{gateway.Name}/#");
        }

        (await gateway.Http.GetAsync($"topics/{gateway.Name}?cursor=old", HttpCompletionOption.ResponseHeadersRead)).Dispose();
        await gateway.RestartAsync();
        using RawMqtt live = await gateway.ConnectAsync("live");
        await live.SubscribeAsync($"{gateway.Name}/#");
        await live.PublishAsync(gateway.Packet("a", "one"));
        JsonNode[] clients = await ListAsync(gateway, "");
        for (int look = 0; (int)clients[1]["queuedMessages"]! == 0 && look < 600; look++)
        {
            await Task.Delay(100);
            clients = await ListAsync(gateway, "");
        }

        Assert.Equal(["cursor/:old", "mqtt/../gone", "mqtt/live"], clients.Select(client => (string)client["id"]!));
        Assert.Equal((1, 1), ((int)clients[1]["readers"]!, (int)clients[1]["queuedMessages"]!));
        Assert.Equal(gateway.Name, (string)clients[0]["behindIn"]![0]!);
        Assert.Equal([true, true, false], clients.Select(client => client["lastSeen"] is not null));
        Assert.StartsWith("127.0.0.1:", (string)clients[2]["address"]!, StringComparison.Ordinal);
        Assert.Equal("mqtt/live", (string)Assert.Single(await ListAsync(gateway, "prefix=mqtt/&after=mqtt/../gone"))["id"]!);

        foreach (JsonNode client in clients)
        {
            Assert.Equal(HttpStatusCode.NoContent, await RemoveAsync(gateway, (string)client["id"]!));
        }

        Assert.Equal(HttpStatusCode.NotFound, await RemoveAsync(gateway, "mqtt/live"));
        await gateway.RestartAsync();
        Assert.Empty(await ListAsync(gateway, ""));
    }

    [Fact]
    public async Task Only_an_operator_lists_or_removes_clients()
    {
        UserFile users = UserFile.Parse(
            $"users: [{{name: app, password: '{UserTests.Secret}', read: ['*']}}, {{name: ops, password: '{UserTests.Secret}', operator: true}}]", "users.yaml");
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Users = users });

        LogIn("app");
        using HttpResponseMessage stream = await gateway.Http.GetAsync($"topics/{gateway.Name}?cursor=own", HttpCompletionOption.ResponseHeadersRead);
        using HttpResponseMessage refused = await gateway.Http.GetAsync("clients");
        Assert.Equal((HttpStatusCode.Forbidden, HttpStatusCode.Forbidden), (refused.StatusCode, await RemoveAsync(gateway, "cursor/app:own")));

        LogIn("ops");
        Assert.Equal(["app", "app"], (await ListAsync(gateway, "")).Select(client => (string)client["user"]!));
        Assert.Equal(HttpStatusCode.NoContent, await RemoveAsync(gateway, "cursor/app:own"));
        Assert.Equal(HttpStatusCode.NoContent, await RemoveAsync(gateway, "events/1"));
        await stream.Content.ReadAsStringAsync().WaitAsync(TimeSpan.FromMinutes(1));
        Assert.Empty(await ListAsync(gateway, ""));

        void LogIn(string name) => gateway.Http.DefaultRequestHeaders.Authorization =
            new AuthenticationHeaderValue("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"{name}:secret")));
    }

    private static async Task<JsonNode[]> ListAsync(LocalGateway gateway, string query) =>
        [.. JsonNode.Parse(await gateway.Http.GetStringAsync($"clients?{query}"))!["clients"]!.AsArray().OfType<JsonNode>()];

    private static async Task<HttpStatusCode> RemoveAsync(LocalGateway gateway, string id)
    {
        using HttpResponseMessage answer = await gateway.Http.DeleteAsync($"clients?id={Uri.EscapeDataString(id)}");
        return answer.StatusCode;
    }
}
