using System.Net;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class OnlyPublicTests(GatewayCluster cluster)
{
    [Fact]
    public async Task A_gateway_with_only_public_topics_serves_their_proofs_and_writes_no_state()
    {
        await using LocalGateway gateway = await cluster.StartAsync(
            options => options with { Topics = [], Mqtt = null, PublicTopics = [new Topic("only-public")] });
        await using BftClient other = cluster.Witnesses.Connect("other");
        await using Publisher publisher = await other.OpenPublisherAsync(new Topic("only-public"));
        PublishedMessage published = await publisher.PublishAsync(TestMessages.Of("", "x"));

        using HttpResponseMessage receipt = await gateway.Http.GetAsync($"/topics/only-public/receipts/{published.MessagePosition}");
        Assert.Equal(HttpStatusCode.OK, receipt.StatusCode);
        Assert.Equal(HttpStatusCode.NotFound, await gateway.PostAsync("/topics/only-public", "y"));
        using HttpResponseMessage misspelt = await gateway.Http.GetAsync("/topics/only-pubilc/proofs");
        Assert.Equal((HttpStatusCode.NotFound, "*"), (misspelt.StatusCode, misspelt.Headers.GetValues("Access-Control-Allow-Origin").Single()));

        await gateway.StopAsync();
        Assert.Contains("ready on", gateway.Log, StringComparison.Ordinal);
        Assert.Null((await gateway.SavedAsync()).Writer);
    }
}
