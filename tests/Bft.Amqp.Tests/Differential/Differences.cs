namespace Bft.Amqp.Tests.Differential;

/// <summary>All that the comparison leaves out, apart from the races that <see cref="Impact"/> finds.</summary>
internal static class Differences
{
    /// <summary>It equals no integer, because a headers exchange matches 1.0 with 1 at the gateway, and not in RabbitMQ.</summary>
    public const double FloatingHeader = 1.5;

    private const string PublisherHeader = "bft-publisher";

    /// <summary>The gateway's quorum queues behave as classic ones, so RabbitMQ is asked for a classic one.</summary>
    public static Command ForRabbit(Command command) => command.MapStrings(text => text == "quorum" ? "classic" : text);

    /// <summary>Generated names differ, except for these beginnings. The player replaces them with the script's.</summary>
    public static bool IsGenerated(string name) => name.StartsWith("amq.gen-", StringComparison.Ordinal)
        || name.StartsWith("amq.ctag-", StringComparison.Ordinal)
        || name.StartsWith($"{World.ReplyQueue}.", StringComparison.Ordinal);

    /// <summary>Removes from a received command what may differ.</summary>
    public static Command Normalize(Command command, bool isGateway)
    {
        // The wording of an error is free. Programs do compare the text of a return, which is NO_ROUTE.
        if (command.Name is "channel.close" or "connection.close")
        {
            return command with { Arguments = command.Arguments.Without("reply-text") };
        }

        if (!command.HasContent)
        {
            return command;
        }

        // RabbitMQ sorts the headers by name. The gateway keeps the publisher's order.
        Table headers = Sorted(command.Properties.Nested("headers"));
        if (command.Name == "basic.return")
        {
            // The gateway returns a message to its publisher as it was sent. RabbitMQ removes BCC.
            return command.Properties.Has("headers")
                ? command with { Properties = command.Properties.With("headers", isGateway ? headers.Without("BCC") : headers) }
                : command;
        }

        // The gateway names the publisher in every delivery, so its deliveries always have a table of headers.
        Assert.True(!isGateway || headers.Text(PublisherHeader) != "", $"A delivery lacks {PublisherHeader}: {command}");
        headers = headers.Without(PublisherHeader);

        // The gateway's quorum queues count redeliveries as RabbitMQ's do, which the classic queue in their place does not.
        headers = headers.Without("x-delivery-count");

        // A dead letter has the time of each death, and the order of its fields is free.
        if (headers["x-death"] is object?[] deaths)
        {
            headers = headers.With("x-death", deaths.Select(WithoutTime).ToArray());

            // The gateway removes CC when a dead-letter routing key replaces those keys. RabbitMQ keeps the header.
            headers = headers.Without("CC");
        }

        Table properties = command.Properties.Without("headers");
        return command with { Properties = headers.Count == 0 ? properties : properties.With("headers", headers) };
    }

    /// <summary>A direct reply from RabbitMQ has the same delivery tag as the next delivery, which is a bug.</summary>
    public static bool HasOwnTag(string queue) => queue != World.ReplyQueue;

    /// <summary>Tells whether a script must not take this step, because the brokers are known to differ in it.</summary>
    public static bool Excludes(World world, Step step, bool isBeforeRestart) =>
        step.Commands.Any(command => IsIntended(world, step, command, isBeforeRestart)
            || IsRabbitBug(world, step, command) || HidesWrongKey(world, command));

    /// <summary>
    /// Requeued messages can take a queue with reject-publish beyond its limit. RabbitMQ then drops the oldest at its next
    /// start, although it has confirmed them.
    /// </summary>
    public static bool LosesAtRestart(World world, string name) =>
        world.Queues[name] is var queue && queue.Declaration.Is("durable")
        && queue.Arguments.Text("x-overflow").StartsWith("reject", StringComparison.Ordinal)
        && ((queue.Arguments.Has("x-max-length-bytes") && queue.HasHadUnacked) || (queue.Arguments.Has("x-max-length")
            && queue.Ready + world.UnackedOf(name) > queue.Arguments.Number("x-max-length")));

