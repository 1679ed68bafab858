using Bft.Client;
using Bft.Gateway;
using Bft.Gateway.Amqp;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Sim.Gateways;

/// <summary>Feeds one run's real virtual host from the modelled topic, and reports what it is done with.</summary>
internal sealed class SimulatedBroker : IHostEvents
{
    private const string Recipient = HostFeed.Recipient;

    private readonly GatewaysRun _run;
    private readonly SimulatedGateway _gateway;
    private readonly ModelSearch<Content> _recovery;
    private readonly UndeliveredList _undelivered;
    private readonly Queue<MessagePosition> _retries = new();
    private bool _lacksKey;
    private SimulatedClients? _clients;
    private (long Commit, TopicNeeds Needs, Cursor? BeforeSnapshot)? _report;

    public SimulatedBroker(GatewaysRun run, SimulatedGateway gateway)
    {
        _run = run;
        _gateway = gateway;
        _recovery = new(run, run.Jobs, gateway.Machine.Place);
        Host = new VirtualHost("/", run.Jobs.Topic, gateway.Store, new QueueBudget(run.Limits, gateway.Store), this);
        _undelivered = new UndeliveredList(gateway.Store, run.UndeliveredMax);
        _undelivered.Load();
        _lacksKey = run.UndeliveredMax > 0 && run.HasFaults && run.Random.Next(2) == 0;
        BeginRetries();
    }

    public VirtualHost Host { get; }

    public bool IsServing => _clients is not null;

    public long Now => _gateway.Machine.Now.WallMs;

    public void Step(bool isServing)
    {
        if (_gateway.Machine.IsConnected && isServing)
        {
            Route();
            Fetch();
            Recover();
            Retry();
            Report();
        }

        Host.Pump();
        _clients?.Step(isServing);
    }

    public void Stop()
    {
        Host.IsStopping = true;
        _clients?.Leave();
        Host.OnStopped();
    }

    public void End() => _clients?.End();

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
        if (count > 0)
        {
            _run.Ledger.Fail("no-loss", $"Queue {queue.Name} has given up {count} messages.");
        }
    }

    private static Content Copy(Content content) => new(content.Exchange, content.RoutingKey, content.Properties, content.Body);

    private void Route() => _run.Jobs.Read(_gateway.Machine.Place, Host.Streams.Position, Route);

    private void Route(ModelStream<Content> stream, int index)
    {
        KnownStream known = Host.Streams.OnMoved(stream.Id);
        if (!IsKept(stream, index))
        {
            return;
        }

        Content content = Copy(stream.Messages[index]);
        int id = SimulatedClients.IdOf(content.Body.Span);

        // The encrypted messages are among those that go straight to the queue, whose route outlasts the run.
        if (!_lacksKey || id % 8 != 0)
        {
            Routing routing = Host.Route(new QueuedMessage(known, (ulong)index, 0), content, Now);
            _clients?.OnRouted(content, routing);
        }
        else if (!_undelivered.TryAdd(Recipient, _run.Jobs.Topic, new MessagePosition(stream.Id, new Sequence((ulong)index), 0), 1))
        {
            _run.Ledger.OnUnlisted(id, stream, index);
        }
    }

    private void BeginRetries()
    {
        _retries.Clear();
        foreach ((_, MessagePosition position, _) in _undelivered.InOrder(_run.Jobs.Topic))
        {
            _retries.Enqueue(position);
        }
    }

    /// <summary>G11: offers the listed messages again after a start, and when the key comes with the end of the faults.</summary>
    private void Retry()
    {
        if (_lacksKey && !_run.HasFaults)
        {
            _lacksKey = false;
            BeginRetries();
        }

        if (!Host.IsRecovering && _retries.TryDequeue(out MessagePosition next) && _undelivered.Remove(Recipient, _run.Jobs.Topic, next))
        {
            Route(_run.Jobs[next.Stream], (int)next.Sequence.Value);
        }
    }

    private void Fetch()
    {
        foreach (MessageQueue queue in Host.Starving.Keys.ToList())
        {
            Host.Starving.Remove(queue);
            foreach (QueuedMessage message in queue.FindMissing(Host.Budget.ReadAheadBytes))
            {
                ModelStream<Content> stream = _run.Jobs[message.Stream.Id];
                if (IsKept(stream, (int)message.Sequence))
                {
                    queue.OnFetched(message, Copy(stream.Messages[(int)message.Sequence]));
                }
            }

            Host.Schedule(queue);
        }
    }

    private bool IsKept(ModelStream<Content> stream, int index)
    {
        if (stream.Deleted.Contains(index))
        {
            _run.Ledger.OnNeededDeleted(_gateway);
        }

        return !stream.Deleted.Contains(index);
    }

    private void Recover()
    {
        if (Host.IsRecovering && _recovery.Step() && Host.Streams.Position.Covers(_recovery.End!))
        {
            Host.FinishRecovery(_recovery.End!);
        }

        if (_clients is null && !Host.IsRecovering && _gateway.Store.Committed > 0)
        {
            _clients = new SimulatedClients(_run, _gateway, Host);
            _run.Ledger.OnServing(_gateway);
        }
    }

    /// <summary>U2: the needs of one moment are reported when a commit of that moment or a later one is safe.</summary>
    private void Report()
    {
        if (_report is null && _run.IsHeld && _run.Random.Next(20) == 0)
        {
            TopicNeeds needs = new(Host.Streams.Position);
            Host.AddNeeds(needs);
            if (!_undelivered.TryAddNeeds(needs))
            {
                needs = new TopicNeeds(new Cursor(_run.Jobs.Topic));
            }

            _gateway.Store.Request();
            _report = (_gateway.Store.Requested, needs, _gateway.Role.BeforeSnapshot);
        }
        else if (_report is var (commit, needs, beforeSnapshot) && _gateway.Store.Committed >= commit)
        {
            _report = null;
            _run.Later(() =>
            {
                Delete(_run.Jobs, needs.From, [.. needs.Messages]);
                Delete(_run.State, beforeSnapshot ?? new Cursor(_run.State.Topic), []);
            });
        }
    }

    private static void Delete<T>(ModelTopic<T> topic, Cursor before, HashSet<MessagePosition> kept)
    {
        foreach ((StreamId stream, CursorPosition position) in before.Positions)
        {
            topic[stream].Deleted.UnionWith(Enumerable.Range(0, (int)position.Next.Value)
                .Where(index => !kept.Contains(new MessagePosition(stream, new Sequence((ulong)index), 0))));
        }
    }
}
