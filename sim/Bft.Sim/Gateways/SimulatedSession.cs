using Bft.Gateway;
using Bft.Protocol.Receiving;

namespace Bft.Sim.Gateways;

/// <summary>The device's session in one run. It does for the real <see cref="UnreleasedIds"/> what the MQTT broker does.</summary>
internal sealed class SimulatedSession : ISaved
{
    private const ushort PacketId = 7;

    private readonly GatewaysRun _run;
    private readonly SimulatedGateway _gateway;
    private readonly UnreleasedIds _ids;
    private readonly Queue<(Payment Payment, TaskCompletionSource Certified)> _unsent = new();
    private readonly Queue<(Task Ready, Action Answer)> _answers = new();
    private Cursor _position;
    private ModelStream<Payment>? _stream;
    private bool _isOver;

    public SimulatedSession(GatewaysRun run, SimulatedGateway gateway)
    {
        _run = run;
        _gateway = gateway;
        _ids = new UnreleasedIds(Run);
        _position = new Cursor(run.Payments.Topic);
        gateway.Store.Load(TopicFeed.Kind, (_, saved) => _position = Cursors.Parse(saved));
        gateway.Store.Load(MqttSession.Kind, (_, saved) => _ids.Restore(saved.Unreleased, saved.Released));
        gateway.Store.SaveLater(this);
    }

    public RunId Run => _gateway.Role.Id;

    /// <summary>It need not have read its topic to the end, because no message may be lost either way.</summary>
    public bool IsServing => !_isOver && _gateway.Store.Committed > 0 && _gateway.Machine.IsRunning;

    public void Publish(int number, bool isOfNewestRun, Action answer)
    {
        if (_ids.TryFind(PacketId, out Task? known))
        {
            Task saved = _gateway.Store.SaveAsync();
            _answers.Enqueue((known, static () => { }));
            _answers.Enqueue((saved, answer));
            return;
        }

        Payment payment = new(number, _ids.NextTag(PacketId), isOfNewestRun);
        TaskCompletionSource certified = new();
        _run.Device!.OnPublishing(payment, _position);
        _ids.Add(payment.Tag, certified.Task);
        _unsent.Enqueue((payment, certified));
        _answers.Enqueue((certified.Task, answer));
    }

    public void Release(Action answer)
    {
        if (_ids.TryRelease(PacketId))
        {
            _gateway.Store.SaveLater(this);
            _answers.Enqueue((_gateway.Store.SaveAsync(), answer));
        }
    }

    public void Step(bool isServing)
    {
        _isOver |= !isServing;
        if (!_isOver && _gateway.Machine.IsConnected && _run.Random.Next(2) == 0)
        {
            Read();
            Write();
        }

        while (_answers.TryPeek(out (Task Ready, Action Answer) next) && next.Ready.IsCompletedSuccessfully)
        {
            _answers.Dequeue().Answer();
        }
    }

    /// <summary>The process ends. What it had sent may still be certified.</summary>
    public void End()
    {
        _isOver = true;
        if (_unsent.TryDequeue(out (Payment Payment, TaskCompletionSource) late) && _run.Random.Next(2) == 0)
        {
            ModelStream<Payment> stream = _stream ?? _run.Payments.NewStream();
            _run.Later(() => stream.Messages.Add(late.Payment));
        }
    }

    public void Save()
    {
        _gateway.Store.Put(TopicFeed.Kind, _position.Topic.Name, _position.Encode());
        _gateway.Store.Put(MqttSession.Kind, "device", new MqttSession.Saved("", [], 0, null, [], _ids.Certified) { Released = _ids.Released });
    }

    private void Read() => _run.Payments.Read(_gateway.Machine.Place, _position, (stream, index) =>
    {
        _ids.OnRead(stream.Messages[index].Tag);
        _gateway.Store.SaveLater(this);
    });

    private void Write()
    {
        if (_unsent.TryDequeue(out (Payment Payment, TaskCompletionSource Certified) next))
        {
            _stream ??= _run.Payments.NewStream();
            _stream.Messages.Add(next.Payment);
            next.Certified.SetResult();
        }
    }
}