    private static bool IsIntended(World world, Step step, Command command, bool isBeforeRestart)
    {
        KnownChannel channel = world[step.Channel];
        return command.Name switch
        {
            // An unknown type closes the gateway's connection with 503, as in the protocol. RabbitMQ closes the channel with 406.
            "exchange.declare" => !command.Arguments.Is("passive")
                && command.Arguments.Text("type") is not ("direct" or "fanout" or "topic" or "headers"),

            // An x-max-priority of 0 means no priorities at the gateway. RabbitMQ takes it for 1.
            "queue.declare" => !world.Queues.ContainsKey(step.Queue)
                && command.Arguments.Nested("arguments") is var table
                && table["x-max-priority"] is not (null or string) && table.Number("x-max-priority") == 0,

            // The gateway keeps transient messages in durable queues over a restart.
            "basic.publish" when isBeforeRestart && command.Properties.Number("delivery-mode") != 2 => true,

            // The gateway routes a transaction's messages at the commit, and RabbitMQ when they arrive. So nothing may
            // come in between.
            "basic.publish" => channel.IsTransactional && (step.Ends == Ending.Nothing || step.Commands.Length > 1)
                && step.Commands[^1].Name is not ("tx.commit" or "tx.rollback" or "channel.close" or "connection.close"),
            _ => false,
        };
    }

    private static bool IsRabbitBug(World world, Step step, Command command)
    {
        KnownChannel channel = world[step.Channel];
        Table arguments = command.Arguments;
        return command.Name switch
        {
            // RabbitMQ returns a mandatory direct reply although it delivers it, and delivers one before the commit.
            "basic.publish" when world.ReplyAddresses.Contains(arguments.Text("routing-key")) =>
                arguments.Is("mandatory") || channel.IsTransactional,

            // RabbitMQ does not notice an expired message that its priority puts before the others, and delivers it.
            "basic.publish" => command.Properties.Text("expiration") == "0"
                && world.Reach(command).Any(queue => world.Queues[queue].Arguments.Has("x-max-priority")),

            // RabbitMQ fails with an internal error when a channel asks for its own reply address.
            "queue.declare" when channel.ReplyAddresses.Contains(step.Queue) => true,

            // RabbitMQ would apply the acks for a deleted queue to a new queue of the same name.
            "queue.declare" => !world.Queues.ContainsKey(step.Queue) && world.UnackedOf(step.Queue) > 0,

            // When a channel's limit begins, RabbitMQ counts unacked gets and never subtracts them. It also subtracts
            // uncommitted acks twice.
            "basic.qos" when arguments.Is("global")
                && (channel.Uncommitted.Count > 0 || channel.Held.Any(delivery => delivery.Consumer is null)) => true,

            // A channel's limit also stops RabbitMQ's consumers without acks, for which the protocol says to ignore it.
            "basic.qos" => arguments.Is("global") && channel.Consumers.Exists(consumer => consumer.IsNoAck),
            "basic.consume" => arguments.Is("no-ack") && channel.HasGlobalLimit,

            // After a cancel, RabbitMQ gives the next single active consumer nothing until something else happens.
            "basic.cancel" => channel.Consumers.Exists(consumer => consumer.Tag == arguments.Text("consumer-tag")
                && world.Queues.GetValueOrDefault(consumer.Queue) is { Ready: > 0 } queue
                && queue.Arguments.Is("x-single-active-consumer") && world.ConsumersOf(consumer.Queue).Count() > 1),
            _ => false,
        };
    }

    /// <summary>
    /// To keep BCC out of x-death, RabbitMQ removes the first equal routing key. That changes the order of the keys if BCC
    /// repeats one of them, and removes a dead-letter routing key that is the same by chance.
    /// </summary>
    private static bool HidesWrongKey(World world, Command command)
    {
        const string DeadLetterKey = "x-dead-letter-routing-key";
        if (command.Name == "queue.declare")
        {
            return command.Arguments.Nested("arguments")[DeadLetterKey] is string key && world.BlindCopies.Contains(key);
        }

        string[] copies = World.KeysIn(command, "CC");
        return World.KeysIn(command, "BCC").Any(blind =>
            (copies.Length > 0 && (blind == command.Arguments.Text("routing-key") || copies.Contains(blind)))
            || world.Queues.Values.Any(queue => queue.Arguments[DeadLetterKey] as string == blind));
    }

    private static object? WithoutTime(object? death) =>
        death is Table table && table["time"] is DateTimeOffset time && time > DateTimeOffset.UtcNow.AddHours(-1)
            && time < DateTimeOffset.UtcNow.AddMinutes(1)
            ? Sorted(table.With("time", "recent"))
            : death;

    private static Table Sorted(Table table) => new(table.OrderBy(entry => entry.Name, StringComparer.Ordinal));
}
