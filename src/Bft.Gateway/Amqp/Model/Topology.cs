namespace Bft.Gateway.Amqp;

/// <summary>The exchanges, queues and bindings of a virtual host, and the routes that they make.</summary>
/// <remarks>Names are <see cref="WireText"/>. Methods that refuse something throw <see cref="AmqpException"/>.</remarks>
internal sealed class Topology
{
    public const string ReservedPrefix = "amq.";
    public const string TopicExchange = "amq.topic";
    public const string ReplyQueue = "amq.rabbitmq.reply-to";

    private const string QueueExchangePrefix = "amq.queue.";

    private readonly VirtualHost _host;
    private readonly Dictionary<string, Exchange> _exchanges = new(StringComparer.Ordinal); // bound: the limit on declarations
    private readonly Dictionary<string, MessageQueue> _queues = new(StringComparer.Ordinal); // bound: the limit on declarations
    private readonly HashSet<MessageQueue> _deleted = []; // bound: the limit on declarations
    private readonly Queue<Exchange> _unvisited = new();
    private readonly List<Binding> _matched = [];
    private long _routings;

    public Topology(VirtualHost host)
    {
        _host = host;
        foreach ((int index, (string name, ExchangeType type)) in BuiltInExchanges.Index())
        {
            // Saved bindings name these exchanges by their negative numbers, so the order must stay.
            _exchanges[name] =
                new Exchange(-1 - index, name, new(type, IsDurable: true, IsAutoDelete: false, IsInternal: false, null));
        }
    }

    public static IReadOnlyList<(string Name, ExchangeType Type)> BuiltInExchanges { get; } =
    [
        ("", ExchangeType.Direct), ("amq.direct", ExchangeType.Direct), ("amq.fanout", ExchangeType.Fanout),
        (TopicExchange, ExchangeType.Topic), ("amq.headers", ExchangeType.Headers), ("amq.match", ExchangeType.Headers),
    ];

    public IReadOnlyCollection<Exchange> Exchanges => _exchanges.Values;

    public IReadOnlyCollection<MessageQueue> AllQueues => _queues.Values;

    /// <summary>The deleted queues that still have dead letters to forward.</summary>
    public IReadOnlyCollection<MessageQueue> DeletedQueues => _deleted;

    public string Describe(string kind, string name) => $"{kind} '{name}' in vhost '{_host.Name}'";

    public AmqpException NotFound(string kind, string name) => new(ReplyCode.NotFound, $"no {Describe(kind, name)}");

    public AmqpException Locked(MessageQueue queue) => new(
        ReplyCode.ResourceLocked,
        $"cannot obtain exclusive access to locked {Describe("queue", queue.Name)}. "
        + "It is another connection's, or was declared otherwise");

    public Exchange? FindExchange(string name) => _exchanges.GetValueOrDefault(name);

    public MessageQueue? FindQueue(string name) => _queues.GetValueOrDefault(name);

    /// <summary>Returns the one queue to which the exchange amq.queue.NAME leads, whatever the routing key is.</summary>
    /// <remarks>A shovel moves a queue's messages through it, so they keep the keys by which their dead letters are routed.</remarks>
    public MessageQueue? FindQueueBehind(string exchange) =>
        exchange.StartsWith(QueueExchangePrefix, StringComparison.Ordinal) ? FindQueue(exchange[QueueExchangePrefix.Length..]) : null;

    public void Add(Exchange exchange, bool isRestored = false)
    {
        Count(exchange.Bytes, isSaved: true, isRestored);
        _exchanges.Add(exchange.Name, exchange);
        if (!isRestored)
        {
            _host.Saved.Declare(SavedKind.Exchange, exchange.Number, writer => SavedTopology.Write(writer, exchange));
        }
    }

    public void Add(MessageQueue queue, bool isRestored = false)
    {
        Count(queue.Bytes, queue.IsSaved, isRestored);
        _queues.Add(queue.Name, queue);
        queue.Owner?.ExclusiveQueues.Add(queue);
        queue.OnUsed();
        if (queue.IsSaved && !isRestored)
        {
            _host.Saved.Declare(SavedKind.Queue, queue.Number, writer => SavedTopology.Write(writer, queue));
        }
    }

    public void Add(Binding binding, bool isRestored = false)
    {
        Count(binding.Bytes, binding.Destination.IsSaved, isRestored);
        binding.Source.Add(binding);
        binding.Destination.Incoming.Add(binding);
        if (binding.Destination.IsSaved && !isRestored)
        {
            _host.Saved.Declare(SavedKind.Binding, binding.Number, writer => SavedTopology.Write(writer, binding));
        }
    }

    public void Delete(Binding binding) => DeleteAll([binding], []);

    public void Delete(Exchange exchange) => DeleteAll([], [exchange]);

