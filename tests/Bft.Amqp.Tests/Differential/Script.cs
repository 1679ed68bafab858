namespace Bft.Amqp.Tests.Differential;

/// <summary>Chooses random steps from a seed and from what RabbitMQ has answered so far.</summary>
/// <remarks>This part has the weights, and the steps of channels and connections.</remarks>
internal sealed partial class Script
{
    public const int Restarts = 2;

    private const int StepsPerPart = 50;

    private readonly Random _random;
    private readonly World _world;
    private readonly int _connections;
    private readonly int _channels;

    /// <summary>The chance that a queue or an exchange is durable.</summary>
    private readonly double _durability;

    /// <summary>The chance that a queue has arguments.</summary>
    private readonly double _fanciness;
    private int _counter;
    private int _part;

    /// <summary>The channel of the step that is being chosen.</summary>
    private KnownChannel _channel = null!;

    public Script(int seed, World world)
    {
        (_random, _world) = (new Random(seed), world);
        (_connections, _channels) = (_random.Next(1, 4), _random.Next(2, 4));
        (_durability, _fanciness) = (Pick(0, 0.5, 0.8, 1), Pick(0.1, 0.6, 0.9, 1));
    }

    private bool MustPersist => _part < Restarts && _durability > 0;

    /// <summary>Returns the steps up to the next restart. The caller updates the world after each.</summary>
    public IEnumerable<Step> NextPart()
    {
        for (int count = 0; count < StepsPerPart; count++)
        {
            yield return Choose();
        }

        foreach (Step step in _part < Restarts ? PrepareRestart() : Drain())
        {
            yield return step;
        }

        _part++;
    }

    private Step Choose()
    {
        while (true)
        {
            _channel = _world[new ChannelId(_random.Next(_connections), 1 + _random.Next(_channels))];
            (int Weight, Func<Step?> Make)[] choices = Choices();
            int point = _random.Next(choices.Sum(choice => choice.Weight));
            if (choices.First(choice => (point -= choice.Weight) < 0).Make() is { } step && IsAllowed(step))
            {
                return step;
            }
        }
    }

    private (int, Func<Step?>)[] Choices()
    {
        bool isReady = _world.Queues.Count >= 2;
        int consumers = _world.Channels.Sum(channel => channel.Consumers.Count);
        return
        [
            (_world.Exchanges.Count < 2 ? 100 : 4, DeclareExchange),
            (isReady ? 8 : 150, DeclareQueue),
            (_world.Bindings.Count < 3 ? 100 : 10, Bind),
            (3, Unbind),
            (3, Delete),
            (2, Purge),
            (isReady ? 70 : 5, Publish),
            (10, PublishAndGoOn),
            (_channel.ReplyConsumer is null ? 0 : 30, Request),
            (_world.ReplyAddresses.Count == 0 ? 0 : 6, Reply),
            (14, Get),
            (consumers < 2 ? 40 : consumers < 6 ? 14 : 2, Consume),
            (2, ConsumeReplies),
            (8, Cancel),
            (_channel.Unacked.Count > 2 ? 150 : 80, Settle),
            (5, Recover),
            (_channel.LastTag == 0 ? 16 : 6, Qos),
            (7, SelectMode),
            (_channel.Uncommitted.Count > 0 ? 100 : 2, EndTransaction),
            (4, Close),
            (14, Mistake),
        ];
    }

    private bool IsAllowed(Step step) => !Differences.Excludes(_world, step, MustPersist)
        && !new Impact(_world, step, step.Ends).IsRace
        && (step.Ends == Ending.Nothing || !new Impact(_world, step, Ending.Nothing).IsRace);

    /// <summary>Closes channels until the rest can end in any order. Those keep their consumers and unacked messages.</summary>
    private IEnumerable<Step> PrepareRestart()
    {
        Step restart = new(default(ChannelId)) { Ends = Ending.Broker };
        while (Deletions().Any() || new Impact(_world, restart, Ending.Broker).IsRace)
        {
            yield return Deletions().Concat(_world.Channels.Where(channel => !channel.IsIdle).Select(CloseOf))
                .FirstOrDefault(IsAllowed) ?? Choose();
        }

        yield return restart;

        IEnumerable<Step> Deletions() => _world.Queues.Where(queue => Differences.LosesAtRestart(_world, queue.Key))
            .Select(queue => new Step(new(queue.Value.Owner ?? 0, 1), new Command("queue.delete", ("queue", queue.Key)))
            {
                Queue = queue.Key,
            });
    }

    /// <summary>Gets the messages that are left, so that they are compared too.</summary>
    private IEnumerable<Step> Drain()
    {
        foreach ((string name, KnownQueue queue) in _world.Queues.ToList())
        {
            Command get = new("basic.get", ("queue", name), ("no-ack", true));
            Step step = new(new ChannelId(queue.Owner ?? 0, _channels + 1), get) { Queue = name };
            for (int count = 0; count < 8 && queue.Ready > 0 && IsAllowed(step); count++)
            {
                yield return step;
            }
        }
    }

    private static Step CloseOf(KnownChannel channel) =>
        new(channel.Id, new Command("channel.close", ("reply-code", 200L))) { Ends = Ending.Channel };

    private Step? Close() => _random.Next(4) switch
    {
        0 => Do(new Command("connection.close", ("reply-code", 200L))) with { Ends = Ending.Connection },
        1 => Do() with { Ends = Ending.Socket },
        _ => _channel.IsIdle ? null : CloseOf(_channel),
    };

    private Step Qos() => Do(new Command("basic.qos", ("prefetch-count", Pick(0L, 1, 1, 2, 2, 3, 5)), ("global", Chance(0.3))));

    private Step SelectMode() => Do(_channel.IsTransactional || (!_channel.IsConfirming && Chance(0.3))
        ? new Command("tx.select")
        : new Command("confirm.select", NoWait()));

    private Step? EndTransaction() => _channel.IsTransactional ? Do(CommitOrRollback()) : null;

    private Command CommitOrRollback() => new(Chance(0.8) ? "tx.commit" : "tx.rollback");

    private Step Do(params Command[] commands) => new(_channel.Id, commands);

    /// <summary>Makes a step whose command is about a queue. It may leave the name of the last declared queue empty.</summary>
    private Step On(string queue, string method, params (string, object?)[] arguments)
    {
        string name = queue == _channel.LastQueue && Chance(0.3) ? "" : queue;
        return Do(new Command(method, [("queue", name), .. arguments])) with { Queue = queue };
    }

    private (string, object?) NoWait() => ("nowait", Chance(0.1));

    private bool Chance(double chance) => _random.NextDouble() < chance;

    private T Pick<T>(params T[] values) => values[_random.Next(values.Length)];

    private T? PickOrNull<T>(IEnumerable<T> values)
        where T : class => values.ToArray() is { Length: > 0 } all ? Pick(all) : null;

    /// <summary>Returns the entries whose chance comes true.</summary>
    private Table Some(params (double Chance, string Name, object? Value)[] entries) =>
        new(entries.Where(entry => Chance(entry.Chance)).Select(entry => (entry.Name, entry.Value)));

    /// <summary>Clients send a number in whichever type their language has.</summary>
    private object Integer(int value) => value is < 0 or > 100
        ? Pick<object>(value, (long)value)
        : Pick<object>(value, (long)value, (short)value, (sbyte)value, (byte)value, (ushort)value, (uint)value);
}
