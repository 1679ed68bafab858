namespace Bft.Gateway.Amqp;

/// <summary>Handles the methods of the classes exchange and queue. What is durable is answered once it is certified.</summary>
/// <remarks>Where RabbitMQ differs from the specification, these follow RabbitMQ.</remarks>
internal sealed class TopologyMethods(AmqpClient client, AmqpChannel channel)
{
    private Topology Topology => client.Host.Topology;

    public async Task OnMethodAsync(Method method, FieldReader arguments)
    {
        _ = arguments.U16();
        Outcome outcome = default;
        client.Change(() => outcome = method switch
        {
            Method.ExchangeDeclare => DeclareExchange(arguments),
            Method.ExchangeDelete => DeleteExchange(arguments),
            Method.ExchangeBind or Method.ExchangeUnbind or Method.QueueBind or Method.QueueUnbind => Bind(method, arguments),
            Method.QueueDeclare => DeclareQueue(arguments),
            Method.QueuePurge => Purge(arguments),
            Method.QueueDelete => DeleteQueue(arguments),
            _ => throw AmqpException.Unexpected(method),
        });
        if (!outcome.IsSilent)
        {
            await (outcome.IsDurable ? WhenDurableAsync(outcome) : Task.CompletedTask);
            channel.Send(outcome.Reply);
        }
    }

    private static bool IsDurable(Declaration? declared) =>
        declared is Exchange exchange ? exchange.Settings.IsDurable : declared?.IsSaved != false;

    private static string NotDefault(string exchange) => exchange.Length > 0
        ? exchange
        : throw new AmqpException(ReplyCode.AccessRefused, "operation not permitted on the default exchange");

    private static string NotReserved(string kind, string name) => !name.StartsWith(Topology.ReservedPrefix, StringComparison.Ordinal)
        ? name
        : throw new AmqpException(ReplyCode.AccessRefused, $"{kind} name '{name}' contains reserved prefix 'amq.*'");

    private Task WhenDurableAsync(Outcome outcome) => client.WhilePendingAsync(async _ =>
    {
        // A declaration that changes nothing makes no commit, which would have noticed a takeover.
        await (outcome.IsPassive ? client.WhenCommittedAsync() : client.WhenSafeAsync());
        using (client.StateLock.Enter())
        {
            outcome.Declared?.OnUsed();
        }
    });

    private Exchange RequireExchange(string name) => Topology.FindExchange(name) ?? throw Topology.NotFound("exchange", name);

    private Outcome DeclareExchange(FieldReader arguments)
    {
        string name = AmqpChannel.Strip(arguments.ShortText());
        string type = arguments.ShortText();
        (bool isPassive, bool isDurable, bool isAutoDelete, bool isInternal, bool isSilent) = arguments.Bits();
        FieldTable table = arguments.Table();
        if (isPassive)
        {
            return new(FieldWriter.Of(Method.ExchangeDeclareOk), isSilent, IsDurable(RequireExchange(NotDefault(name))), IsPassive: true);
        }

        FieldValue? alternate = ImportedPolicy.Effective(table, ImportedPolicy.Alternate);
        ExchangeSettings settings = new(ExchangeSettings.TypeOf(type), isDurable, isAutoDelete, isInternal, alternate?.Text)
        {
            IsAlternateOfPolicy = ImportedPolicy.ValueOf(table, ImportedPolicy.Alternate) is not null,
        };
        Exchange? existing = Topology.FindExchange(NotDefault(name));
        name = existing is null ? NotReserved("exchange", name) : name;
        if (alternate is not (null or { Text.Length: <= WireText.ShortLengthMax }))
        {
            throw AmqpException.Precondition($"invalid arg 'alternate-exchange' for {Topology.Describe("exchange", name)}");
        }

        existing?.Settings.RequireSame(settings, Topology.Describe("exchange", name));
        if (existing is null)
        {
            Topology.Add(new Exchange(client.Host.Saved.NextNumber(), name, settings));
        }

        return new(FieldWriter.Of(Method.ExchangeDeclareOk), isSilent, settings.IsDurable);
    }

    private Outcome DeleteExchange(FieldReader arguments)
    {
        string name = NotReserved("exchange", NotDefault(AmqpChannel.Strip(arguments.ShortText())));
        (bool ifUnused, bool isSilent) = arguments.Bits();
        client.RequireRead();
        Exchange? exchange = Topology.FindExchange(name);
        if (exchange is not null)
        {
            Topology.Delete(ifUnused && exchange.Outgoing.Count > 0
                ? throw AmqpException.Precondition($"{Topology.Describe("exchange", name)} in use")
                : exchange);
        }

        return new(FieldWriter.Of(Method.ExchangeDeleteOk), isSilent, IsDurable(exchange));
    }

