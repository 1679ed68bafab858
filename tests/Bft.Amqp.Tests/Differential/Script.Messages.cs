using System.Text;

namespace Bft.Amqp.Tests.Differential;

/// <summary>The steps that publish, receive and settle messages.</summary>
internal sealed partial class Script
{
    private const int BodyBytesPerFrame = Player.FrameMax - RawWriter.FrameOverhead;

    private static readonly Table AllTypes =
    [
        ("true", true), ("sbyte", (sbyte)-8), ("byte", (byte)200), ("short", (short)-16), ("ushort", (ushort)60_000),
        ("int", -32), ("uint", 4_000_000_000), ("long", long.MinValue), ("float", 1.5f), ("double", -0.1), ("decimal", 12.34m),
        ("string", "grüße"), ("", ""), ("bytes", new byte[] { 0, 0xCE, 0xFF }), ("time", DateTimeOffset.UnixEpoch.AddDays(1)),
        ("void", null), ("array", new object?[] { 1, "two", null, Array.Empty<object?>(), new Table { ("in", 1L) } }),
        ("table", new Table { ("z", 1), ("a", new Table()) }),
    ];

    private Step Publish() => Committed(Messages());

    private Command[] Messages() => [.. Enumerable.Range(0, Pick(1, 1, 1, 2, 3, 5)).Select(_ => Message())];

    private Step Committed(params Command[] messages) =>
        Do(_channel.IsTransactional ? [.. messages, CommitOrRollback()] : messages);

    /// <summary>Publishes and sends the next command at once, which must not overtake the messages.</summary>
    private Step? PublishAndGoOn()
    {
        Step? next = _channel.Consumers.Count > 0 ? null : Pick<Func<Step?>>(Get, Get, Purge, Bind, Unbind, CloseIdle)();
        bool mayFail = next?.Commands[0].Name == "queue.unbind" && _world.Queues[next.Queue].Owner is not null;
        return next is null || mayFail ? null : next with { Commands = [.. Messages(), .. next.Commands] };
    }

    /// <summary>
    /// A close may or may not come before confirms, and the connection's consumers may or may not get the message.
    /// </summary>
    private Step? CloseIdle() => _channel.IsConfirming || !_channel.IsIdle ? null
        : _world.Channels.TrueForAll(channel => channel.IsIdle || channel.Id.Connection != _channel.Id.Connection) && Chance(0.3)
            ? Do(new Command("connection.close", ("reply-code", 200L))) with { Ends = Ending.Connection }
            : CloseOf(_channel);

    private Command Message()
    {
        KnownBinding? binding = Chance(0.8) ? PickOrNull(_world.Bindings) : null;
        string exchange = Chance(0.35) ? "" : binding?.Source ?? ExistingExchange();
        exchange = _world.Exchanges.GetValueOrDefault(exchange)?.Is("internal") == true ? "" : exchange;
        string Key() => exchange == "" ? (Chance(0.9) ? PickOrNull(_world.Queues.Keys) : null) ?? AnyQueueName()
            : binding is not null && Chance(0.5) ? binding.Key
            : exchange.StartsWith('$') ? Pick(Keys) : $"$.{Pick(Keys)}";

        Table headers =
        [
            .. MatchHeaders(0.5),
            .. Some((0.1, "CC", new object?[] { Key(), Pick<object>(Key(), 1) }), (0.1, "BCC", new object?[] { Key() })),
            .. Chance(0.05) ? AllTypes : [],
        ];
        double rare = Chance(0.1) ? 0.7 : 0;
        Table properties = Some(
            (0.7, "headers", headers),
            (MustPersist ? 1 : 0.6, "delivery-mode", MustPersist ? 2L : Pick(1L, 2)),
            (0.5, "priority", Pick(0L, 1, 2, 3, 9, 255)),
            (0.1, "expiration", Pick("0", $"{Hour}")),
            (rare, "content-type", "text/plain"),
            (rare, "content-encoding", ""),
            (rare, "correlation-id", "ü"),
            (rare, "reply-to", "somewhere"),
            (rare, "message-id", new string('i', 255)),
            (rare, "timestamp", DateTimeOffset.UnixEpoch.AddDays(2)),
            (rare, "type", "kind"),
            (rare, "user-id", "guest"),
            (rare, "app-id", "script"),
            (rare, "cluster-id", "old"));
        return new Command("basic.publish", ("exchange", exchange), ("routing-key", Key()), ("mandatory", Chance(0.3)))
        {
            Properties = properties,
            Body = Body(),
        };
    }