    public void Delete(MessageQueue queue)
    {
        _queues.Remove(queue.Name);
        queue.Owner?.ExclusiveQueues.Remove(queue);
        Forget(SavedKind.Queue, queue.Number, queue.Bytes, queue.IsSaved);
        queue.OnDeleted();
        if (!queue.DeadLetters.IsEmpty)
        {
            AddDeleted(queue);
        }

        DeleteAll([.. queue.Incoming], []);
    }

    /// <summary>Adds one of <see cref="DeletedQueues"/>. It is never refused, because the queue keeps its room.</summary>
    public void AddDeleted(MessageQueue queue, bool isRestored = false)
    {
        Count(queue.Bytes, queue.IsSaved, hasRoom: true);
        _deleted.Add(queue);
        if (queue.IsSaved && !isRestored)
        {
            _host.Saved.Declare(SavedKind.DeletedQueue, queue.Number, writer => SavedTopology.Write(writer, queue));
        }
    }

    /// <summary>Forgets one of <see cref="DeletedQueues"/> that has no dead letter left, and leaves other queues alone.</summary>
    public void ForgetIfFinished(MessageQueue queue)
    {
        if (queue.DeadLetters.IsEmpty && _deleted.Remove(queue))
        {
            Forget(SavedKind.DeletedQueue, queue.Number, queue.Bytes, queue.IsSaved);
        }
    }

    /// <summary>Drops what does not outlive a restart. That deletes no auto-delete exchange, as in RabbitMQ.</summary>
    public void DeleteTransient() =>
        DeleteAll([], [.. Exchanges.Where(exchange => !exchange.Settings.IsDurable)], deletesUnused: false);

    /// <summary>Adds each queue that a message reaches from an exchange, once.</summary>
    /// <returns>Whether it has passed only durable exchanges.</returns>
    public bool Route(Exchange start, Content content, List<MessageQueue> queues)
    {
        bool isDurable = true;
        _routings++;
        Reach(start, queues);
        while (_unvisited.TryDequeue(out Exchange? exchange))
        {
            for (int copy = -1; exchange.Name.Length == 0 && copy < content.Copies.Count; copy++)
            {
                Reach(FindQueue(copy < 0 ? content.RoutingKey : content.Copies[copy]), queues);
            }

            isDurable &= exchange.Settings.IsDurable;
            exchange.Match(content, _matched);
            _host.Scheduler.Effort += exchange.Settings.Type == ExchangeType.Headers ? exchange.Outgoing.Count : _matched.Count;

            // As in RabbitMQ, the default exchange routes nothing as an alternate one.
            if (_matched.Count == 0 && exchange.Settings.Alternate is { Length: > 0 } alternate)
            {
                Reach(FindExchange(alternate), queues);
            }

            foreach (Binding binding in _matched)
            {
                Reach(binding.Destination, queues);
            }

            _matched.Clear();
        }

        return isDurable;
    }

    private void Reach(Declaration? destination, List<MessageQueue> queues)
    {
        if (destination is null || destination.RoutedIn == _routings)
        {
            return;
        }

        destination.RoutedIn = _routings;
        if (destination is MessageQueue queue)
        {
            queues.Add(queue);
        }
        else
        {
            _unvisited.Enqueue((Exchange)destination);
        }
    }

    /// <summary>An auto-delete exchange goes with its last binding. A chain of them may be too long for recursion.</summary>
    private void DeleteAll(List<Binding> bindings, List<Exchange> exchanges, bool deletesUnused = true)
    {
        for (int next = 0; bindings.Count > 0 || next < exchanges.Count; bindings.Clear())
        {
            if (next < exchanges.Count && exchanges[next++] is var exchange && _exchanges.Remove(exchange.Name))
            {
                Forget(SavedKind.Exchange, exchange.Number, exchange.Bytes, isSaved: true);
                bindings.AddRange(exchange.Outgoing.Union(exchange.Incoming));
            }

            foreach (Binding binding in bindings)
            {
                binding.Source.Remove(binding);
                binding.Destination.Incoming.Remove(binding);
                Forget(SavedKind.Binding, binding.Number, binding.Bytes, binding.Destination.IsSaved);
                if (deletesUnused && binding.Source is { Settings.IsAutoDelete: true, Outgoing.Count: 0 })
                {
                    exchanges.Add(binding.Source);
                }
            }
        }
    }

    private void Count(int bytes, bool isSaved, bool hasRoom)
    {
        if (!hasRoom)
        {
            _host.Budget.RequireRoom(bytes, isSaved);
        }

        _host.Budget.DeclaredBytes += bytes;
        _host.Budget.SavedDeclaredBytes += isSaved ? bytes : 0;
    }

    private void Forget(SavedKind kind, long number, int bytes, bool isSaved)
    {
        _host.Budget.DeclaredBytes -= bytes;
        _host.Budget.SavedDeclaredBytes -= isSaved ? bytes : 0;
        if (isSaved)
        {
            _host.Saved.Declare(kind, number, null);
        }
    }
}
