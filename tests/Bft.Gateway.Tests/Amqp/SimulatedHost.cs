using Bft.Crypto;
using Bft.Gateway.Amqp;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Microsoft.Extensions.Logging.Abstractions;

namespace Bft.Gateway.Tests.Amqp;

/// <summary>A virtual host over a topic and a state topic that are lists, so that a test can crash it at any step.</summary>
internal sealed class SimulatedHost : IHostEvents
{
    private const int BatchLength = 5;
    private static readonly Topic Topic = new("jobs");

    private readonly Random _random;
    private readonly Limits _limits;
    private readonly List<Content>[] _streams = [[], [], []];
    private readonly List<StateRecord> _certified = [];
    private TopicStore _changes = null!;
    private RunId _run;
    private long _records;

    public SimulatedHost(Random random, Limits limits)
    {
        (_random, _limits) = (random, limits);
        Start();
    }

    public VirtualHost Host { get; private set; } = null!;

    public long Now { get => field += MsPerReading; set; } = 1_000_000;

    /// <summary>Lets the clock move while the host works.</summary>
    public int MsPerReading { get; set; }

    /// <summary>Counts the dropped messages by their reason. Without it, a drop fails the test.</summary>
    public Dictionary<string, long>? Dropped { get; init; }

    /// <summary>The queues whose dead letters have had to wait for room, once for each line in the log.</summary>
    public List<string> Held { get; } = [];

    /// <summary>Whether a confirm may leave for the messages that are routed.</summary>
    public bool MayConfirm => _changes.Committed >= _changes.Requested;

    public MessageQueue Declare(string name, params (string, FieldValue)[] arguments)
    {
        MessageQueue queue = new(Host, Host.Saved.NextNumber(), name, new(true, false, FieldTable.Of(arguments)), null);
        Host.Topology.Add(queue);
        return queue;
    }

    public void Publish(Content content) => _streams[_random.Next(_streams.Length)].Add(content);

    public void Fill(string queue, int count, int bodyBytes = 4000)
    {
        for (int i = 0; i < count; i++)
        {
            Publish(new Content("", queue, BasicProperties.None, new byte[bodyBytes]));
        }

        RouteAll();
    }

    /// <summary>Routes all that is certified. The streams interleave differently each time.</summary>
    public void RouteAll()
    {
        while (Enumerable.Range(0, _streams.Length).Where(one => NextIn(one) < _streams[one].Count).ToArray() is [_, ..] behind)
        {
            int stream = behind[_random.Next(behind.Length)], next = NextIn(stream);
            Host.Streams.Position.Set(IdOf(stream), PositionAt(next + 1));
            QueuedMessage origin = new(Host.Streams.OnMoved(IdOf(stream)), (ulong)(next / BatchLength), next % BatchLength);
            Host.Route(origin, Copy(_streams[stream][next]), Now);
            Host.Pump();
        }
    }

    /// <summary>Works and fetches until nothing is left to do.</summary>
    public void Settle()
    {
        Host.FireTimers();
        for (Host.Pump(); Host.Scheduler.HasWork || Host.Starving.Count > 0; Host.Scheduler.PumpBackground())
        {
            Fetch();
        }
    }

    /// <summary>Also makes the commits that the host asks for.</summary>
    public void SettleAndCommit()
    {
        for (Settle(); _changes.IsWanted; Settle())
        {
            Commit();
        }
    }

    /// <summary>Gives each queue that lacks contents one fetch.</summary>
    public void Fetch()
    {
        foreach (MessageQueue queue in Host.Starving.Keys.ToList())
        {
            Host.Starving.Remove(queue);
            queue.FindMissing(Host.Budget.ReadAheadBytes).ForEach(message => queue.OnFetched(message, ContentOf(message)));
            Host.Schedule(queue);
        }
    }

    /// <param name="isTorn">Leaves out the record's last part, as a crash can.</param>
    public void Commit(bool isTorn = false)
    {
        (long number, List<KeyValuePair<string, byte[]?>> changes) = _changes.Take();
        bool isSnapshot = ++_records == 1 || _random.Next(10) == 0;
        StateRecord record = new(isSnapshot ? RecordKind.Snapshot : RecordKind.Change, false, _run, _records);
        _certified.AddRange(record.Encode(isSnapshot ? _changes.Values! : changes, partBytesMax: 300)
            .SkipLast(isTorn ? 1 : 0).Select(part => StateRecord.TryParse(part)!));
        _changes.OnCommitted(number);
    }

    /// <summary>Starts from the certified records alone, read in any order and some of them twice.</summary>
    public void Start()
    {
        StateHistory history = new();
        _certified.Concat(_certified.Where(_ => _random.Next(9) == 0)).OrderBy(_ => _random.Next()).ToList().ForEach(history.Add);
        Assert.Equal(_certified.Count > 0, history.IsComplete);
        (_changes, _run, _records) = (new TopicStore(null, NullLogger.Instance), new RunId(_run.Counter + 1, 0), 0);
        _changes.Restore(history.Restore());
        Host = new VirtualHost("/", Topic, _changes, new QueueBudget(_limits, _changes), this);
        Commit();
        RouteAll();
        Host.FinishRecovery(Host.Streams.Position.Copy());
        Commit();
    }

    public void OnWork()
    {
    }

    public void OnStarving()
    {
    }

    public void OnDelivered()
    {
    }

    public void OnExpired(MessageQueue queue) =>
        Assert.Fail($"A message has expired in {queue.Name} without becoming a dead letter.");

    public void OnLettersHeld(MessageQueue queue, MessageQueue target) => Held.Add(queue.Name);

    public void OnDropped(MessageQueue queue, long count, string why)
    {
        if (count > 0)
        {
            Assert.True(Dropped is not null, why);
            Dropped[why] = Dropped.GetValueOrDefault(why) + count;
        }
    }

    public void OnLost(MessageQueue queue, long count) => Assert.Equal(0, count);

    private static StreamId IdOf(int stream) => new(Sha256.Hash([(byte)stream]));

    private static CursorPosition PositionAt(int count) =>
        new(new Sequence((ulong)(count / BatchLength)), MessagesTaken: count % BatchLength);

    private static Content Copy(Content content) =>
        new(content.Exchange, content.RoutingKey, content.Properties, content.Body) { DueAt = content.DueAt };

    private int NextIn(int stream) =>
        Host.Streams.Position.PositionOf(IdOf(stream)) is var at ? ((int)at.Next.Value * BatchLength) + at.MessagesTaken : 0;

    private Content ContentOf(QueuedMessage message) => Copy(
        _streams[Enumerable.Range(0, _streams.Length).Single(one => IdOf(one) == message.Stream.Id)]
        [((int)message.Sequence * BatchLength) + message.Index]);
}
