using Bft.Gateway.Amqp;

namespace Bft.Gateway.Tests.Amqp;

/// <summary>The rules of queues that depend on the clock or on the gateway's memory.</summary>
public sealed class QueueRuleTests
{
    private static readonly (string, FieldValue)[] ToDead =
        [("x-dead-letter-exchange", FieldValue.Of("")), ("x-dead-letter-routing-key", FieldValue.Of("dead"))];

    [Fact]
    public void Messages_expire_at_whichever_reading_of_the_clock_their_time_ends()
    {
        for (int timeToLive = 1; timeToLive <= 30; timeToLive++)
        {
            SimulatedHost simulated = new(new(1), new Limits());
            MessageQueue dead = simulated.Declare("dead");
            simulated.Declare("q", [.. ToDead, ("x-message-ttl", FieldValue.Of(timeToLive))]);
            simulated.MsPerReading = 1;
            simulated.Fill("q", count: 3);

            simulated.Now += 1000;
            simulated.Settle();

            Assert.Equal(3, dead.Store.Ready);
        }
    }

    [Fact]
    public void A_dead_letter_with_many_routing_keys_still_fits_a_frame()
    {
        FieldValue keys = FieldValue.Of(Enumerable.Range(0, 500).Select(number => FieldValue.Of($"{number,200}")));
        Content original = new("x", "key", BasicProperties.None.With(FieldTable.Of(("CC", keys))), default);

        Content letter = new DeathHistory([new("q", DeathCause.Expired, 1, null, null, 1)], "dead", null).ApplyTo(original);

        Assert.InRange(letter.Properties.Bytes.Length, original.Properties.Bytes.Length, Frame.BytesMax - 20);
    }

    /// <summary>The comparison with RabbitMQ leaves this field out, because RabbitMQ sometimes forgets it.</summary>
    [Fact]
    public void A_dead_letter_has_its_expiration_only_in_the_history()
    {
        Content original = new("x", "key", BasicProperties.None.With(Property.Expiration, "500"u8.ToArray()), default);

        Content letter = new DeathHistory([new("q", DeathCause.Expired, 1, null, null, 1)], "dead", null).ApplyTo(original);

        Assert.Null(letter.TimeToLiveMs);
        Assert.Equal("500", letter.Properties.Headers["x-death"]?.Items.Single().Table?["original-expiration"]?.Text);
    }

    [Fact]
    public void Declarations_are_refused_before_they_block_the_publishers()
    {
        SimulatedHost simulated = new(new(1), new Limits());
        (VirtualHost host, MessageQueue queue) = (simulated.Host, simulated.Declare("q"));
        host.Budget.SavedBytesMax = 250_000;
        FieldTable arguments = FieldTable.Of(("a", FieldValue.Of(new string('x', 20_000))));

        Assert.Throws<AmqpException>(() =>
        {
            for (int number = 0; number < 1000; number++)
            {
                Exchange source = host.Topology.FindExchange("amq.direct")!;
                host.Topology.Add(new Binding(host.Saved.NextNumber(), source, queue, $"{number}", arguments));
                simulated.Commit();
            }
        });

        Assert.InRange(host.Budget.Fill, 0.1, 0.8);
    }

    [Fact]
    public void Consumers_that_take_one_message_leave_the_memory_to_the_others()
    {
        SimulatedHost simulated = new(new(1), new Limits { CachedBytes = 2_000_000 });
        string[] names = [.. Enumerable.Range(0, 20).Select(number => simulated.Declare($"q{number}").Name)];
        Array.ForEach(names, name => simulated.Fill(name, count: 300));
        simulated.Commit();
        simulated.Start();
        ChannelState channel = new(new ConnectionState(simulated.Host, new Outbox(new())), 1);
        channel.SetPrefetch(1, isForChannel: false);

        foreach (MessageQueue queue in simulated.Host.Topology.AllQueues)
        {
            channel.Consume(new QueueConsumer(channel, queue, queue.Name) { NeedsAck = true });
            simulated.Settle();
        }

        Assert.Equal(names.Length, simulated.Host.Budget.Unacked);
        Assert.InRange(simulated.Host.Budget.ReadAheadBytes, 500_000, 1_000_000);
    }

    [Fact]
    public void Dead_letters_do_not_wait_for_a_consumer_that_is_faster_than_the_witnesses()
    {
        SimulatedHost simulated = new(new(1), new Limits());
        simulated.Declare("dead");
        simulated.Declare("q", ToDead);
        simulated.Fill("q", count: 300);
        simulated.Commit();
        simulated.Start();
        VirtualHost host = simulated.Host;
        ChannelState channel = new(new ConnectionState(host, new Outbox(new())), 1);
        channel.Consume(new QueueConsumer(channel, host.Topology.FindQueue("q")!, "tag") { NeedsAck = true });
        host.Pump();
        simulated.Fetch();
        host.Pump();
        List<UnackedDelivery> delivered = channel.Unacked.TakeAll();

        channel.Settle(delivered, Settlement.Reject);
        host.Pump();

        Assert.InRange(delivered.Count, 1, 100);
        Assert.Equal(delivered.Count, host.Topology.FindQueue("dead")!.Store.Ready);
    }

    [Fact]
    public void A_rejection_that_waits_for_a_certificate_outlives_its_queue()
    {
        SimulatedHost simulated = new(new(1), new Limits());
        (MessageQueue dead, MessageQueue queue) = (simulated.Declare("dead"), simulated.Declare("q", ToDead));
        SettlementOrder order = PublishAndSettle(simulated, queue, Settlement.Reject);

        simulated.Host.Topology.Delete(queue);
        order.OnCertified();
        simulated.Settle();

        Assert.Equal(1, dead.Store.Ready);
    }

    [Fact]
    public void An_ack_whose_result_is_never_certified_counts_as_no_failed_delivery()
    {
        SimulatedHost simulated = new(new(1), new Limits());
        MessageQueue queue =
            simulated.Declare("q", ("x-queue-type", FieldValue.Of("quorum")), ("x-delivery-limit", FieldValue.Of(0)));

        PublishAndSettle(simulated, queue, Settlement.Ack).OnAbandoned();

        Assert.True(queue.Store.Peek() is { IsRedelivered: true, Returns: 0 });
    }

    [Fact]
    public void A_quorum_queue_has_the_default_limit_of_deliveries_only_where_that_deletes_nothing()
    {
        SimulatedHost simulated = new(new(1), new Limits());
        (string, FieldValue) quorum = ("x-queue-type", FieldValue.Of("quorum"));

        Assert.Equal(20, simulated.Declare("a", [quorum, .. ToDead]).Settings.ReturnsMax);
        Assert.Null(simulated.Declare("b", [quorum, .. ToDead, ("x-delivery-limit", FieldValue.Of(-1))]).Settings.ReturnsMax);
        Assert.Null(simulated.Declare("c", quorum).Settings.ReturnsMax);
        Assert.Empty(simulated.Declare("d", ToDead).Settings.Ignored);
    }

    private static SettlementOrder PublishAndSettle(SimulatedHost simulated, MessageQueue queue, Settlement settlement)
    {
        simulated.Fill(queue.Name, count: 1);
        ChannelState channel = new(new ConnectionState(simulated.Host, new Outbox(new())), 1);
        channel.Get(queue, queue.Store.Peek()!, needsAck: true);
        SettlementOrder order = channel.Connection.Settlements;
        order.OnPublished();
        order.Settle(channel, channel.Unacked.TakeAll(), settlement);
        return order;
    }
}
