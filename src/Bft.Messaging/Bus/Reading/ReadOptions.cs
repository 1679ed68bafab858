using Bft.Client;
using Bft.Protocol.Ordering;

namespace Bft.Messaging;

/// <summary>How a <see cref="MessageBus"/> reads a topic.</summary>
public sealed record ReadOptions
{
    /// <summary>The largest <see cref="DuplicateWindow"/>.</summary>
    public const int DuplicateWindowMax = 10_000_000;

    /// <inheritdoc cref="SubscriptionOptions.From"/>
    public StartFrom From { get; init; }

    /// <inheritdoc cref="SubscriptionOptions.Tail"/>
    public int? Tail { get; init; }

    /// <inheritdoc cref="SubscriptionOptions.Since"/>
    public DateTimeOffset? Since { get; init; }

    /// <inheritdoc cref="SubscriptionOptions.UntilEnd"/>
    public bool UntilEnd { get; init; }

    /// <inheritdoc cref="SubscriptionOptions.Ordered"/>
    public bool Ordered { get; init; }

    /// <inheritdoc cref="SubscriptionOptions.IgnoreOrder"/>
    public bool IgnoreOrder { get; init; }

    /// <inheritdoc cref="SubscriptionOptions.StartAtPosition"/>
    public OrderPosition? StartAtPosition { get; init; }

    /// <summary>The name of a durable cursor. The next run resumes at the first message that was not acknowledged.</summary>
    /// <value>The default is null, which remembers nothing.</value>
    public string? CursorName { get; init; }

    /// <inheritdoc cref="SubscriptionOptions.Subjects"/>
    public IReadOnlyList<string>? Subjects { get; init; }

    /// <summary>With a cursor, reading pauses while this many messages are not acknowledged.</summary>
    /// <value>At least 1. The default is 1,024.</value>
    public int MaxAckPending { get; init; } = 1024;

    /// <summary>Drops a message if one of its sender's last so many had the same id and payload.</summary>
    /// <remarks>With a cursor, an id counts once its message is acknowledged, and is remembered on disk.</remarks>
    /// <value>From 0 to 10,000,000. The default is 0, which drops nothing.</value>
    public int DuplicateWindow { get; init; }

    /// <summary>Whether to deliver messages that have expired like any other.</summary>
    /// <value>The default is false, which skips them. In an ordered topic they come in their place, with an error.</value>
    public bool IncludeExpired { get; init; }

    /// <inheritdoc cref="SubscriptionOptions.AllowGaps"/>
    public bool AllowGaps { get; init; }

    /// <summary>Whether mail that cannot be decrypted is delivered with its error. Acknowledging it gives it up for good.</summary>
    /// <value>The default is false, with which such mail stays unread, and an <see cref="UndecryptableMailException"/> ends the loop.</value>
    public bool IncludeUndecryptable { get; init; }

    /// <inheritdoc cref="SubscriptionOptions.OnSkipped"/>
    public Action<SlotsSkipped>? OnSkipped { get; init; }

    /// <summary>Is called by the reading loop for a batch whose last message is not delivered, such as a part of a large one.</summary>
    internal Func<DeliveredBatch, Task>? OnBatchPassed { get; init; }
}