    private byte[] Body()
    {
        byte[] body = new byte[Chance(0.9) ? Pick(8, 8, 10, 20) : Pick(0, 0, BodyBytesPerFrame, BodyBytesPerFrame + 1, 20_000)];
        _random.NextBytes(body);
        byte[] label = Encoding.ASCII.GetBytes($"m{++_counter}".PadRight(20, '.'));
        label.AsSpan(0, Math.Min(body.Length, label.Length)).CopyTo(body);
        return body;
    }

    private Step? ConsumeReplies() => _channel.ReplyConsumer is not null ? null
        : Subscribe(On(World.ReplyQueue, "basic.consume", ("no-ack", true)), $"$reply-consumer{++_counter}");

    private Step Request()
    {
        Command message = Message();
        string address = _channel.ReplyConsumer!.ReplyAddress[1..];
        Table properties = message.Properties.With("reply-to", World.ReplyQueue).With("correlation-id", address);
        return Committed(message with { Properties = properties });
    }

    /// <summary>Sends a direct reply, or asks whether its consumer is still there.</summary>
    private Step Reply()
    {
        string address = Chance(0.7) ? _world.ReplyAddresses[^1] : PickOrNull(_world.ReplyAddresses)!;
        return Chance(0.8)
            ? Do(Message().With("exchange", "").With("routing-key", address))
            : Declare(address, [("queue", address), ("passive", true)]) with { Ends = Ending.Channel };
    }

    private Step? Get() => UsableQueue(queue => queue.Ready > 0 || Chance(0.15)) is { } queue
        ? On(queue, "basic.get", ("no-ack", Chance(0.25)))
        : null;

    private Step? Consume()
    {
        if (UsableQueue() is not { } queue)
        {
            return null;
        }

        Table arguments = Some((0.2, "x-priority", Integer(Pick(-1, 0, 1, 5))));
        Step step = On(queue, "basic.consume",
            ("no-ack", Chance(0.2)), ("exclusive", Chance(0.05)), ("no-local", Chance(0.05)), ("arguments", arguments));
        return Subscribe(step, $"$c{++_counter}") with { Ends = Ending.Channel };
    }

    private Step Subscribe(Step step, string tag) => step with
    {
        Commands = [Chance(0.25) ? step.Commands[0] : step.Commands[0].With("consumer-tag", tag).With("nowait", Chance(0.1))],
        Consumer = tag,
    };

    private Step? Cancel() => (PickOrNull(_channel.Consumers)?.Tag ?? (Chance(0.05) ? "unknown" : null)) is { } tag
        ? Do(new Command("basic.cancel", ("consumer-tag", tag), NoWait()))
        : null;

    private Step? Settle()
    {
        if (PickOrNull(_channel.Unacked) is not { } delivery)
        {
            return null;
        }

        bool isMultiple = Chance(0.35);
        (string, object?) tag = ("delivery-tag", isMultiple && (delivery.HasRaced || Chance(0.2)) ? 0 : delivery.Tag);
        return Do(_random.Next(isMultiple ? 4 : 5) switch
        {
            < 2 => new Command("basic.ack", tag, ("multiple", isMultiple)),
            < 4 => new Command("basic.nack", tag, ("multiple", isMultiple), ("requeue", Chance(0.4))),
            _ => new Command("basic.reject", tag, ("requeue", Chance(0.4))),
        });
    }

    private Step? Recover() => _channel.Unacked.Count > 0 || Chance(0.05)
        ? Do(new Command(Chance(0.8) ? "basic.recover" : "basic.recover-async", ("requeue", true)))
        : null;
}
