using System.Buffers;
using System.Globalization;
using System.Text;
using Bft.Gateway.Amqp;

namespace Bft.Gateway.Tests.Amqp;

/// <summary>Seeded runs with crashes, torn commits and little memory lose no confirmed message, and mark each repeat.</summary>
public sealed class QueueCrashTests
{
    [Fact]
    [Trait("Category", "CI")]
    public void No_confirmed_message_is_lost_and_each_repeat_is_marked()
    {
        long repeats = 0;
        for (int seed = 1; seed <= TestRun.Size(20, 2000); seed++)
        {
            Run run = new(seed);
            run.Play();
            repeats += run.Repeats;
        }

        Assert.True(repeats > 100, "The runs repeat too little to show anything.");
    }

    [Theory]
    [InlineData("x-max-length", 10, true)]
    [InlineData("x-max-length", 10, false)]
    [InlineData("x-max-length-bytes", 100, true)]
    public void Finished_jobs_that_a_crash_brings_back_do_not_push_out_an_unfinished_one(string limit, int value, bool needsAck)
    {
        for (int finished = 1; finished < 30; finished++)
        {
            SimulatedHost simulated = new(new(finished), new());
            MessageQueue queue = simulated.Declare("q", (limit, FieldValue.Of(value)));
            simulated.Fill("q", 1, bodyBytes: 10);
            QueuedMessage slow = queue.Store.Peek()!;
            queue.OnDelivered(slow, needsAck: true);
            for (int job = 0; job < finished; job++)
            {
                simulated.Fill("q", 1, bodyBytes: 10);
                simulated.SettleAndCommit();
                QueuedMessage quick = queue.Store.Peek()!;
                queue.OnDelivered(quick, needsAck);
                queue.Settle(quick, Settlement.Ack);
            }

            simulated.Start();
            simulated.Settle();

            Assert.Equal(slow.Position, simulated.Host.Topology.FindQueue("q")!.Store.Peek()!.Position);
        }
    }

    [Theory]
    [InlineData("x-max-length", 2, true)]
    [InlineData("x-max-length", 2, false)]
    [InlineData("x-max-length-bytes", 20, true)]
    [InlineData("x-max-length-bytes", 20, false)]
    public void Unacknowledged_messages_outlive_a_crash_until_new_ones_alone_exceed_the_limit(string limit, int value, bool isSaved)
    {
        SimulatedHost simulated = new(new(1), new()) { Dropped = [] };
        MessageQueue queue = simulated.Declare("q", (limit, FieldValue.Of(value)));
        simulated.Commit();
        simulated.Fill("q", 2, bodyBytes: 10);
        queue.OnDelivered(queue.Store.Peek()!, needsAck: true);
        queue.OnDelivered(queue.Store.Peek()!, needsAck: true);
        simulated.Fill("q", 2, bodyBytes: 10);
        if (isSaved)
        {
            simulated.Commit();
        }

        simulated.Start();
        Assert.Equal(4, ReadyAfter(0));
        Assert.Equal(6, ReadyAfter(2));
        Assert.Equal(2, ReadyAfter(1));

        long ReadyAfter(int more)
        {
            simulated.Fill("q", more, bodyBytes: 10);
            simulated.Settle();
            return simulated.Host.Topology.FindQueue("q")!.Store.Ready;
        }
    }

    [Fact]
    public void A_burst_between_two_commits_cannot_outgrow_the_retention_of_the_state()
    {
        Random random = new(1);
        SimulatedHost simulated = new(random, new());
        simulated.Declare("q", ("x-max-length-bytes", FieldValue.Of(int.MaxValue)));
        QueueBudget budget = simulated.Host.Budget;
        budget.SavedBytesMax = 10_000;

        for (int count = 0; count < 20_000 && simulated.Host.Room.MayRoute; count++)
        {
            simulated.Fill("q", 1, bodyBytes: random.Next(500));
            simulated.SettleAndCommit();
        }

        simulated.Commit();
        Assert.InRange(budget.Fill, 1, 1.1);
    }

