using Bft.Amqp.Tests.Support;
using static Bft.Gateway.Tests.Amqp.AmqpSteps;

namespace Bft.Gateway.Tests.Amqp;

/// <summary>G3: a lone message is confirmed with its certificate, and no client can tell that it was not routed yet.</summary>
public sealed class EarlyConfirmTests
{
    [Fact]
    public async Task G3_another_connection_finds_counts_and_purges_what_was_confirmed_and_a_later_binding_gets_none_of_it()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw"], Groups = [] });
        await using LocalGateway gateway = new(witnesses, "gw", options => options.WithAmqp("jobs"));
        await gateway.StartAsync();
        using RawAmqp sender = await gateway.OpenAmqpAsync(), other = await gateway.OpenAmqpAsync();
        await other.DeclareAsync("q");
        await other.BindAsync("q", "amq.fanout", "");
        for (int round = 0; round < 10; round++)
        {
            await sender.ConfirmAsync(Publish("amq.fanout", "", "taken"));
            await other.SendAsync(1, new Command("basic.get", ("queue", "q"), ("no-ack", true)));
            Assert.Equal("taken", (await other.ExpectAsync(1, "basic.get-ok")).Text());

            await sender.ConfirmAsync(Publish("amq.fanout", "", "purged"));
            Assert.Equal(1, (await other.CallAsync(1, new Command("queue.purge", ("queue", "q")))).Arguments.Number("message-count"));
        }

