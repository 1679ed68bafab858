namespace Bft.Gateway.Amqp;

/// <summary>What a queue does with a message that would make it too long.</summary>
internal enum Overflow
{
    DropHead,
    RejectPublish,
    RejectAndDeadLetter,
}

/// <summary>The flags and arguments with which a queue was declared. As in RabbitMQ, unknown arguments are ignored.</summary>
internal sealed record QueueSettings(bool IsDurable, bool IsAutoDelete, FieldTable Arguments)
{
    /// <summary>RabbitMQ's default for x-delivery-limit.</summary>
    public const long UsualReturnsMax = 20;

    private const string TypeArgument = "x-queue-type";

    /// <summary>A declaration of an existing queue must agree in these. Each has a test of its value.</summary>
    private static readonly (string Name, Func<FieldValue, bool> IsValid)[] Known =
    [
        ("x-expires", value => value.Integer is > 0 and <= Content.TimeToLiveMaxMs),
        ("x-message-ttl", value => value.Integer is >= 0 and <= Content.TimeToLiveMaxMs),
        ("x-dead-letter-exchange", value => value.Text?.Length <= WireText.ShortLengthMax),
        ("x-dead-letter-routing-key", value => value.Text?.Length <= WireText.ShortLengthMax),
        ("x-max-length", value => value.Integer >= 0),
        ("x-max-length-bytes", value => value.Integer >= 0),
        ("x-max-in-memory-length", value => value.Integer >= 0),
        ("x-max-in-memory-bytes", value => value.Integer >= 0),
        ("x-max-priority", value => value.Integer is >= 0 and <= byte.MaxValue),
        ("x-overflow", value => value.Text is "drop-head" or "reject-publish" or "reject-publish-dlx"),
        ("x-queue-mode", value => value.Text is "default" or "lazy"),
        ("x-queue-version", value => value.Integer is 1 or 2),
        ("x-single-active-consumer", value => value.Flag is not null),
        ("x-quorum-initial-group-size", value => value.Integer > 0),
        ("x-queue-leader-locator", value => value.Text is "client-local" or "balanced" or "random" or "least-leaders"),
        (TypeArgument, value => value.Text is "classic" or "quorum"),
    ];

    /// <summary>RabbitMQ gives these a meaning, for queues or for consumers, and the gateway none.</summary>
    private static readonly string[] WithoutEffect =
    [
        "x-cancel-on-ha-failover", "x-consumer-timeout", "x-dead-letter-strategy", "x-delayed-retry-max", "x-delayed-retry-min",
        "x-delayed-retry-type", "x-max-age", "x-max-in-memory-bytes", "x-max-in-memory-length", "x-queue-leader-locator",
        "x-queue-master-locator", "x-queue-mode", "x-queue-version", "x-quorum-initial-group-size", "x-quorum-target-group-size",
        "x-stream-offset",
    ];

    public bool IsQuorum { get; } = Arguments[TypeArgument]?.Text == "quorum";

    public long? UnusedMs { get; } = Effective(Arguments, "x-expires")?.Integer;

    public long? TimeToLiveMs { get; } = Effective(Arguments, "x-message-ttl")?.Integer;

    public string? DeadLetterExchange { get; } = Effective(Arguments, "x-dead-letter-exchange")?.Text;

    public string? DeadLetterKey { get; } = Effective(Arguments, "x-dead-letter-routing-key")?.Text;

    public long? LengthMax { get; } = Effective(Arguments, "x-max-length")?.Integer;

    public long? BytesMax { get; } = Effective(Arguments, "x-max-length-bytes")?.Integer;

    public long PriorityMax { get; } = Arguments["x-max-priority"]?.Integer ?? 0;

    /// <summary>Only a quorum queue has this limit. A negative one means none.</summary>
    public long? ReturnsMax { get; } = Effective(Arguments, "x-delivery-limit")?.Integer is >= 0 and long limit ? limit : null;

    public bool HasSingleConsumer { get; } = Arguments["x-single-active-consumer"]?.Flag == true;

    public Overflow Overflow { get; } = Effective(Arguments, "x-overflow")?.Text switch
    {
        "reject-publish" => Overflow.RejectPublish,
        "reject-publish-dlx" => Overflow.RejectAndDeadLetter,
        _ => Overflow.DropHead,
    };

    /// <summary>The known arguments that have no effect on this queue.</summary>
    public IEnumerable<string> Ignored =>
        IgnoredIn(Arguments).Concat(!IsQuorum && ReturnsMax is not null ? ["x-delivery-limit"] : []);

