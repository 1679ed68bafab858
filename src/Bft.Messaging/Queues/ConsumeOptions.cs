using Bft.Client;

namespace Bft.Messaging;

/// <summary>How jobs are consumed from a topic.</summary>
public sealed record ConsumeOptions
{
    /// <summary>The consumer group that shares the jobs. Its progress is kept in the topic <c>group/NAME</c>.</summary>
    /// <value>The default is null: this consumer gets all jobs, and keeps its progress in the client's data directory.</value>
    public string? Group { get; init; }

    /// <summary>Without a group, the name under which the progress is kept.</summary>
    /// <value>The default is <c>consume</c>.</value>
    public string Name { get; init; } = "consume";

    /// <summary>Where jobs go that keep failing.</summary>
    /// <value>The default is <c>dead/</c> followed by the group, or by the name.</value>
    public string? DeadLetterTopic { get; init; }

    /// <summary>The most unfinished jobs that are read ahead. After a crash, as many may be marked as redeliveries.</summary>
    /// <value>From 1 to 16,384. The default is 256.</value>
    public int MaxAckPending { get; init; } = 256;

    /// <summary>The number of failed deliveries after which a job becomes a dead letter.</summary>
    /// <value>At least 1. The default is 5.</value>
    public int MaxDeliver { get; init; } = 5;

    /// <summary>How long a delivery may take before it counts as failed.</summary>
    /// <value>From 100 ms to 1 day. The default is 30 s.</value>
    public TimeSpan AckWait { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>How many handlers run at once. Jobs with the same key never do.</summary>
    /// <value>From 1 to <see cref="MaxAckPending"/>. The default is 1.</value>
    public int Concurrency { get; init; } = 1;

    /// <summary>How long a job waits after its handler has thrown.</summary>
    /// <value>From 0 to 1 day. The default is 1 s.</value>
    public TimeSpan RetryDelay { get; init; } = TimeSpan.FromSeconds(1);

    /// <inheritdoc cref="SubscriptionOptions.OnSkipped"/>
    public Action<SlotsSkipped>? OnSkipped { get; init; }

    /// <summary>Is told of each job once it is certified as a dead letter, with the reason. It must not throw.</summary>
    public Action<MessagePosition, string>? OnDeadLetter { get; init; }

    /// <summary>Returns a sentence that says which option is invalid, or null if all are valid.</summary>
    public string? WhyIllegal() =>
        Group is "" || string.IsNullOrEmpty(Name) ? "Group and Name must not be empty."
        : MaxAckPending is < 1 or > GroupRecord.AttemptsMax ? "MaxAckPending must be from 1 to 16,384."
        : MaxDeliver < 1 ? "MaxDeliver must be at least 1."
        : AckWait < TimeSpan.FromMilliseconds(100) || AckWait > TimeSpan.FromDays(1) ? "AckWait must be from 100 ms to 1 day."
        : Concurrency < 1 || Concurrency > MaxAckPending ? "Concurrency must be from 1 to MaxAckPending."
        : RetryDelay < TimeSpan.Zero || RetryDelay > TimeSpan.FromDays(1) ? "RetryDelay must be from 0 to 1 day."
        : null;
}
