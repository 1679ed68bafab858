using System.Net;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class ProofTests(GatewayCluster cluster)
{
    [Fact]
    public async Task A_feed_has_old_and_new_messages_and_each_has_a_receipt_with_a_time()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        string topic = $"/topics/{gateway.Name}";
        await gateway.PostAsync(topic, "old");
        await using Stream feed = await gateway.Http.GetStreamAsync($"{topic}/proofs");
        ExportReader reader = new(feed, gateway.Client.Cluster.Committee);

        Assert.Equal("old", reader.ReadNext()![0].GetText());
        await gateway.PostAsync(topic, "new");
        Delivery next = reader.ReadNext()![0];
        Assert.Equal("new", next.GetText());

        string batch = $"{topic}/receipts/{next.Stream}:{next.Sequence}";
        using MemoryStream receipt = new(await gateway.Http.GetByteArrayAsync($"{batch}:0?timestamp"));
        Assert.NotNull(new ReceiptReader(receipt, gateway.Client.Cluster.Committee).ReadNext()!.ExistedByMs);
        foreach ((string expected, int status) in new[] { (gateway.Name, 200), ("other", 422) })
        {
            using ByteArrayContent file = new(receipt.ToArray());
            using HttpResponseMessage verdict = await gateway.Http.PostAsync($"/verify?topic={expected}", file);
            Assert.Equal(status, (int)verdict.StatusCode);
        }

        Assert.Equal(HttpStatusCode.NotFound, await StatusAsync(gateway, $"{batch}:1"));
        Assert.Equal(HttpStatusCode.BadRequest, await StatusAsync(gateway, $"{topic}/receipts/7"));
        Assert.Equal(HttpStatusCode.BadRequest, await StatusAsync(gateway, $"{topic}/proofs?cursor=AAAA"));
    }

    [Fact]
    public async Task A_public_topic_gives_only_proofs_to_any_page_within_the_limit_of_its_address()
    {
        await using LocalGateway gateway = await cluster.StartAsync(
            options => options with { PublicTopics = [new Topic("open")], Limits = new() { PublicPerAddress = 1 } });

        using HttpResponseMessage feed = await gateway.Http.GetAsync("/topics/open/proofs", HttpCompletionOption.ResponseHeadersRead);

        Assert.Equal(["*"], feed.EnsureSuccessStatusCode().Headers.GetValues("Access-Control-Allow-Origin"));
        Assert.Equal(HttpStatusCode.TooManyRequests, await StatusAsync(gateway, "/topics/open/proofs"));
        Assert.Equal(HttpStatusCode.NotFound, await StatusAsync(gateway, "/topics/closed/proofs"));
        Assert.Equal(HttpStatusCode.NotFound, await gateway.PostAsync("/topics/open", "forged"));
    }

    [Fact]
    public async Task One_address_cannot_take_the_second_half_of_the_connections()
    {
        await using LocalGateway gateway = await cluster.StartAsync(
            options => options with { PublicTopics = [new Topic("open")], Limits = new() { PublicPerAddress = 1, Connections = 2 } });

        using HttpResponseMessage feed = await gateway.Http.GetAsync("/topics/open/proofs", HttpCompletionOption.ResponseHeadersRead);

        Assert.Equal(HttpStatusCode.OK, feed.StatusCode);
        await Assert.ThrowsAsync<HttpRequestException>(() => StatusAsync(gateway, "/topics/closed/proofs"));
    }

    private static async Task<HttpStatusCode> StatusAsync(LocalGateway gateway, string path)
    {
        using HttpResponseMessage answer = await gateway.Http.GetAsync(path, HttpCompletionOption.ResponseHeadersRead);
        return answer.StatusCode;
    }
}