    /// <summary>
    /// The queues a and b get messages through a transient exchange. All that they give up goes to the queue dead.
    /// Some acks follow a result, which is certified later or never. Then the result or its job must come.
    /// </summary>
    private sealed class Run(int seed)
    {
        private readonly Random _random = new(seed);
        private readonly HashSet<(string Queue, int Id)> _owed = [];
        private readonly HashSet<(string Queue, int Id)> _routed = [];
        private readonly HashSet<(string Queue, int Id, string Origin)> _seen = [];
        private readonly List<(ulong Tag, string Origin, int Id, bool IsLast)> _held = [];
        private readonly Queue<(string Origin, int Id)> _uncertifiedResults = new();
        private SimulatedHost _simulated = null!;
        private ChannelState _channel = null!;
        private int _lastId;

        public int Repeats { get; private set; }

        private VirtualHost Host => _simulated.Host;

        public void Play()
        {
            _simulated = new SimulatedHost(
                _random, new Limits { CachedBytes = _random.Next(3) switch { 0 => 1024, 1 => 40_000, _ => 1 << 25 } });
            (string, FieldValue)[] toDead =
                [("x-dead-letter-exchange", FieldValue.Of("")), ("x-dead-letter-routing-key", FieldValue.Of("dead"))];
            _simulated.Declare("dead");
            _simulated.Declare("results");
            _simulated.Declare("a", [.. toDead, ("x-max-priority", FieldValue.Of(2)), ("x-message-ttl", FieldValue.Of(5000))]);
            _simulated.Declare("b", [.. toDead, ("x-max-length-bytes", FieldValue.Of(2500))]);
            _simulated.Commit();
            Connect();
            for (int step = 0; step < 150; step++)
            {
                Step();
            }

            Drain();
        }

        private void Step()
        {
            switch (_random.Next(15))
            {
                case < 4:
                    Publish(_random.Next(6) == 0 ? 400 : _random.Next(1, 9));
                    break;
                case < 8 when _held.Count > 0:
                    Settle(_random.Next(_held.Count), (Settlement)_random.Next(3));
                    break;
                case 8:
                    _simulated.Now += _random.Next(1500);
                    _simulated.Settle();
                    break;
                case 9:
                    _simulated.Commit();
                    break;
                case 10:
                    Host.EvictIdle();
                    Disconnect();
                    Connect();
                    break;
                case 11:
                    Restart(isClean: _random.Next(3) == 0);
                    break;
                case 12:
                    CertifyResults(_random.Next(1, 4));
                    break;
                default:
                    _simulated.Settle();
                    break;
            }

            Receive();

            // .NET 11.0.0 can throw when a HashSet that removals have emptied is united with another HashSet.
            _owed.UnionWith(_simulated.MayConfirm ? _routed.ToArray() : []);
            _routed.RemoveWhere(_owed.Contains);
        }

        private void Connect()
        {
            if (Host.Topology.FindExchange("in") is null)
            {
                Exchange exchange = new(Host.Saved.NextNumber(), "in", new(ExchangeType.Topic, false, false, false, null));
                Host.Topology.Add(exchange);
                Host.Topology.Add(
                    new Binding(Host.Saved.NextNumber(), exchange, Host.Topology.FindQueue("a")!, "#.a.#", default));
                Host.Topology.Add(new Binding(Host.Saved.NextNumber(), exchange, Host.Topology.FindQueue("b")!, "#.b", default));
            }

            _held.Clear();
            _uncertifiedResults.Clear();
            _channel = new ChannelState(new ConnectionState(Host, new Outbox(new())), 1);
            _channel.SetPrefetch(_random.Next(1, 30), isForChannel: _random.Next(2) == 0);
            foreach (MessageQueue queue in Host.Topology.AllQueues)
            {
                _channel.Consume(new QueueConsumer(_channel, queue, queue.Name) { NeedsAck = true });
            }

            Host.Pump();
        }

        private void Disconnect()
        {
            _channel.Close();
            CertifyResults(_random.Next(3));
            _channel.Connection.Settlements.OnAbandoned();
        }

