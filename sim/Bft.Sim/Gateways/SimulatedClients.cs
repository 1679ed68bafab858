using System.Buffers;
using System.Globalization;
using System.Text;
using Bft.Gateway;
using Bft.Messaging;
using Bft.Gateway.Amqp;

namespace Bft.Sim.Gateways;

/// <summary>The clients of one run. They publish, consume, declare and delete, and tell the ledger what they were told.</summary>
/// <remarks>Most messages pass through a transient exchange, which the next run deletes. So they are lost if that run misses them.</remarks>
internal sealed class SimulatedClients
{
    private const string Exchange = "in";
    private const string Queue = "work";

    private readonly GatewaysRun _run;
    private readonly SimulatedGateway _gateway;
    private readonly VirtualHost _host;
    private readonly ChannelState _channel;
    private readonly Queue<Content> _unsent = new();
    private readonly HashSet<int> _unrouted = [];
    private readonly Queue<(Fence Fence, Action Answer)> _answers = new();
    private readonly Queue<(Moment At, byte[] Frames)> _output = new();
    private readonly List<(ulong Tag, int Id)> _unacked = [];
    private ModelStream<Content>? _stream;

    public SimulatedClients(GatewaysRun run, SimulatedGateway gateway, VirtualHost host)
    {
        _run = run;
        _gateway = gateway;
        _host = host;
        MessageQueue queue = host.Topology.FindQueue(Queue) ?? Declare(Queue);
        Exchange exchange = new(host.Saved.NextNumber(), Exchange, new(ExchangeType.Fanout, false, false, false, null));
        host.Topology.Add(exchange);
        host.Topology.Add(new Binding(host.Saved.NextNumber(), exchange, queue, "", default));
        _channel = new ChannelState(new ConnectionState(host, new Outbox(new())), 1);
        _channel.SetPrefetch(run.Random.Next(1, 20), isForChannel: false);
        _channel.Consume(new QueueConsumer(_channel, queue, "tag") { NeedsAck = true });
    }

    private Moment Now => _gateway.Machine.Now;

    public static int IdOf(ReadOnlySpan<byte> body) => int.Parse(body, CultureInfo.InvariantCulture);

    public void Step(bool isServing)
    {
        if (isServing)
        {
            Act();
        }

        while (_gateway.Machine.IsConnected && _run.Random.Next(3) > 0 && _unsent.TryDequeue(out Content? message))
        {
            _stream ??= _run.Jobs.NewStream();
            _stream.Messages.Add(message);
            int id = IdOf(message.Body.Span);
            if (_host.IsSureToQueue(message) && _unrouted.Remove(id))
            {
                Answer(() => _run.Ledger.OnConfirmed(id));
            }
        }

        while (_answers.TryPeek(out var next) && _gateway.Role.IsSafe(next.Fence))
        {
            _answers.Dequeue().Answer();
        }

        Send(isServing);
    }

    public void OnRouted(Content message, Routing routing)
    {
        int id = IdOf(message.Body.Span);
        if (_unrouted.Remove(id) && routing == Routing.Queued)
        {
            Answer(() => _run.Ledger.OnConfirmed(id));
        }
    }

    public void Leave() => _channel.Close();

    public void End()
    {
        if (_stream is { } stream)
        {
            Content[] late = [.. _unsent.Take(_run.Random.Next(_unsent.Count + 1))];
            _run.Later(() => stream.Messages.AddRange(late));
        }
    }

    private void Answer(Action answer) => _answers.Enqueue((_gateway.Role.Mark(Now), answer));

    private MessageQueue Declare(string name)
    {
        MessageQueue queue = new(_host, _host.Saved.NextNumber(), name, new(IsDurable: true, IsAutoDelete: false, default), null);
        _host.Topology.Add(queue);
        Answer(() => _run.Ledger.OnDeclared(name));
        return queue;
    }

    private void Act()
    {
        if (_unacked.Count > 0 && _run.Random.Next(_run.HasLoad ? 4 : 1) == 0)
        {
            int index = _run.Random.Next(_unacked.Count);
            (ulong tag, int id) = _unacked[index];
            _unacked.RemoveAt(index);
            _channel.Settle(_channel.Unacked.Take(tag, isMultiple: false), Settlement.Ack);
            _run.Ledger.OnAcked(id);
        }

        switch (_run.HasLoad ? _run.Random.Next(40) : -1)
        {
            case >= 0 and < 10:
                int id = _run.NextId();
                _unrouted.Add(id);
                byte[] body = Encoding.ASCII.GetBytes(id.ToString(CultureInfo.InvariantCulture));
                _unsent.Enqueue(new Content(id % 4 == 0 ? "" : Exchange, Queue, BasicProperties.None, body));
                break;
            case 10 or 11:
                Declare(FormattableString.Invariant($"q{_run.NextId()}"));
                break;
            case 12 when _host.Topology.AllQueues.FirstOrDefault(queue => queue.Name != Queue) is { } unused:
                _host.Topology.Delete(unused);
                _run.Ledger.OnDeleting(unused.Name);
                Answer(() => _run.Ledger.OnDeleted(unused.Name));
                break;
        }
    }

    /// <summary>G4: a standby's deliveries leave only under its lease.</summary>
    private void Send(bool isServing)
    {
        Outbox outbox = _channel.Connection.Outbox;
        if (outbox.Bytes > 0)
        {
            _output.Enqueue((_gateway.Role.Mark(Now).At, [.. outbox.Take().SelectMany(part => part.ToArray())]));
            outbox.OnSent();
            _channel.Connection.OnSent();
        }

        while (_output.TryPeek(out var next) && (!_gateway.IsStandby || _gateway.Role.Covers(next.At)))
        {
            ReadOnlySequence<byte> bytes = new(_output.Dequeue().Frames);
            while (Frame.TryRead(ref bytes, Frame.BytesMax) is { } method)
            {
                FieldReader fields = new(method.Payload[4..]);
                fields.ShortText();
                ulong tag = fields.U64();
                Frame.TryRead(ref bytes, Frame.BytesMax);
                int id = IdOf(Frame.TryRead(ref bytes, Frame.BytesMax)!.Value.Payload.Span);
                _run.Ledger.OnDelivered(id, isMarked: fields.Bits()[0]);
                if (isServing)
                {
                    _unacked.Add((tag, id));
                }
            }
        }
    }
}
