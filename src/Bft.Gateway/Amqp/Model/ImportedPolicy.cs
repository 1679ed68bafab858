namespace Bft.Gateway.Amqp;

/// <summary>The argument in which `bft queues import` passes what RabbitMQ's policies gave a queue or an exchange.</summary>
/// <remarks>
/// It is a table of arguments, which take the place of the declared ones. Programs did not declare them at RabbitMQ, so
/// they need not repeat them here.
/// </remarks>
internal static class ImportedPolicy
{
    public const string Argument = "x-bft-policy";

    /// <summary>A broker without this capability would ignore the argument.</summary>
    public const string Capability = "bft.policy";

    /// <summary>This entry is the queue's type for a declaration that names none.</summary>
    public const string DefaultType = "default-queue-type";

    public const string Alternate = "alternate-exchange";

    /// <summary>The arguments of a queue that a policy can set.</summary>
    public static IReadOnlyList<string> QueueArguments { get; } =
    [
        "x-message-ttl", "x-expires", "x-max-length", "x-max-length-bytes", "x-overflow", "x-dead-letter-exchange",
        "x-dead-letter-routing-key", "x-delivery-limit",
    ];

    /// <summary>Returns the value that the policy in these arguments gives to one of them, or null.</summary>
    public static FieldValue? ValueOf(FieldTable arguments, string name) => arguments[Argument]?.Table?[name];

    /// <summary>Returns the value that is in force: the policy's, or else the declared one.</summary>
    public static FieldValue? Effective(FieldTable arguments, string name) => ValueOf(arguments, name) ?? arguments[name];
}
