using Bft.Amqp.Tests.Support;
using static Bft.Gateway.Tests.Amqp.AmqpSteps;

namespace Bft.Gateway.Tests.Amqp;

[Trait("Category", "Long")]
public sealed class BlockedClientTests
{
    [Fact]
    public async Task A_worker_that_has_gone_frees_its_job_and_its_queue_while_its_results_still_wait_for_a_quorum()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw"], Groups = [] });
        await using LocalGateway gateway = new(witnesses, "gw", options => options.WithAmqp("jobs"));
        await gateway.StartAsync();
        using RawAmqp worker = await gateway.OpenAmqpAsync(), heir = await gateway.OpenAmqpAsync();
        Command exclusive = new("queue.declare", ("queue", "own"), ("exclusive", true));
        await worker.CallAsync(1, exclusive);
        await heir.DeclareAsync("q");
        await heir.ConfirmAsync(Publish("", "q", "job"));
        await worker.ConsumeAsync("q", acks: true);
        Command ack = new("basic.ack", ("delivery-tag", (await worker.NextAsync()).Arguments["delivery-tag"]));
        await heir.ConsumeAsync("q");
        await Task.WhenAll(witnesses.StopWitnessAsync(0), witnesses.StopWitnessAsync(1));

        // The gateway reads nothing behind the binding until the first result is certified.
        Command bind = new("queue.bind", ("queue", "own"), ("exchange", "amq.fanout"));
        await worker.SendAsync(1, Publish("", "q", "first"), bind, ack, Publish("", "q", "second"));
        await gateway.LogsAsync("no quorum of witnesses answers");
        worker.Dispose();

        Command job = await heir.NextAsync();
        Assert.Equal(("job", true), (job.Text(), job.Arguments.Is("redelivered")));
        await heir.CallAsync(1, exclusive);
        await witnesses.StartWitnessAsync(0);
        Assert.Equal(("first", "second"), ((await heir.NextAsync()).Text(), (await heir.NextAsync()).Text()));
    }
}
