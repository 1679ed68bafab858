namespace Bft.Amqp.Tests.Differential;

/// <summary>The steps that are likely to close their channel or their connection with an error.</summary>
internal sealed partial class Script
{
    private static readonly (string, object?)[] WrongQueueArguments =
    [
        ("x-message-ttl", -1), ("x-message-ttl", "1000"), ("x-message-ttl", 1.0), ("x-message-ttl", long.MaxValue),
        ("x-expires", 0), ("x-expires", true), ("x-max-length", -1), ("x-max-length", "1"), ("x-max-length", null),
        ("x-max-length-bytes", -1L), ("x-max-priority", 256), ("x-max-priority", -1), ("x-max-priority", "1"),
        ("x-overflow", "explode"), ("x-overflow", 1), ("x-dead-letter-exchange", 1), ("x-dead-letter-routing-key", "alone"),
        ("x-single-active-consumer", 1), ("x-queue-mode", "eager"), ("x-queue-type", "unknown"), ("x-queue-type", 1),
    ];

    private Step? Mistake() => Chance(0.1)
        ? ConnectionMistake() is { } fatal ? fatal with { Ends = Ending.Connection } : null
        : Pick<Func<Step?>>(
            ExchangeMistake, QueueMistake, QueueMistake, BindingMistake, PublishMistake, ChannelMistake)() is { } step
            ? step with { Ends = Ending.Channel }
            : null;

    private Step? ConnectionMistake() => _random.Next(7) switch
    {
        0 => Do(new Command("exchange.declare", ("exchange", AnyExchangeName()), ("type", Pick("", "x-unknown", "Direct")))),
        1 => Do(Message().With("immediate", true)),
        2 => Do(new Command("basic.qos", ("prefetch-size", 1L), ("global", true))),
        3 => Do(new Command("basic.recover")),
        4 => Do(new Command("channel.flow")),
        _ => PickOrNull(_channel.Consumers.Where(consumer => consumer != _channel.ReplyConsumer)) is { } consumer
            ? On(AnyQueueName(), "basic.consume", ("consumer-tag", consumer.Tag))
            : null,
    };

    private Step? ExchangeMistake()
    {
        string reserved = Pick("", "amq.new", "amq.direct", "amq.fanout", "amq.topic", "amq.headers", "amq.match");
        Table? existing = PickOrNull(_world.Exchanges.Values);
        string flag = Pick("durable", "auto-delete", "internal");
        Table? declaration = _random.Next(8) switch
        {
            0 => [("exchange", reserved), ("type", Pick("direct", "headers")), ("durable", Chance(0.8)), ("passive", Chance(0.3))],
            1 => [("exchange", AnyExchangeName()), ("type", "x-unknown"), ("passive", true)],
            2 => [("exchange", "$wrong"), ("type", "direct"), ("arguments", new Table { ("alternate-exchange", 1) })],
            3 => existing?.With("type", Pick("direct", "topic")),
            4 => existing?.With("arguments", Some((0.5, "alternate-exchange", AnyExchangeName()), (0.5, "other", 2))),
            5 or 6 => existing?.With(flag, !existing.Is(flag)),
            _ => [],
        };
        return declaration is null ? null
            : Do(declaration.Count == 0
                ? new Command("exchange.delete", ("exchange", reserved))
                : new("exchange.declare", declaration));
    }

    private Step? QueueMistake()
    {
        string name = AnyQueueName();
        KnownQueue? existing = _world.Queues.GetValueOrDefault(name);
        string flag = Pick("durable", "exclusive", "auto-delete");
        string odd = Pick("amq.new", "", World.ReplyQueue, "$missing");
        return _random.Next(9) switch
        {
            0 or 1 => Declare("$wrong", [("queue", "$wrong"), ("arguments", new Table { Pick(WrongQueueArguments) })]),
            2 => Declare(odd, [("queue", odd), ("passive", odd != "amq.new")]),
            3 => Declare(name, [("queue", name), ("passive", true)]),
            4 => existing is null ? null : Declare(name, existing.Declaration.With(flag, !existing.Declaration.Is(flag))),
            5 => existing is null || existing.Arguments.Text("x-queue-type") == "quorum" ? null
                : Declare(name, existing.Declaration.With("arguments", Changed(existing.Arguments))),
            6 => Subscribe(On(name, "basic.consume", ("exclusive", Chance(0.5)),
                ("arguments", Some((0.3, "x-priority", "1")))), $"$c{++_counter}"),
            7 => On(name, Pick("basic.get", "queue.purge")),
            _ => _channel.LastQueue is null
                ? Do(new Command(Pick("basic.get", "queue.purge", "queue.delete", "basic.consume")))
                : null,
        };
    }

    /// <summary>Drops or adds an argument, or changes only the types of the numbers, which is no difference.</summary>
    private Table Changed(Table arguments) => _random.Next(3) switch
    {
        0 => new(arguments.Skip(1)),
        1 => [.. arguments, .. QueueArguments().Where(entry => !arguments.Has(entry.Name)).Take(1)],
        _ => new(arguments.Select(entry =>
            (entry.Name, entry.Value is string or bool ? entry.Value : (object?)Integer((int)arguments.Number(entry.Name))))),
    };

    private Step BindingMistake()
    {
        string Exchange() => Chance(0.2) ? "" : AnyExchangeName();
        (string, object?) arguments = ("arguments", Some((0.4, "x-match", Pick<object>("some", 1))));
        return Chance(0.5)
            ? On(AnyQueueName(), Pick("queue.bind", "queue.bind", "queue.unbind"), ("exchange", Exchange()), arguments)
            : Do(new Command(
                Pick("exchange.bind", "exchange.unbind"), ("source", Exchange()), ("destination", Exchange()), arguments));
    }

    private Step? PublishMistake()
    {
        Command message = Message();
        Command With(string property, object value) => message with { Properties = message.Properties.With(property, value) };
        Command? wrong = _random.Next(6) switch
        {
            0 => message.With("exchange", "$missing"),
            1 => _world.Exchanges.FirstOrDefault(one => one.Value.Is("internal")).Key is { } name
                ? message.With("exchange", name)
                : null,
            2 => With("user-id", Pick("other", "")),
            3 => With("expiration", Pick("", "-1", "soon", "1.5", "10 ", "99999999999999999999")),
            4 => With("headers", new Table { (Pick("CC", "BCC"), "a") }),
            _ => _channel.ReplyConsumer is null ? With("reply-to", World.ReplyQueue) : null,
        };
        return wrong is null ? null : Do(wrong);
    }

    private Step? ChannelMistake()
    {
        // A tag that has been settled, or needed no ack, is as unknown as one that was never used.
        long tag = Pick(0, 1_000_000, _random.NextInt64(_channel.LastTag + 1));
        bool isUnknown = !_channel.Unacked.Exists(delivery => delivery.Tag == tag);
        return _random.Next(6) switch
        {
            0 => _channel.IsTransactional ? Do(new Command("confirm.select")) : Do(CommitOrRollback()),
            1 => _channel.IsConfirming ? Do(new Command("tx.select")) : null,
            2 => On(World.ReplyQueue, "basic.consume", ("no-ack", _channel.ReplyConsumer is not null)),
            3 => isUnknown ? Do(new Command("basic.reject", ("delivery-tag", tag))) : null,
            _ => isUnknown ? Do(new Command(
                Pick("basic.ack", "basic.nack"), ("delivery-tag", tag), ("multiple", tag > 0 && Chance(0.5)))) : null,
        };
    }
}
