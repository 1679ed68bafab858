using Bft.Gateway.Amqp;

namespace Bft.Gateway.Tests.Amqp;

/// <summary>Dead letters that multiply come to an end, stay within the memory, and leave time for other queues.</summary>
[Trait("Category", "CI")]
public sealed class DeadLetterStormTests
{
    private const int Delayed = 500;
    private static readonly (string, FieldValue) KeepsNone = ("x-max-length", FieldValue.Of(0));
    private static readonly (string, FieldValue) KeepsForASecond = ("x-message-ttl", FieldValue.Of(1000));

    private SimulatedHost _simulated = Start(new Limits());

    private VirtualHost Host => _simulated.Host;

    private long Omitted => DroppedFor("dead-letter-copies");

    /// <summary>Up to eight queues, these are all paths through the circle, as in RabbitMQ.</summary>
    [Theory]
    [InlineData(2, 1 + 1, 0)]
    [InlineData(5, 1 + 4 + 12 + 24 + 24, 0)]
    [InlineData(10, 1 + 9 + 72 + 504 + 3024, 3024 * 5)]
    [InlineData(200, 1 + 199, 199 * 198)]
    public void A_circle_ends_and_counts_the_copies_that_it_leaves_out(int queues, int deaths, int omitted)
    {
        Declare("x", queues, To("x"), KeepsNone);
        Bind("x", _simulated.Declare("log"));

        Publish("x0", 1);
        _simulated.Settle();

        Assert.Equal((deaths, omitted), (ReadyIn("log"), Omitted));
    }

    [Fact]
    public void Restarts_do_not_let_a_circle_begin_again()
    {
        _simulated = Start(new Limits { DeadLetterCopies = 100 });
        Declare("x", 10, To("x"), KeepsForASecond);
        Bind("x", _simulated.Declare("log"));
        Publish("x0", 1);

        for (int second = 0; second < 4; second++)
        {
            _simulated.Commit();
            _simulated.Start();
            PassASecond();
        }

        Assert.Equal(1 + 9 + 72, Host.Topology.AllQueues.Sum(queue => queue.Store.Ready));
    }

    [Theory]
    [InlineData(10_000, 256)]
    [InlineData(128, 256)]
    [InlineData(127, 0)]
    public void A_chain_that_doubles_its_letters_ends_at_the_limit(int limit, int arrived)
    {
        _simulated = Start(new Limits { DeadLetterCopies = limit });
        foreach (char layer in "abcdefgh")
        {
            Declare($"{layer}", 2, To($"{(char)(layer + 1)}"), KeepsNone);
        }

        Declare("i", 2);

        Publish("a0", 1);
        _simulated.Settle();

        Assert.Equal((arrived, arrived == 0), (ReadyIn("i0") + ReadyIn("i1"), Omitted > 0));
    }

    [Fact]
    public void One_wide_fan_out_is_never_limited()
    {
        _simulated = Start(new Limits { DeadLetterCopies = 1 });
        _simulated.Declare("delay", To("device"), KeepsNone);
        Declare("device", 300, To("dead"), KeepsNone);
        Declare("dead", 2);

        Publish("delay", 1);
        _simulated.Settle();

        Assert.Equal((300, 300, 0), (ReadyIn("dead0"), ReadyIn("dead1"), DroppedFor("")));
    }

    [Fact]
    public void A_job_may_be_rejected_and_retried_through_a_fan_out_without_end()
    {
        MessageQueue work = Declare("work", 1, To("retry"))[0];
        Declare("retry", 1, To("work"), KeepsNone);
        Bind("retry", _simulated.Declare("audit", To("archive"), KeepsNone));
        Declare("archive", 1);
        Publish(work.Name, 1);

        for (int attempt = 0; attempt < 50; attempt++)
        {
            Take(work, Settlement.Reject);
        }

        Assert.Equal((1, 50), (work.Store.Ready, ReadyIn("archive0")));
    }

