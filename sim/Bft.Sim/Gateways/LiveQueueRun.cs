using System.Buffers;
using System.Buffers.Binary;
using Bft.Crypto;
using Bft.Gateway;
using Bft.Gateway.Amqp;
using Bft.Protocol.Model;
using Microsoft.Extensions.Logging.Abstractions;

namespace Bft.Sim.Gateways;

/// <summary>G6 and G7: one real queue with a short TTL, whose consumer is quick, while bodies take long to fetch and send.</summary>
/// <remarks>The consumer must get every message, and no delayed job early. Once it has left, the TTL must work again.</remarks>
internal sealed class LiveQueueRun : IHostEvents
{
    private const int TickMs = 20;
    private const int LoadMs = 4000;
    private const int EndMs = 60_000;
    private const long StartMs = 1_000_000;
    private const int LargeBytes = 600_000;
    private const int LargeBodiesMax = 3;

    private static readonly StreamId Stream = new(Sha256.Hash("live"u8));

    /// <summary>Each large body is a slice of this, and its length names its message.</summary>
    private static readonly byte[] Zeros = new byte[LargeBytes + LoadMs];

    private readonly Random _random;
    private readonly Ledger _ledger;
    private readonly VirtualHost _host;
    private readonly MessageQueue _queue;
    private readonly ChannelState _channel;
    private readonly List<(bool IsLarge, long DueAt)> _published = [];
    private readonly HashSet<int> _delivered = [];
    private (long EndsAt, List<QueuedMessage> Messages)? _fetch;
    private (long EndsAt, List<ReadOnlyMemory<byte>> Parts)? _write;
    private bool _hasConsumer = true;

    public LiveQueueRun(Random random, Ledger ledger)
    {
        _random = random;
        _ledger = ledger;
        TopicStore store = new(null, NullLogger.Instance);
        _host = new VirtualHost("/", new Topic("live"), store, new QueueBudget(new Limits(), store), this);
        _host.FinishRecovery(_host.Streams.Position.Copy());
        List<(string, FieldValue)> arguments = [("x-message-ttl", FieldValue.Of(random.Next(2) * random.Next(500)))];
        if (random.Next(2) == 0)
        {
            arguments.Add(("x-max-length", FieldValue.Of(random.Next(3))));
        }

        _queue = new MessageQueue(_host, _host.Saved.NextNumber(), "live", new(false, false, FieldTable.Of([.. arguments])), null);
        _host.Topology.Add(_queue);
        _channel = new ChannelState(new ConnectionState(_host, new Outbox(new())), 1);
        _channel.Consume(new QueueConsumer(_channel, _queue, "tag"));
    }

    public long Now { get; private set; } = StartMs;

    public void Run()
    {
        while (Now < StartMs + LoadMs || (_delivered.Count < _published.Count && Now < StartMs + EndMs))
        {
            if (Now < StartMs + LoadMs && _random.Next(4) == 0)
            {
                bool isLarge = _random.Next(15) == 0 && _published.Count(one => one.IsLarge) < LargeBodiesMax;
                Publish(isLarge, dueAt: _random.Next(8) == 0 ? Now + _random.Next(3000) : 0);
            }

            Tick();
        }

        if (_delivered.Count < _published.Count)
        {
            _ledger.Fail("no-loss", $"The live queue's consumer has got {_delivered.Count} of {_published.Count} messages.");
        }

        Publish(isLarge: true, dueAt: 0);
        _hasConsumer = false;
        _channel.Close();
        for (long end = Now + 1000; Now < end;)
        {
            Tick();
        }

        if (_queue.Store.Ready > 0)
        {
            _ledger.Fail("due-times", $"A message outlives its TTL in a queue without a consumer.");
        }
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

    public void OnExpired(MessageQueue queue) => OnLost(queue, 1);

    public void OnLettersHeld(MessageQueue queue, MessageQueue target)
    {
    }

    public void OnDropped(MessageQueue queue, long count, string why) => OnLost(queue, count);

    public void OnLost(MessageQueue queue, long count)
    {
        if (count > 0 && _hasConsumer)
        {
            _ledger.Fail("no-loss", $"The live queue has given up a message, although its consumer was idle.");
        }
    }

    private Content ContentOf(int id, bool isFetched)
    {
        (bool isLarge, long dueAt) = _published[id];
        bool isMissing = isLarge && !isFetched;
        int length = isLarge ? LargeBytes + id : id;
        return new Content("", "live", BasicProperties.None, Zeros.AsMemory(0, isMissing ? 0 : length))
        {
            MissingBodyBytes = isMissing ? length : 0,
            DueAt = dueAt,
        };
    }

    private void Publish(bool isLarge, long dueAt)
    {
        int id = _published.Count;
        _published.Add((isLarge, dueAt));
        long sentAt = Now - _random.Next(isLarge ? 1000 : 10);
        _host.Route(new QueuedMessage(_host.Streams.OnMoved(Stream), (ulong)id, 0), ContentOf(id, isFetched: false), sentAt);
        _host.Pump();
    }

    private void Tick()
    {
        Now += TickMs;
        _host.FireTimers();
        Fetch();
        _host.Scheduler.PumpBackground();
        Write();
    }

    private void Fetch()
    {
        if (_fetch is null && _host.Starving.Remove(_queue))
        {
            _fetch = (Now + _random.Next(2000), _queue.FindMissing(_host.Budget.ReadAheadBytes));
        }
        else if (_fetch is var (endsAt, messages) && endsAt <= Now)
        {
            _fetch = null;
            foreach (QueuedMessage message in messages)
            {
                _queue.OnFetched(message, ContentOf((int)message.Sequence, isFetched: true));
            }

            _host.Schedule(_queue);
        }
    }

    private void Write()
    {
        Outbox outbox = _channel.Connection.Outbox;
        if (_write is null && outbox.Bytes > 0)
        {
            _write = (outbox.Bytes > LargeBytes ? Now + _random.Next(2000) : Now, outbox.Take());
        }

        if (_write is var (endsAt, parts) && endsAt <= Now)
        {
            _write = null;
            Receive(parts);
            outbox.OnSent();
            _channel.Connection.OnSent();
        }
    }

    private void Receive(List<ReadOnlyMemory<byte>> parts)
    {
        ArrayBufferWriter<byte> joined = new(parts.Sum(part => part.Length));
        foreach (ReadOnlyMemory<byte> part in parts)
        {
            joined.Write(part.Span);
        }

        ReadOnlySequence<byte> bytes = new(joined.WrittenMemory);
        while (Frame.TryRead(ref bytes, Frame.BytesMax) is { } frame)
        {
            if (frame.Type != FrameType.Header)
            {
                continue;
            }

            int id = (int)(BinaryPrimitives.ReadUInt64BigEndian(frame.Payload.Span[4..]) % LargeBytes);
            if (!_delivered.Add(id) || _published[id].DueAt > Now)
            {
                _ledger.Fail("due-times", $"Message {id} of the live queue was delivered twice, or before it was due.");
            }
        }
    }
}