        private void CertifyResults(int count)
        {
            for (; count > 0 && _uncertifiedResults.TryDequeue(out (string Origin, int Id) job); count--)
            {
                _simulated.Publish(new Content("", "results", BasicProperties.None, Encoding.ASCII.GetBytes($"{++_lastId}")));
                _owed.Add(("results", _lastId));
                OnDone(job);
                _channel.Connection.Settlements.OnCertified();
            }
        }

        private void OnDone((string Origin, int Id) job)
        {
            _owed.Remove(job);
            _routed.Remove(job);
        }

        private void Publish(int count)
        {
            for (int i = 0; i < count; i++)
            {
                string key = _random.GetItems<string>(["a", "b", "a.b"], 1)[0];
                BasicProperties properties = BasicProperties.None.With(Property.Priority, new[] { (byte)_random.Next(4) });
                _simulated.Publish(new Content("in", key, properties, Encoding.ASCII.GetBytes($"{++_lastId}")));
                _routed.UnionWith(key.Split('.').Select(queue => (queue, _lastId)));
            }

            _simulated.RouteAll();
        }

        private void Settle(int index, Settlement settlement)
        {
            (ulong tag, string origin, int id, bool isLast) = _held[index];
            settlement = isLast && settlement == Settlement.Reject ? Settlement.Ack : settlement;
            _held.RemoveAt(index);
            if (settlement == Settlement.Ack && !isLast && _random.Next(2) == 0)
            {
                _uncertifiedResults.Enqueue((origin, id));
                _channel.Connection.Settlements.OnPublished();
            }
            else if (settlement == Settlement.Ack)
            {
                OnDone((origin, id));
            }

            _channel.Connection.Settlements.Settle(_channel, _channel.Unacked.Take(tag, isMultiple: false), settlement);
            Host.Pump();
        }

        private void Restart(bool isClean)
        {
            if (isClean)
            {
                Disconnect();
                Host.OnStopped();
            }

            if (isClean || _random.Next(2) == 0)
            {
                _simulated.Commit(isTorn: !isClean);
            }

            _routed.Clear();
            _simulated.Start();
            Connect();
        }

        private void Receive()
        {
            Outbox outbox = _channel.Connection.Outbox;
            ReadOnlySequence<byte> bytes = new([.. outbox.Take().SelectMany(part => part.ToArray())]);
            while (Frame.TryRead(ref bytes, Frame.BytesMax) is { } method)
            {
                FieldReader fields = new(method.Payload[4..]);
                (string queue, ulong tag, bool isRedelivered) = (fields.ShortText(), fields.U64(), fields.Bits()[0]);
                FieldTable headers = BasicProperties.Parse(Frame.TryRead(ref bytes, Frame.BytesMax)!.Value.Payload[12..]).Headers;
                int id = int.Parse(Frame.TryRead(ref bytes, Frame.BytesMax)!.Value.Payload.Span, CultureInfo.InvariantCulture);
                string origin = headers["x-first-death-queue"]?.Text ?? queue;
                bool isRepeat = !_seen.Add((queue, id, origin));
                Assert.True(isRedelivered || !isRepeat, $"Seed {seed}: message {id} comes again from {queue} without a mark.");
                Repeats += isRepeat ? 1 : 0;
                _held.Add((tag, origin, id, queue is "dead" or "results"));
            }

            outbox.OnSent();
            _channel.Connection.OnSent();
        }

        private void Drain()
        {
            do
            {
                while (_held.Count > 0)
                {
                    Settle(0, Settlement.Ack);
                }

                CertifyResults(int.MaxValue);
                _simulated.RouteAll();
                _simulated.Settle();
                Receive();
            }
            while (_held.Count > 0);

            Assert.True(_owed.Count == 0, $"Seed {seed} has lost {string.Join(", ", _owed.Take(5))}.");
            _channel.Close();
            Host.Topology.AllQueues.ToList().ForEach(queue => Assert.Equal((0, 0), (queue.Store.Ready, queue.Store.Taken)));
            Assert.Equal((0, 0, 0, 0),
                (Host.Budget.IndexBytes, Host.Budget.CachedBytes, Host.Budget.Unacked, Host.Budget.ChannelsAndConsumers));
        }
    }
}