    [Fact]
    public void Another_queue_delivers_at_once_and_pays_little_during_a_storm()
    {
        Declare("x", 100, To("x"), KeepsNone);
        MessageQueue other = _simulated.Declare("other");
        Publish(other.Name, 50);
        Publish("x0", 20);
        Host.Pump();
        (ChannelState channel, long before) = (OpenChannel(), Host.Scheduler.Effort);

        channel.Consume(new QueueConsumer(channel, other, "tag") { NeedsAck = true });
        Host.Pump();

        Assert.Equal((50, true), (other.Store.Taken, Host.Scheduler.HasWork));
        Assert.InRange(Host.Scheduler.Effort - before, 50, 500);
    }

    [Fact]
    public void A_storm_in_a_circle_does_not_block_the_publishers()
    {
        _simulated = Start(new Limits { IndexBytes = 1_000_000 });
        Declare("x", 10, To("x"), KeepsForASecond);
        Publish("x0", 50);

        for (int second = 0; second < 10; second++)
        {
            PassASecond();
            Assert.False(Host.Room.IsNearlyFull);
        }

        Assert.Equal(0, Host.Budget.IndexBytes);
    }

    /// <summary>With 40,000 bytes, the first queue alone is over the limit, as after a start with a lower one.</summary>
    [Theory]
    [InlineData(100_000)]
    [InlineData(40_000)]
    public void Letters_for_several_queues_wait_for_room_and_none_is_lost(int indexBytes)
    {
        MessageQueue[] targets = Overfill(indexBytes);
        Assert.Equal(["delay"], _simulated.Held);
        Assert.InRange(targets.Sum(target => target.Store.Ready), Page.MessagesMax, Page.MessagesMax + targets.Length);

        for (int round = 0; round < Delayed; round++)
        {
            Array.ForEach(targets, target => Take(target, Settlement.Ack));
        }

        Assert.Equal((0, 0, 0), (Host.Budget.IndexBytes, Host.WaitingLetters, DroppedFor("")));
    }

    [Fact]
    public void A_queue_whose_letters_wait_for_room_answers_a_get_and_can_be_purged()
    {
        MessageQueue[] targets = Overfill();
        MessageQueue delay = Host.Topology.FindQueue("delay")!;
        long held = delay.Unacked;

        Assert.True(delay.TryPeek(out QueuedMessage? head));
        Assert.Null(head);
        delay.Purge();
        Array.ForEach(targets, target => target.Purge());
        _simulated.Settle();

        Assert.Equal((0, 0, held), (Host.Budget.IndexBytes, Host.WaitingLetters, DroppedFor("purged")));
    }

    [Fact]
    public void The_letters_of_a_deleted_queue_wait_for_room_and_none_is_lost()
    {
        MessageQueue[] targets = Overfill(40_000);
        MessageQueue delay = Host.Topology.FindQueue("delay")!;
        Host.Budget.SavedBytesMax = 1;
        _simulated.Commit();
        long owed = delay.Unacked + ReadyIn("x0");

        Host.Topology.Delete(delay);
        _simulated.SettleAndCommit();
        Assert.True(Assert.Single(Host.Topology.DeletedQueues).DeadLetters.IsHeld);
        for (int round = 0; round < owed; round++)
        {
            Array.ForEach(targets, target => Take(target, Settlement.Ack));
        }

        Assert.Equal((0, 0, 0), (Host.Topology.DeletedQueues.Count, Host.Budget.IndexBytes, DroppedFor("")));
    }

    /// <summary>Each letter names another queue, so it is far larger than the message was.</summary>
    [Theory]
    [InlineData(false, 1.3)]
    [InlineData(true, 1.6)]
    [Trait("Category", "Long")]
    public void Letters_for_one_queue_keep_the_state_within_its_retention_and_none_is_lost(bool areTaken, double fillMax)
    {
        MessageQueue dead = Declare("dead", 1)[0];
        foreach (MessageQueue queue in Declare(new string('q', 200), 300, To("dead"), KeepsForASecond))
        {
            Publish(queue.Name, 30);
        }

        _simulated.Commit();
        Host.Budget.SavedBytesMax = 2 * Host.Saved.State.Bytes;
        _simulated.Now += 1000;
        List<QueuedMessage> taken = [];
        for (_simulated.SettleAndCommit(); areTaken && dead.Store.Peek() is { } letter; _simulated.SettleAndCommit())
        {
            dead.OnDelivered(letter, needsAck: true);
            taken.Add(letter);
        }

        _simulated.Commit();
        Assert.InRange(Host.Budget.Fill, 1, fillMax);
        taken.ForEach(letter => dead.Settle(letter, Settlement.Requeue));
        Assert.Equal((9000, 0, 0), (Drain(dead), Host.WaitingLetters, DroppedFor("")));
    }

