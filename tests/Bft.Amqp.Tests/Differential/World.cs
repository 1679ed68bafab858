namespace Bft.Amqp.Tests.Differential;

/// <summary>What a script knows of RabbitMQ's state from the replies so far.</summary>
/// <remarks>It only serves to choose steps that succeed and are no race. It predicts no outcome.</remarks>
internal sealed class World
{
    public const string ReplyQueue = "amq.rabbitmq.reply-to";

    /// <summary>The arguments with which the script has declared each exchange.</summary>
    public SortedDictionary<string, Table> Exchanges { get; } = new(StringComparer.Ordinal);

    public SortedDictionary<string, KnownQueue> Queues { get; } = new(StringComparer.Ordinal);

    public List<KnownBinding> Bindings { get; } = [];

    public List<KnownChannel> Channels { get; } = [];

    /// <summary>The addresses for direct replies that have arrived in messages.</summary>
    public List<string> ReplyAddresses { get; } = [];

    /// <summary>The routing keys that messages have had in their header BCC.</summary>
    public HashSet<string> BlindCopies { get; } = [];

    /// <summary>Returns an open channel, or a new one that is not yet part of the world.</summary>
    public KnownChannel this[ChannelId id] => Channels.Find(channel => channel.Id == id) ?? new KnownChannel(id);

    /// <summary>Returns the routing keys in a message's header CC or BCC.</summary>
    public static string[] KeysIn(Command publish, string header) =>
        [.. (publish.Properties.Nested("headers")[header] as object?[] ?? []).OfType<string>()];

    public IEnumerable<KnownChannel> EndedBy(Step step, Ending ending) => Channels.Where(channel => ending switch
    {
        Ending.Nothing => false,
        Ending.Channel => channel.Id == step.Channel,
        Ending.Broker => true,
        _ => channel.Id.Connection == step.Channel.Connection,
    });

    public IEnumerable<KnownChannel> ConsumersOf(string queue) =>
        Channels.SelectMany(channel => channel.Consumers.Where(one => one.Queue == queue).Select(_ => channel));

    public int UnackedOf(string queue) => Channels.Sum(channel => channel.Held.Count(delivery => delivery.Queue == queue));

    /// <summary>Returns at least the queues that a message reaches. Null stands for any routing keys.</summary>
    public IEnumerable<string> Reach(string exchange, string[]? keys)
    {
        HashSet<string> seen = [];
        return From(exchange).Distinct().ToList();

        IEnumerable<string> From(string source)
        {
            if (source == "")
            {
                return Queues.Keys.Where(queue => keys?.Contains(queue) != false);
            }

            Table declaration = Exchanges.GetValueOrDefault(source) ?? [];
            bool isDirect = keys is not null && (source == "amq.direct" || declaration.Text("type") == "direct");
            return !seen.Add(source) ? [] : Bindings
                .Where(binding => binding.Source == source && (!isDirect || keys!.Contains(binding.Key)))
                .SelectMany(binding => binding.IsToQueue ? [binding.Destination] : From(binding.Destination))
                .Concat(declaration.Nested("arguments")["alternate-exchange"] is string other ? From(other) : []);
        }
    }

    public IEnumerable<string> Reach(Command publish) => Reach(
        publish.Arguments.Text("exchange"),
        [publish.Arguments.Text("routing-key"), .. KeysIn(publish, "CC"), .. KeysIn(publish, "BCC")]);

    public void Apply(Step step, Ending ending, Outcome outcome)
    {
        KnownChannel channel = this[step.Channel];
        if (!Channels.Contains(channel))
        {
            Channels.Add(channel);
        }

        foreach (Command command in step.Commands.Where(command => ending == Ending.Nothing || command.HasContent))
        {
            Apply(step, channel, command);
        }

        foreach (IGrouping<ChannelId, Command> received in outcome.Received.GroupBy(one => one.Channel, one => one.Command))
        {
            Receive(step, this[received.Key], [.. received]);
        }

        Channels.RemoveAll(EndedBy(step, ending).ToList().Contains);
        foreach ((string name, Command reply) in outcome.Found)
        {
            if (reply.Name == "channel.close")
            {
                Remove(name);
            }
            else if (Queues.TryGetValue(name, out KnownQueue? queue))
            {
                queue.Ready = reply.Arguments.Number("message-count");
                queue.MayHoldExpired &= queue.Ready > 0 || UnackedOf(name) > 0;
                queue.HasHadUnacked = UnackedOf(name) > 0 || (queue.HasHadUnacked && queue.Ready > 0);
            }
        }
    }

    private void Apply(Step step, KnownChannel channel, Command command)
    {
        Table arguments = command.Arguments;
        BlindCopies.UnionWith(KeysIn(command, "BCC"));
        switch (command.Name)
        {
            case "exchange.declare" when !arguments.Is("passive") && arguments.Text("exchange").StartsWith('$'):
                Exchanges.TryAdd(arguments.Text("exchange"), arguments);
                break;
            case "queue.declare":
                channel.LastQueue = step.Queue;
                if (!arguments.Is("passive"))
                {
                    Queues.TryAdd(step.Queue, new(arguments, arguments.Is("exclusive") ? channel.Id.Connection : null));
                }

                break;
            case "queue.bind" or "exchange.bind":
                Bindings.Add(KnownBinding.Of(step, command));
                break;
            case "queue.unbind" or "exchange.unbind":
                Bindings.RemoveAll(binding => $"{binding}" == $"{KnownBinding.Of(step, command)}");
                break;
            case "basic.publish" when command.Properties.Text("expiration") == "0":
                Reach(command).ToList().ForEach(queue => Queues[queue].MayHoldExpired = true);
                break;
            default:
                channel.Apply(step, command);
                break;
        }
    }

    private void Receive(Step step, KnownChannel channel, Command[] commands)
    {
        channel.Receive(step, commands);
        ReplyAddresses.AddRange([.. commands.Select(command => command.Properties.Text("reply-to"))
            .Where(address => address.StartsWith("$reply", StringComparison.Ordinal)).Except(ReplyAddresses)]);
    }

    /// <summary>Queues and exchanges never have the same name in a script.</summary>
    private void Remove(string name)
    {
        Queues.Remove(name);
        Exchanges.Remove(name);
        Bindings.RemoveAll(binding => binding.Source == name || binding.Destination == name);
    }
}

internal sealed record KnownQueue(Table Declaration, int? Owner)
{
    public Table Arguments => Declaration.Nested("arguments");

    public long Ready { get; set; }

    /// <summary>A message with the expiration 0 waits behind others, and expires when it is the first.</summary>
    public bool MayHoldExpired { get; set; }

    /// <summary>Tells whether a client has held one of its messages since it was last empty.</summary>
    public bool HasHadUnacked { get; set; }

    /// <summary>Tells whether the arrival of a message can drop that message or another.</summary>
    public bool MayDrop => MayHoldExpired || Arguments.Has("x-max-length") || Arguments.Has("x-max-length-bytes")
        || (Arguments.Has("x-message-ttl") && Arguments.Number("x-message-ttl") == 0);
}

internal sealed record KnownBinding(string Source, string Destination, bool IsToQueue, string Key, Table Arguments)
{
    public static KnownBinding Of(Step step, Command command)
    {
        (Table arguments, string key) = (command.Arguments, command.Arguments.Text("routing-key"));
        return arguments.Has("source")
            ? new(arguments.Text("source"), arguments.Text("destination"), false, key, arguments.Nested("arguments"))
            : new(arguments.Text("exchange"), step.Queue, true, key + arguments.Text("queue") == "" ? step.Queue : key,
                arguments.Nested("arguments"));
    }
}
