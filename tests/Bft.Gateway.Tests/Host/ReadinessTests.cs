using System.Net;

namespace Bft.Gateway.Tests;

[Trait("Category", "Long")]
public sealed class ReadinessTests
{
    [Fact]
    public async Task Without_a_quorum_the_gateway_waits_for_its_state_and_does_not_listen()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw"], Groups = [] });
        await Task.WhenAll(witnesses.StopWitnessAsync(0), witnesses.StopWitnessAsync(1));
        await using LocalGateway gateway = new(witnesses, "gw", options => options);

        Task starting = gateway.StartAsync();
        await gateway.LogsAsync("Waiting for a quorum");

        Assert.False(starting.IsCompleted);
        await witnesses.StartWitnessAsync(0);
        await starting;
        await gateway.LogsAsync("ready on");
        Assert.Equal(HttpStatusCode.OK, await gateway.PostAsync("/topics/gw", "x"));
    }
}