    [Fact]
    public void A_queue_and_its_retry_queue_do_not_wait_for_each_other()
    {
        _simulated = Start(new Limits { IndexBytes = 4000 });
        MessageQueue work = Declare("work", 1, To("retry"))[0];
        Publish(Declare("retry", 1, To("work"), KeepsForASecond)[0].Name, 3 * Delayed);
        PassASecond();
        Assert.Equal(Page.MessagesMax, work.Store.Ready);

        for (int job = 0; job < Delayed; job++)
        {
            Take(work, Settlement.Reject);
        }

        Assert.Equal(["retry0", "work0"], _simulated.Held.Order());
        Assert.Equal(3 * Delayed, Drain(work));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Rejections_that_wait_for_room_take_little_of_it_and_do_not_stop_the_deliveries(bool consumes)
    {
        const int Jobs = 8000;
        _simulated = Start(new Limits { IndexBytes = 100_000 });
        (MessageQueue work, MessageQueue[] dead) = (Declare("work", 1, To("dead"))[0], Declare("dead", 2));
        Publish(work.Name, Jobs);
        RejectAll();
        Assert.Equal(0, work.Store.Ready);
        Assert.InRange(Host.Budget.Fill, 1, 2);

        long letters = 0;
        for (; dead[0].Store.Ready > 0; RejectAll())
        {
            letters += dead[0].Store.Ready;
            Array.ForEach(dead, queue => queue.Purge());
        }

        Assert.Equal((Jobs, 0), (letters, DroppedFor("")));

        void RejectAll()
        {
            for (bool hasRejected = true; hasRejected; _simulated.Settle())
            {
                ChannelState channel = OpenChannel();
                if (consumes)
                {
                    channel.SetPrefetch(10, isForChannel: false);
                    channel.Consume(new(channel, work, "tag") { NeedsAck = true });
                }

                _simulated.Settle();
                if (!consumes && Peek(work) is { } head)
                {
                    channel.Get(work, head, needsAck: true);
                }

                List<UnackedDelivery> taken = channel.Unacked.TakeAll();
                hasRejected = taken.Count > 0;
                channel.Settle(taken, Settlement.Reject);
                channel.Close();
            }
        }
    }

    [Fact]
    public void A_message_that_a_client_publishes_again_with_its_history_is_in_no_circle()
    {
        Declare("work", 1);
        Declare("second", 1, To("work"), KeepsNone);
        _simulated.Declare("first", To("second"), KeepsNone);
        Publish("first", 1);
        MessageQueue work = Host.Topology.FindQueue("work0")!;

        _simulated.Publish(new Content("", "first", Peek(work)!.Content!.Properties, new byte[1]));
        _simulated.RouteAll();
        _simulated.Settle();

        Assert.Equal((2, 0), (work.Store.Ready, DroppedFor("")));
    }

    [Fact]
    public void A_restart_does_not_revive_a_message_beyond_its_delivery_limit()
    {
        Declare("x", 1);
        MessageQueue work = _simulated.Declare(
            "work", To("x"), ("x-queue-type", FieldValue.Of("quorum")), ("x-delivery-limit", FieldValue.Of(0)));
        Publish(work.Name, 1);
        QueuedMessage message = work.Store.Peek()!;
        work.OnDelivered(message, needsAck: true);
        work.Settle(message, Settlement.Requeue);

        _simulated.Commit();
        _simulated.Start();
        _simulated.Settle();

        QueuedMessage letter = Assert.Single(Host.Topology.FindQueue("x0")!.Store.Waiting);
        Assert.Equal((0, DeathCause.DeliveryLimit), (ReadyIn("work"), letter.Deaths!.Deaths[0].Cause));
    }

    [Fact]
    public void Letters_do_not_wait_for_room_that_encoded_pages_can_give()
    {
        _simulated = Start(new Limits { IndexBytes = 1 << 20 });
        _simulated.Declare("delay", To("x"), KeepsForASecond);
        Declare("x", 2);
        Publish("delay", 20_000);

        _simulated.Now += 1000;
        _ = Host.Topology.FindQueue("delay")!.ReadyAfterHead; // A get asks for this.
        _simulated.Settle();

        Assert.Equal((20_000, 20_000, false), (ReadyIn("x0"), ReadyIn("x1"), Host.Room.IsNearlyFull));
    }

    [Fact]
    public void An_unused_queue_ends_only_after_its_expired_messages_are_forwarded()
    {
        _simulated.Declare("delay", To("x"), KeepsForASecond, ("x-expires", FieldValue.Of(1001)));
        Declare("x", 1);
        Publish("delay", 100);

        _simulated.Now += 1;
        PassASecond();
        PassASecond();

        Assert.Equal((100, null), (ReadyIn("x0"), Host.Topology.FindQueue("delay")));
    }

    private static SimulatedHost Start(Limits limits) => new(new(1), limits) { Dropped = [] };

    private static (string, FieldValue) To(string exchange) => ("x-dead-letter-exchange", FieldValue.Of(exchange));

    private MessageQueue[] Overfill(int indexBytes = 100_000)
    {
        _simulated = Start(new Limits { IndexBytes = indexBytes });
        _simulated.Declare("delay", To("x"), KeepsForASecond);
        MessageQueue[] targets = Declare("x", 10);
        Publish("delay", Delayed);
        PassASecond();
        return targets;
    }

    /// <summary>Declares a fanout exchange, and queues with its name and a number.</summary>
    private MessageQueue[] Declare(string exchange, int count, params (string, FieldValue)[] arguments)
    {
        Host.Topology.Add(new Exchange(Host.Saved.NextNumber(), exchange, new(ExchangeType.Fanout, true, false, false, null)));
        MessageQueue[] queues = [.. Enumerable.Range(0, count).Select(one => _simulated.Declare($"{exchange}{one}", arguments))];
        Array.ForEach(queues, queue => Bind(exchange, queue));
        return queues;
    }

    private void Bind(string exchange, MessageQueue queue) =>
        Host.Topology.Add(new Binding(Host.Saved.NextNumber(), Host.Topology.FindExchange(exchange)!, queue, "", default));

    private void Publish(string queue, int count) => _simulated.Fill(queue, count, bodyBytes: 1);

    private void PassASecond()
    {
        _simulated.Now += 1000;
        _simulated.Settle();
    }

    private ChannelState OpenChannel() => new(new ConnectionState(Host, new Outbox(new())), 1);

    /// <summary>Like a get, it waits for a fetch.</summary>
    private QueuedMessage? Peek(MessageQueue queue)
    {
        if (!queue.TryPeek(out QueuedMessage? head))
        {
            _simulated.Settle();
            Assert.True(queue.TryPeek(out head));
        }

        return head;
    }

    private void Take(MessageQueue queue, Settlement settlement)
    {
        ChannelState channel = OpenChannel();
        QueuedMessage? head = Peek(queue);
        Assert.NotNull(head);
        channel.Get(queue, head, needsAck: true);
        channel.Settle(channel.Unacked.TakeAll(), settlement);
        _simulated.SettleAndCommit();
    }

    /// <summary>Acknowledges messages until none has come for some seconds, and returns how many there were.</summary>
    private int Drain(MessageQueue queue)
    {
        int count = 0;
        for (int idle = 0; idle < 3; idle++)
        {
            for (PassASecond(); queue.Store.Ready > 0; (count, idle) = (count + 1, 0))
            {
                Take(queue, Settlement.Ack);
            }
        }

        return count;
    }

    private long ReadyIn(string queue) => Host.Topology.FindQueue(queue)!.Store.Ready;

    private long DroppedFor(string reason) =>
        _simulated.Dropped!.Where(one => one.Key.Contains(reason, StringComparison.Ordinal)).Sum(one => one.Value);
}
