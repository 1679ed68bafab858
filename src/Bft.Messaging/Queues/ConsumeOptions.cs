using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>How jobs are consumed from a topic.</summary>
public sealed record ConsumeOptions
{
    private const double DefaultBackoff = 8;
    private const int AckPendingMax = 16_384;

    private readonly TimeSpan? _retryDelay;

    /// <summary>The consumer group that shares the jobs. Its progress is kept in the topic <c>group/NAME</c>.</summary>
    /// <value>The default is null: this consumer gets all jobs, and keeps its progress in the client's data directory.</value>
    public string? Group { get; init; }

    /// <summary>Without a group, the name under which the progress is kept.</summary>
    /// <value>The default is <c>consume</c>.</value>
    public string Name { get; init; } = "consume";

    /// <summary>Where jobs go that keep failing. Give all members of a group the same.</summary>
    /// <value>The default is <c>dead/</c> followed by the group, or by the name.</value>
    public string? DeadLetterTopic { get; init; }

    /// <summary>Takes only the jobs whose subjects match one of these patterns. The others count as finished.</summary>
    /// <remarks>
    /// The others stay open until each pattern has matched a job. From then on, the group or the name refuses a consumer with
    /// other patterns. A topic that keeps its jobs until the group is done must name the same patterns.
    /// </remarks>
    /// <value>The default is null, which takes all jobs.</value>
    public IReadOnlyList<string>? Subjects { get; init; }

    /// <summary>Drops a job if one of its publisher's last so many had the same id and payload, and was handled.</summary>
    /// <remarks>A new leader reads those messages again, so the topic must still retain them. A group uses its members' largest.</remarks>
    /// <value>From 0 to 10,000,000. The default is 0, which drops nothing.</value>
    public int DuplicateWindow { get; init; }

    /// <summary>Goes on with a notice when open jobs are deleted, lost in a restore, or withheld as dead letters.</summary>
    /// <remarks>A job above <see cref="BusOptions.SpoolBytesPerSenderMax"/> then fails, and does not stop the consumer.</remarks>
    /// <value>
    /// The default is false: the consumer throws <see cref="CursorGapException"/>, and a group starts only on a topic that keeps
    /// all jobs or names it under <c>--until-done</c>.
    /// </value>
    public bool AllowGaps { get; init; }

    /// <summary>The most jobs that this consumer runs or has claimed. After a crash, as many may be marked as redeliveries.</summary>
    /// <value>From 1 to 16,384. The default is 1,024. It claims only as many in advance as it finishes in about 50 ms.</value>
    public int MaxAckPending { get; init; } = 1024;

    /// <summary>A job that fails in this delivery or a later one becomes a dead letter.</summary>
    /// <value>At least 1. The default is 5.</value>
    public int MaxDeliver { get; init; } = 5;

    /// <summary>Whether a job that was in repeated crashes runs alone here, which shows if it has caused them.</summary>
    /// <value>The default is true. Set it to false in a consumer that only hands jobs to other processes.</value>
    public bool IsolateSuspects { get; init; } = true;