        await other.DeclareAsync("late");
        await sender.ConfirmAsync(Publish("amq.fanout", "", "before the binding"));
        await other.BindAsync("late", "amq.fanout", "");
        Assert.Equal((1, 0), (await other.DeclareAsync("q"), await other.DeclareAsync("late")));
    }

    [Fact]
    public async Task G3_a_consumer_that_comes_after_the_confirms_gets_the_higher_priority_first()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw"], Groups = [] });
        await using LocalGateway gateway = new(witnesses, "gw", options => options.WithAmqp("jobs"));
        await gateway.StartAsync();
        using RawAmqp sender = await gateway.OpenAmqpAsync();
        await sender.DeclareAsync("q", ("x-max-priority", 5));
        for (int round = 0; round < 5; round++)
        {
            using RawAmqp other = await gateway.OpenAmqpAsync();
            await sender.ConfirmAsync(Publish("", "q", "low"));
            await sender.ConfirmAsync(Publish("", "q", "high") with { Properties = [("priority", 5)] });
            await other.CallAsync(1, new Command("basic.consume", ("queue", "q"), ("consumer-tag", "c"), ("no-ack", true)));

            Assert.Equal("high", (await other.ExpectAsync(1, "basic.deliver")).Text());
            Assert.Equal("low", (await other.ExpectAsync(1, "basic.deliver")).Text());
            await other.CallAsync(1, new Command("basic.cancel", ("consumer-tag", "c")));
        }
    }

    [Fact]
    public async Task G3_a_consumer_that_comes_or_goes_after_the_confirms_does_not_change_where_they_went()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw"], Groups = [] });
        await using LocalGateway gateway = new(witnesses, "gw", options => options.WithAmqp("jobs"));
        await gateway.StartAsync();
        using RawAmqp sender = await gateway.OpenAmqpAsync(), other = await gateway.OpenAmqpAsync();
        await other.DeclareAsync("q");
        await other.DeclareAsync("unrouted");
        await other.BindAsync("unrouted", "amq.fanout", "");
        await other.CallAsync(1, new Command(
            "exchange.declare", ("exchange", "x"), ("type", "fanout"), ("arguments", new Table { ("alternate-exchange", "amq.fanout") })));
        for (int round = 0; round < 5; round++)
        {
            await sender.ConfirmAsync(Publish("", "q", "at once or never") with { Properties = [("expiration", "0")] });
            await other.CallAsync(1, new Command("basic.consume", ("queue", "q"), ("consumer-tag", "late"), ("no-ack", true)));
            await sender.ConfirmAsync(Publish("", "q", "next"));
            Assert.Equal("next", (await other.ExpectAsync(1, "basic.deliver")).Text());
            await other.CallAsync(1, new Command("basic.cancel", ("consumer-tag", "late")));

            await other.CallAsync(1, new Command("queue.declare", ("queue", "brief"), ("auto-delete", true)));
            await other.BindAsync("brief", "x", "");
            await other.CallAsync(1, new Command("basic.consume", ("queue", "brief"), ("consumer-tag", "last"), ("no-ack", true)));
            await sender.ConfirmAsync(Publish("x", "", "before the cancel"));
            await other.SendAsync(1, new Command("basic.cancel", ("consumer-tag", "last")));
            await other.ExpectAsync(1, "basic.deliver");
            await other.ExpectAsync(1, "basic.cancel-ok");
        }

        Assert.Equal(0, await other.DeclareAsync("unrouted"));
    }

    [Fact]
    public async Task G3_a_dead_letter_does_not_overtake_messages_that_were_confirmed_before_its_rejection()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw"], Groups = [] });
        await using LocalGateway gateway = new(witnesses, "gw", options => options.WithAmqp("jobs"));
        await gateway.StartAsync();
        using RawAmqp client = await gateway.OpenAmqpAsync();
        await client.DeclareAsync("q");
        await client.DeclareAsync("source", ("x-dead-letter-exchange", ""), ("x-dead-letter-routing-key", "q"));
        await client.ConfirmAsync(Publish("", "source", "dead"));
        await client.SendAsync(1, new Command("basic.get", ("queue", "source")));
        await client.ExpectAsync(1, "basic.get-ok");

        // The get has paused the early confirms.
        await Task.Delay(150);
        string[] texts = [.. Enumerable.Range(0, 6).Select(number => $"{number}")];
        foreach (string text in texts)
        {
            await client.ConfirmAsync(Publish("", "q", text));
        }

        await client.SendAsync(1, new Command("basic.reject", ("delivery-tag", 1L)));
        await client.CallAsync(1, new Command("basic.consume", ("queue", "q"), ("consumer-tag", "c"), ("no-ack", true)));
        foreach (string text in texts.Append("dead"))
        {
            Assert.Equal(text, (await client.ExpectAsync(1, "basic.deliver")).Text());
        }
    }

    [Fact]
    public async Task G3_each_message_gets_one_answer_in_order_when_lone_ones_and_bursts_and_rejections_mix()
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw"], Groups = [] });
        await using LocalGateway gateway = new(witnesses, "gw", options => options.WithAmqp("jobs"));
        await gateway.StartAsync();
        using RawAmqp sender = await gateway.OpenAmqpAsync();
        await sender.DeclareAsync("q");
        await sender.DeclareAsync("full", ("x-max-length", 0), ("x-overflow", "reject-publish"));
        Random lot = new(1);
        List<string> sent = [], answered = [];
        for (int round = 0; round < 30; round++)
        {
            string[] queues = [.. Enumerable.Range(0, lot.Next(3) == 0 ? 4 : 1).Select(_ => lot.Next(4) == 0 ? "full" : "q")];
            sent.AddRange(queues);
            await sender.SendAsync(1, [.. queues.Select(queue => Publish("", queue, "job"))]);
            while (answered.Count < sent.Count)
            {
                Command answer = await sender.ExpectAsync(1, sent[answered.Count] == "q" ? "basic.ack" : "basic.nack");
                long count = answer.Arguments.Number("delivery-tag") - answered.Count;
                Assert.InRange(count, 1, answer.Arguments.Is("multiple") ? 4 : 1);
                answered.AddRange(Enumerable.Repeat(sent[answered.Count], (int)count));
            }
        }

        Assert.Equal(sent, answered);
        Assert.Equal(sent.Count(queue => queue == "q"), await sender.DeclareAsync("q"));
    }
}