    private Outcome Bind(Method method, FieldReader arguments)
    {
        bool isForQueue = method is Method.QueueBind or Method.QueueUnbind;
        (string to, string from, string key) =
            (arguments.ShortText(), AmqpChannel.Strip(arguments.ShortText()), arguments.ShortText());
        (bool isSilent, FieldTable table) = (method != Method.QueueUnbind && arguments.Bits()[0], arguments.Table());
        key = isForQueue && to.Length == 0 && key.Length == 0 ? channel.QueueNamed(to) : key;
        to = isForQueue ? AmqpChannel.Strip(channel.QueueNamed(to)) : NotDefault(AmqpChannel.Strip(to));
        Exchange? source = Topology.FindExchange(NotDefault(from));
        Declaration? destination = isForQueue ? Topology.FindQueue(to) : Topology.FindExchange(to);
        if (method is Method.QueueBind or Method.ExchangeBind)
        {
            source = RequireExchange(from);
            destination ??= isForQueue ? channel.RequireQueue(to) : RequireExchange(to);
            Binding binding = new(client.Host.Saved.NextNumber(), source, destination, key, table);
            binding.Validate();
            if (isForQueue)
            {
                channel.RequireQueue(to); // RabbitMQ checks the lock of an exclusive queue after the arguments.
            }

            if (binding.Source.Find(binding) is null)
            {
                Topology.Add(binding);
            }
        }
        else if (source is not null && destination is not null)
        {
            client.RequireRead();
            if (source.Find(new Binding(0, source, destination, key, table)) is { } binding)
            {
                // As in RabbitMQ, the lock of an exclusive queue matters only if there is such a binding.
                _ = isForQueue ? channel.RequireQueue(to) : null;
                Topology.Delete(binding);
            }
        }

        return new(FieldWriter.Of(method == Method.ExchangeUnbind ? Method.ExchangeUnbindOk : method + 1), isSilent,
            IsDurable(source) && IsDurable(destination));
    }

    private Outcome DeclareQueue(FieldReader arguments)
    {
        string name = AmqpChannel.Strip(arguments.ShortText());
        (bool isPassive, bool isDurable, bool isExclusive, bool isAutoDelete, bool isSilent) = arguments.Bits();
        FieldTable table = arguments.Table();
        if (name.StartsWith(Topology.ReplyQueue, StringComparison.Ordinal))
        {
            // Spring finds out in this way that direct reply-to exists, and a server whether its caller is still there.
            channel.LastQueue = name == Topology.ReplyQueue || Topology.FindQueue(name) is not null
                ? name
                : throw Topology.NotFound("queue", name);
            return new(FieldWriter.Of(Method.QueueDeclareOk).ShortText(name).Count(0).Count(1), isSilent, IsDurable: false);
        }

        MessageQueue queue = isPassive
            ? channel.RequireQueue(name)
            : FindOrAdd(name, new QueueSettings(isDurable && !isExclusive, isAutoDelete, table), isExclusive);
        channel.LastQueue = queue.Name;
        queue.OnUsed();
        client.Host.FireTimers();
        client.Host.Pump();
        return new(
            FieldWriter.Of(Method.QueueDeclareOk).ShortText(queue.Name).Count(queue.Store.Ready).Count(queue.Consumers.All.Count),
            isSilent,
            queue.IsSaved,
            isPassive,
            Declared: queue);
    }

    private MessageQueue FindOrAdd(string name, QueueSettings settings, bool isExclusive)
    {
        name = name.Length > 0 ? NotReserved("queue", name)
            : settings.IsQuorum ? throw AmqpException.Precondition("a quorum queue needs a name")
            : WireText.Random("amq.gen-");
        ConnectionState? owner = isExclusive ? client.State : null;
        if (Topology.FindQueue(name) is { } existing)
        {
            (existing.Owner == owner ? existing : throw Topology.Locked(existing))
                .Settings.RequireSame(settings, Topology.Describe("queue", name));
            return existing;
        }

        settings.Validate(Topology.Describe("queue", name), isExclusive);

        // The frame may be much longer than the arguments, which are all that the limit on declarations counts.
        settings = new(settings.IsDurable, settings.IsAutoDelete, new(settings.Arguments.Bytes.ToArray()));
        MessageQueue queue = new(client.Host, client.Host.Saved.NextNumber(), name, settings, owner);
        Topology.Add(queue);
        client.LogIgnored(name, settings.Ignored);
        return queue;
    }

    private Outcome Purge(FieldReader arguments)
    {
        (string name, bool isSilent) = (channel.QueueNamed(arguments.ShortText()), arguments.Bits()[0]);
        client.RequireRead();
        MessageQueue queue = channel.RequireQueue(name);
        FieldWriter reply = FieldWriter.Of(Method.QueuePurgeOk).Count(queue.Store.Ready + queue.Delayed.Count);
        queue.Purge();
        if (queue.IsSaved)
        {
            client.RequestCommit();
        }

        return new(reply, isSilent, queue.IsSaved);
    }

    private Outcome DeleteQueue(FieldReader arguments)
    {
        string name = AmqpChannel.Strip(channel.QueueNamed(arguments.ShortText()));
        (bool ifUnused, bool ifEmpty, bool isSilent) = arguments.Bits();
        client.RequireRead();
        MessageQueue? queue = Topology.FindQueue(name) is null ? null : channel.RequireQueue(name);
        bool hasMessages = queue is { Store.Ready: > 0 } or { Delayed.Count: > 0 } or { DeadLetters.IsHeld: true };
        string? obstacle = ifEmpty && hasMessages ? "not empty"
            : ifUnused && queue?.Consumers.All.Count > 0 ? "in use"
            : null;
        FieldWriter reply = obstacle is null
            ? FieldWriter.Of(Method.QueueDeleteOk).Count(queue?.Store.Ready ?? 0)
            : throw AmqpException.Precondition($"{Topology.Describe("queue", name)} {obstacle}");
        if (queue is not null)
        {
            Topology.Delete(queue);
        }

        return new(reply, isSilent, IsDurable(queue));
    }

    /// <param name="Reply">The answer.</param>
    /// <param name="IsSilent">Whether the client has asked for none.</param>
    /// <param name="IsDurable">
    /// Whether it tells of something that must outlive a crash. Another client's change of that may still be on its way.
    /// </param>
    /// <param name="IsPassive">Whether the client has only asked if something exists.</param>
    /// <param name="Declared">The queue whose x-expires counts from the answer.</param>
    private readonly record struct Outcome(
        FieldWriter Reply, bool IsSilent, bool IsDurable, bool IsPassive = false, MessageQueue? Declared = null);
}