    /// <summary>How long a delivery may take before its <see cref="Job.CancellationToken"/> is cancelled.</summary>
    /// <remarks>A handler is awaited, and its success still counts. A job that was fetched without a handler comes again at once.</remarks>
    /// <value>From 100 ms to 1 day, or <see cref="Timeout.InfiniteTimeSpan"/> for as long as the process lives. The default is 30 s.</value>
    public TimeSpan AckWait { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>How many handlers run at once. Jobs with the same key never do.</summary>
    /// <value>From 1 to <see cref="MaxAckPending"/>. The default is 1.</value>
    public int Concurrency { get; init; } = 1;

    /// <summary>How long a job waits after its handler has thrown for the first time.</summary>
    /// <value>From 0 to 1 day. The default is 1 s.</value>
    public TimeSpan RetryDelay
    {
        get => _retryDelay ?? TimeSpan.FromSeconds(1);
        init => _retryDelay = value;
    }

    /// <summary>The factor by which the delay grows with each further failure.</summary>
    /// <value>From 1 to 1,000. The default is null, which means 8, or a fixed delay if you have set <see cref="RetryDelay"/>.</value>
    public double? RetryBackoff { get; init; }

    /// <summary>The delay does not grow beyond this.</summary>
    /// <value>From 0 to 1 day. The default is 10 minutes.</value>
    public TimeSpan RetryDelayMax { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>The number of deliveries, failed ones included, after which <c>ConsumeAsync</c> ends.</summary>
    /// <value>At least 1. The default is null, which keeps going.</value>
    public long? StopAfter { get; init; }

    /// <summary>The consumer opens at once, so that a wrong setting shows, but takes no job before this task has completed.</summary>
    public Task? BeginAfter { get; init; }

    /// <inheritdoc cref="SubscriptionOptions.OnSkipped"/>
    public Action<SlotsSkipped>? OnSkipped { get; init; }

    /// <summary>Is told of each job once it is certified as a dead letter, with the reason. It must not throw.</summary>
    public Action<MessagePosition, string>? OnDeadLetter { get; init; }

    /// <summary>Is told, under the member's lock, whether another process leads this worker.</summary>
    internal Action<bool>? OnLed { get; init; }

    /// <summary>Lets a test reach <see cref="QueueSettings.OpenMax"/>.</summary>
    internal int OpenMax { get; init; } = QueueSettings.UsualOpenMax;

    /// <summary>Returns how long a job waits after the delivery with this number has failed.</summary>
    public TimeSpan RetryDelayAfter(int deliveryCount)
    {
        double growth = Math.Pow(RetryBackoff ?? (_retryDelay is null ? DefaultBackoff : 1), Math.Max(deliveryCount, 1) - 1);
        double ticks = RetryDelay == TimeSpan.Zero ? 0 : Math.Min(RetryDelay.Ticks * growth, RetryDelayMax.Ticks);
        return TimeSpan.FromTicks(Math.Max((long)ticks, RetryDelay.Ticks));
    }

    /// <summary>Returns a sentence that says which option is invalid, or null if all are valid.</summary>
    public string? WhyIllegal() =>
        Group is "" || string.IsNullOrEmpty(Name) ? "Group and Name must not be empty."
        : MaxAckPending is < 1 or > AckPendingMax ? "MaxAckPending must be from 1 to 16,384."
        : StopAfter < 1 ? "StopAfter must be at least 1."
        : MaxDeliver < 1 ? "MaxDeliver must be at least 1."
        : AckWait != Timeout.InfiniteTimeSpan && (AckWait < TimeSpan.FromMilliseconds(100) || AckWait > TimeSpan.FromDays(1))
            ? "AckWait must be from 100 ms to 1 day, or infinite."
        : Concurrency < 1 || Concurrency > MaxAckPending ? "Concurrency must be from 1 to MaxAckPending."
        : RetryDelay < TimeSpan.Zero || RetryDelay > TimeSpan.FromDays(1) ? "RetryDelay must be from 0 to 1 day."
        : RetryDelayMax < TimeSpan.Zero || RetryDelayMax > TimeSpan.FromDays(1) ? "RetryDelayMax must be from 0 to 1 day."
        : RetryBackoff is not (null or (>= 1 and <= 1000)) ? "RetryBackoff must be from 1 to 1,000."
        : DuplicateWindow is < 0 or > ReadOptions.DuplicateWindowMax ? "DuplicateWindow must be from 0 to 10,000,000."
        : Subjects is null ? null
        : SubjectFilter.WhyIllegal(Subjects);

    /// <summary>Returns the topic to which a client with these options sends its dead letters.</summary>
    /// <remarks>
    /// Without a group, a client that may not use dead/NAME gets dead/NAME@ORGANISATION, which its admin can add.
    /// </remarks>
    public Topic DeadLetterTopicFor(BftClient client)
    {
        ArgumentNullException.ThrowIfNull(client);
        Topic usual = new(DeadLetterTopic ?? $"dead/{Group ?? Name}");
        return DeadLetterTopic is null && Group is null && !client.Cluster.MayPublish(usual, client.Identity)
            && client.Cluster.ClientOf(client.Identity)?.Organisation is { } own
            && client.Cluster.Directory.OwnerOf(usual)?.Name != own
            ? new Topic($"{usual}@{own}")
            : usual;
    }
}
