using System.Net;

namespace Bft.Gateway.Tests;

[Trait("Category", "Long")]
public sealed class ReadinessTests
{
    [Fact]
    public async Task Without_a_quorum_the_gateway_does_not_say_ready_and_lets_an_EventSource_try_again()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw"], Groups = [] });
        await Task.WhenAll(witnesses.StopWitnessAsync(0), witnesses.StopWitnessAsync(1));
        await using LocalGateway gateway = new(witnesses, "gw", options => options);
        await gateway.StartAsync();

        using HttpResponseMessage plain = await gateway.Http.GetAsync("/topics/gw");
        gateway.Http.DefaultRequestHeaders.Accept.Add(new("text/event-stream"));

        Assert.Equal(HttpStatusCode.ServiceUnavailable, plain.StatusCode);
        Assert.StartsWith("retry: 1000\n", await gateway.Http.GetStringAsync("/topics/gw"), StringComparison.Ordinal);
        Assert.DoesNotContain("ready on", gateway.Log, StringComparison.Ordinal);
        await witnesses.StartWitnessAsync(0);
        await gateway.LogsAsync("ready on");
        Assert.Equal(HttpStatusCode.OK, await gateway.PostAsync("/topics/gw", "x"));
    }
}