    public static IEnumerable<string> IgnoredIn(FieldTable arguments) =>
        arguments.Bytes.IsEmpty ? [] : WithoutEffect.Where(name => arguments[name] is not null);

    /// <summary>Returns why a queue cannot have this dead-letter strategy, or null.</summary>
    public static string? WhyUnsupported(FieldValue? strategy) => strategy is null or { Text: "at-most-once" }
        ? null
        : "a gateway has only at-most-once, and drops a dead letter that no queue takes. Remove the setting if you accept that";

    /// <param name="queue">Names the queue in the error.</param>
    /// <param name="isExclusive">Whether it belongs to one connection.</param>
    /// <exception cref="AmqpException">An argument is invalid.</exception>
    public void Validate(string queue, bool isExclusive)
    {
        foreach ((string name, Func<FieldValue, bool> isValid) in Known)
        {
            if (Effective(Arguments, name) is { } value && !isValid(value))
            {
                throw AmqpException.Precondition($"invalid arg '{name}' for {queue}: '{value}' is not supported");
            }
        }

        // Declarations need not agree in it, so that a program can go on with a queue that an earlier release has accepted.
        if (WhyUnsupported(Arguments["x-dead-letter-strategy"]) is { } why)
        {
            throw AmqpException.Precondition($"invalid arg 'x-dead-letter-strategy' for {queue}: {why}");
        }

        if (ImportedPolicy.ValueOf(Arguments, "x-delivery-limit") is { Integer: null } limit)
        {
            throw AmqpException.Precondition($"invalid arg 'x-delivery-limit' for {queue}: '{limit}' is not supported");
        }

        string? problem = DeadLetterKey is not null && DeadLetterExchange is null
            ? $"invalid arg 'x-dead-letter-routing-key' for {queue}: it needs x-dead-letter-exchange"
            : IsQuorum && (isExclusive || IsAutoDelete || !IsDurable)
            ? $"invalid property for {queue}: a quorum queue must be durable, and neither exclusive nor auto-delete"
            : null;
        if (problem is not null)
        {
            throw AmqpException.Precondition(problem);
        }
    }

    /// <exception cref="AmqpException">A declaration differs from these settings.</exception>
    public void RequireSame(QueueSettings declared, string queue)
    {
        Declaration.RequireSame("durable", declared.IsDurable, IsDurable, queue);
        Declaration.RequireSame("auto_delete", declared.IsAutoDelete, IsAutoDelete, queue);
        FieldValue classic = FieldValue.Of("classic");
        FieldValue type = declared.Arguments[TypeArgument] ?? ImportedPolicy.ValueOf(Arguments, ImportedPolicy.DefaultType) ?? classic;
        Declaration.RequireSame(TypeArgument, type, Arguments[TypeArgument] ?? classic, queue);
        foreach ((string name, _) in Known.Where(known => known.Name != TypeArgument))
        {
            // A program may leave out what the policy sets, or repeat it.
            if (declared.Arguments[name] is not { } value || ImportedPolicy.ValueOf(Arguments, name)?.Matches(value) != true)
            {
                Declaration.RequireSame(name, declared.Arguments[name], Arguments[name], queue);
            }
        }

        if (declared.Arguments[ImportedPolicy.Argument] is not null)
        {
            // An import must not succeed on a queue that behaves otherwise than its file says.
            foreach (string name in ImportedPolicy.QueueArguments)
            {
                Declaration.RequireSame(name, Effective(declared.Arguments, name), Effective(Arguments, name), queue);
            }

            if (ImportedPolicy.ValueOf(declared.Arguments, ImportedPolicy.DefaultType) is { } usual)
            {
                Declaration.RequireSame(ImportedPolicy.DefaultType, usual, ImportedPolicy.ValueOf(Arguments, ImportedPolicy.DefaultType), queue);
            }
        }
    }

    /// <summary>The default limit of deliveries applies only with a dead-letter exchange, so that it deletes nothing unasked.</summary>
    private static FieldValue? Effective(FieldTable arguments, string name)
    {
        FieldValue? value = ImportedPolicy.Effective(arguments, name);
        bool hasUsualLimit = value is null && name == "x-delivery-limit" && arguments[TypeArgument]?.Text == "quorum"
            && ImportedPolicy.Effective(arguments, "x-dead-letter-exchange") is not null;
        return hasUsualLimit ? FieldValue.Of(UsualReturnsMax) : value;
    }
}
