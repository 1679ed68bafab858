using Bft.Gateway.Amqp;

namespace Bft.Cli.Queues;

/// <summary>What RabbitMQ 4.2 makes of the policies of a virtual host, for one queue or exchange.</summary>
/// <remarks>
/// Only the matching policy of the highest priority applies, and likewise one operator policy. Of two limits the lower
/// one holds. For other keys, the operator policy wins over the policy, and a declared argument over both, except that a
/// policy sets the overflow of a quorum queue.
/// </remarks>
internal sealed class EffectivePolicy
{
    private const string DeadLetterExchange = "x-dead-letter-exchange";
    private const string DeliveryLimit = "x-delivery-limit";

    private readonly string _type;
    private readonly FieldTable _policy;
    private readonly FieldTable _operators;

    /// <param name="policies">Those of the virtual host.</param>
    /// <param name="name">The name of the queue or exchange.</param>
    /// <param name="type">As for <see cref="RabbitPolicy.Matches"/>.</param>
    public EffectivePolicy(IEnumerable<RabbitPolicy> policies, string name, string type)
    {
        _type = type;
        RabbitPolicy[] matching = [.. policies.Where(policy => policy.Matches(name, type)).OrderByDescending(policy => policy.Priority)];
        _policy = Choose([.. matching.Where(policy => !policy.IsOperators)]);
        _operators = Choose([.. matching.Where(policy => policy.IsOperators)]);
    }

    /// <summary>Why it cannot be known, or null.</summary>
    public string? Problem { get; private set; }

    /// <summary>Returns the arguments that an exchange gets beside its own.</summary>
    public FieldTable ForExchange(FieldTable arguments) =>
        arguments[ImportedPolicy.Alternate] is null && _policy[ImportedPolicy.Alternate] is { } alternate
            ? FieldTable.Of((ImportedPolicy.Alternate, alternate))
            : default;

    /// <summary>Returns the arguments that a queue gets beside its own, or in their place.</summary>
    /// <param name="arguments">The declared ones.</param>
    /// <param name="hasUsualLimit">Whether the broker limits the deliveries of a quorum queue by default.</param>
    public FieldTable ForQueue(FieldTable arguments, bool hasUsualLimit)
    {
        FieldTable given = default;
        foreach (string argument in ImportedPolicy.QueueArguments)
        {
            string key = argument["x-".Length..];
            FieldValue? ofPolicies = Merge(argument, _operators[key], _policy[key]);
            FieldValue? value = _type == RabbitPolicy.Quorum && argument == "x-overflow"
                ? ofPolicies
                : Merge(argument, arguments[argument], ofPolicies);
            if (value is { } effective && arguments[argument]?.Matches(effective) != true)
            {
                given = given.With(argument, effective);
            }
        }

        if (_type == RabbitPolicy.Quorum && hasUsualLimit && (given[DeliveryLimit] ?? arguments[DeliveryLimit]) is null)
        {
            given = given.With(DeliveryLimit, FieldValue.Of(QueueSettings.UsualReturnsMax));
        }

        // RabbitMQ ignores a policy's routing key for a queue without such an exchange.
        return (given[DeadLetterExchange] ?? arguments[DeadLetterExchange]) is null ? given.Without("x-dead-letter-routing-key") : given;
    }

    private static FieldValue? Merge(string argument, FieldValue? preferred, FieldValue? other)
    {
        if (preferred?.Integer is not { } first || other?.Integer is not { } second)
        {
            return preferred ?? other;
        }

        // A negative limit of deliveries stands for none.
        bool isOneUnlimited = argument == DeliveryLimit && (first < 0 || second < 0);
        return FieldValue.Of(isOneUnlimited ? Math.Max(first, second) : Math.Min(first, second));
    }

    private FieldTable Choose(RabbitPolicy[] byPriority)
    {
        if (byPriority is not [var first, ..])
        {
            return default;
        }

        foreach (RabbitPolicy policy in byPriority.TakeWhile(policy => policy.Priority >= first.Priority))
        {
            policy.OnApplied();
            if (!policy.Settings.Sorted().Bytes.Span.SequenceEqual(first.Settings.Sorted().Bytes.Span))
            {
                Problem = $"The policies '{first.Entry.Name}' and '{policy.Entry.Name}' match it with the same priority, so "
                    + "RabbitMQ may apply either. Raise the priority of one in the file.";
            }
        }

        return first.Settings;
    }
}
