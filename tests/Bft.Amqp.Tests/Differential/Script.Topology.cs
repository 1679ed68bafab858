namespace Bft.Amqp.Tests.Differential;

/// <summary>The steps that declare, bind and delete.</summary>
internal sealed partial class Script
{
    private const int Hour = 3_600_000;

    private static readonly string[] Keys = ["a", "b", "a.b", "a.b.c", "b.a", "", "a..c", "é"];
    private static readonly string[] Patterns = ["#", "*", "a.*", "a.#", "#.c", "*.b.*", "#.a.#", "*.*", "#.#", "a.*.#"];

    private string AnyQueueName() => $"$q{_random.Next(6)}";

    private string AnyExchangeName() => $"$x{_random.Next(5)}";

    /// <summary>Returns a queue that exists and that the channel may use.</summary>
    private string? UsableQueue(Func<KnownQueue, bool>? condition = null) => PickOrNull(_world.Queues
        .Where(queue => (queue.Value.Owner ?? _channel.Id.Connection) == _channel.Id.Connection)
        .Where(queue => condition?.Invoke(queue.Value) != false).Select(queue => queue.Key));

    private string ExistingExchange() =>
        (Chance(0.9) ? PickOrNull(_world.Exchanges.Keys) : null) ?? Pick("amq.direct", "amq.topic");

    private string TypeOf(string exchange) => _world.Exchanges.GetValueOrDefault(exchange)?.Text("type") ?? exchange[4..];

    private Step DeclareExchange()
    {
        string name = AnyExchangeName();
        Table declaration = _world.Exchanges.GetValueOrDefault(name)?.With("passive", Chance(0.5)) ??
        [
            ("exchange", name),
            ("type", Pick("direct", "fanout", "topic", "topic", "headers")),
            ("durable", Chance(_durability)),
            ("auto-delete", Chance(0.2)),
            ("internal", Chance(0.08)),
            ("arguments", Some((0.25, "alternate-exchange", Chance(0.9) ? AnyExchangeName() : ""), (0.05, "other", 1))),
        ];
        return Do(new Command("exchange.declare", declaration.With("nowait", Chance(0.1))));
    }

    private Step? DeclareQueue()
    {
        string name = AnyQueueName();
        if (_world.Queues.TryGetValue(name, out KnownQueue? queue))
        {
            Table again = Chance(0.5) ? queue.Declaration : [("queue", name), ("passive", true)];
            return (queue.Owner ?? _channel.Id.Connection) == _channel.Id.Connection ? Declare(name, again) : null;
        }

        if (Chance(0.03 * _durability))
        {
            return Declare(name, [("queue", name), ("durable", true), ("arguments", new Table { ("x-queue-type", "quorum") })]);
        }

        bool isServerNamed = Chance(0.1) && _world.Queues.Count < 6;
        return Declare(isServerNamed ? $"$generated{++_counter}" : name,
        [
            ("queue", isServerNamed ? "" : name),
            ("durable", Chance(_durability)),
            ("exclusive", Chance(isServerNamed ? 0.6 : 0.08)),
            ("auto-delete", Chance(0.12)),
            ("arguments", Chance(_fanciness) ? QueueArguments() : []),
        ]);
    }

    private Step Declare(string name, Table declaration)
    {
        bool isSilent = Chance(0.1) && declaration.Text("queue") != "";
        return Do(new Command("queue.declare", declaration.With("nowait", isSilent))) with { Queue = name };
    }

    private Table QueueArguments()
    {
        Table arguments = Some(
            (0.15, "x-message-ttl", Integer(Pick(0, 0, Hour))),
            (0.3, "x-max-length", Integer(Pick(0, 1, 2, 3, 5))),
            (0.12, "x-max-length-bytes", Integer(Pick(0, 20, 60, 10_000))),
            (0.25, "x-overflow", Pick("drop-head", "reject-publish", "reject-publish", "reject-publish-dlx")),
            (0.25, "x-max-priority", Integer(Pick(0, 1, 3, 5))),
            (0.15, "x-single-active-consumer", Chance(0.9)),
            (0.04, "x-expires", Integer(Hour)),
            (0.03, "x-queue-mode", Pick("default", "lazy")),
            (0.04, "x-queue-type", "classic"),
            (0.04, "x-unknown", "ignored"));
        return _random.Next(10) switch
        {
            < 3 => [.. arguments, ("x-dead-letter-exchange", ""), ("x-dead-letter-routing-key", AnyQueueName())],
            < 6 => [.. arguments, ("x-dead-letter-exchange", Chance(0.9) ? AnyExchangeName() : "")],
            < 7 => [.. arguments, ("x-dead-letter-exchange", AnyExchangeName()), ("x-dead-letter-routing-key", Pick(Keys))],
            _ => arguments,
        };
    }

    private Step? Bind()
    {
        string source = ExistingExchange();
        string key = TypeOf(source) == "topic" && Chance(0.7) ? Pick(Patterns) : Pick(Keys);

        // All scripts share the broker's own exchanges, so the keys there need the script's prefix.
        key = source.StartsWith('$') ? key : $"$.{key}";
        Table arguments = TypeOf(source) == "headers" || Chance(0.1)
            ? [.. Some((0.7, "x-match", Pick("all", "any", "any", "all-with-x", "any-with-x"))), .. MatchHeaders(0.35)]
            : [];
        if (Chance(0.25))
        {
            return Do(new Command("exchange.bind", ("source", source), ("destination", ExistingExchange()),
                ("routing-key", key), ("arguments", arguments), NoWait()));
        }

        return UsableQueue() is { } queue
            ? On(queue, "queue.bind", ("exchange", source), ("routing-key", key), ("arguments", arguments), NoWait())
            : null;
    }

    private Table MatchHeaders(double chance) => Some(
        (chance, "size", Pick(Integer(1), Integer(1), Integer(2), Differences.FloatingHeader, "1", null)),
        (chance, "colour", Pick<object?>("red", "red", "blue", "red"u8.ToArray(), null)),
        (chance / 2, "x-kind", Pick<object?>(true, true, false, new object?[] { 1 })));

    /// <summary>Removes a binding, or tries to remove one that differs a little from it.</summary>
    private Step? Unbind()
    {
        if (PickOrNull(_world.Bindings) is not { } binding)
        {
            return null;
        }

        (string, object?)[] rest =
        [
            ("routing-key", Chance(0.9) ? binding.Key : "other"),
            ("arguments", Pick(binding.Arguments, binding.Arguments, new Table(Enumerable.Reverse(binding.Arguments)), [])),
        ];
        return binding.IsToQueue
            ? On(binding.Destination, "queue.unbind", [("exchange", binding.Source), .. rest]) with { Ends = Ending.Channel }
            : Do(new Command(
                "exchange.unbind", [("source", binding.Source), ("destination", binding.Destination), NoWait(), .. rest]));
    }

    private Step Delete()
    {
        Step step = Chance(0.4)
            ? Do(new Command("exchange.delete", ("exchange", AnyExchangeName()), ("if-unused", Chance(0.3)), NoWait()))
            : On((Chance(0.8) ? UsableQueue() : null) ?? AnyQueueName(), "queue.delete",
                ("if-unused", Chance(0.25)), ("if-empty", Chance(0.25)), NoWait());
        return step with { Ends = Ending.Channel };
    }

    private Step? Purge() => UsableQueue() is { } queue ? On(queue, "queue.purge", NoWait()) : null;
}
