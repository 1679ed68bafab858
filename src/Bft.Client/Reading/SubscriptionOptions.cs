using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Where a subscription begins when it has no saved position.</summary>
public enum StartFrom
{
    /// <summary>At the oldest messages that the witnesses keep.</summary>
    Earliest,

    /// <summary>At the messages that are certified from now on.</summary>
    Latest,
}

/// <summary>How a subscription reads.</summary>
public sealed record SubscriptionOptions
{
    /// <summary>The largest value of <see cref="Tail"/>.</summary>
    public const int TailMax = 1_000_000;

    /// <summary>The default options.</summary>
    public static SubscriptionOptions Default { get; } = new();

    /// <summary>Where to begin. A cursor that already exists takes precedence.</summary>
    /// <value>The default is <see cref="StartFrom.Earliest"/>.</value>
    public StartFrom From { get; init; } = StartFrom.Earliest;

    /// <summary>The name of a durable cursor in the data directory. One subscription at a time can use it.</summary>
    /// <value>The default is null: commits do nothing, and no message is marked as a redelivery.</value>
    public string? CursorName { get; init; }

    /// <summary>The positions to begin at. Streams that it does not list are read from their beginning.</summary>
    /// <value>The default is null. A cursor that already exists takes precedence.</value>
    public Cursor? StartAt { get; init; }

    /// <summary>Begins with the topic's last so many messages that match <see cref="Subjects"/>.</summary>
    /// <remarks>In a topic without an order, "last" follows the sequence in which the witnesses stored the batches.</remarks>
    /// <value>From 0 to 1,000,000. The default is null. A cursor that already exists takes precedence.</value>
    public int? Tail { get; init; }

    /// <summary>Begins with the messages that the witnesses stored at this time or later.</summary>
    /// <remarks>
    /// This machine's clock turns the time into an age, and each witness says how old its batches are at least. Neither
    /// wrong clocks at the witnesses nor f liars can make the subscription skip a message. It may begin about a second
    /// early, and earlier by the time for which the witnesses' hosts were switched off.
    /// </remarks>
    /// <value>The default is null. A cursor that already exists takes precedence.</value>
    public DateTimeOffset? Since { get; init; }

    /// <summary>Ends the loop at the end that the topic has when the subscription is opened.</summary>
    /// <remarks>
    /// <inheritdoc cref="BftClient.GetHeadAsync" path="/remarks"/> In an ordered topic, the loop waits until the present messages
    /// have their positions.
    /// </remarks>
    public bool UntilEnd { get; init; }

    /// <summary>Ends the loop before these batches. Streams that it does not list are not delivered.</summary>
    /// <value>The default is null, which follows the topic for ever.</value>
    public Cursor? Until { get; init; }

    /// <summary>An end that <see cref="BftClient.GetHeadAsync"/> has returned. It does not end the loop.</summary>
    /// <remarks>The subscription soon leaves a witness that does not serve up to it, even if the others that it watches lag too.</remarks>
    /// <value>The default is null. <see cref="UntilEnd"/> and <see cref="Tail"/> need none.</value>
    public Cursor? KnownEnd { get; init; }

    /// <summary>Delivers only messages whose subject matches one of these patterns, such as <c>fx/+/usd</c>.</summary>
    /// <remarks>
    /// See <see cref="SubjectFilter"/>. Witnesses leave out the rest and prove that nothing matching is missing. A named
    /// cursor belongs to its patterns: with other patterns, the same name is a new cursor.
    /// </remarks>
    /// <value>The default is null, which delivers all messages.</value>
    public IReadOnlyList<string>? Subjects { get; init; }

    /// <summary>Goes on when retention or a restore has taken messages that this reader has not read, and so loses them.</summary>
    /// <remarks>A subscription with neither a <see cref="CursorName"/> nor a position to start at always goes on.</remarks>
    /// <value>
    /// The default is false: the loop throws <see cref="CursorGapException"/> or <see cref="CursorAheadException"/>.
    /// </value>
    public bool AllowGaps { get; init; }

    /// <summary>Is told of the deleted messages that this subscription skips.</summary>
    /// <remarks>The reading loop calls it in the place of the missing batches. The client's own handler is told as well.</remarks>
    public Action<SlotsSkipped>? OnSkipped { get; init; }

    /// <summary>
    /// Is told of the streams that a purge has deleted, for an application that keeps positions or values of its own.
    /// </summary>
    /// <remarks>
    /// The reading loop calls it between two batches, and delivers nothing of those streams afterwards. It is called at the start in
    /// a topic that was ever purged, and may be called several times for one purge.
    /// </remarks>
    public Action<TopicPurged>? OnPurged { get; init; }

    /// <summary>
    /// How many bytes are received ahead of the application. Beyond it, the subscription stops reading from the
    /// witness.
    /// </summary>
    /// <remarks>As much again may be held while a publisher's new stream waits for its previous one.</remarks>
    /// <value>At least 1. The default is 16 MiB.</value>
    public long QueueBytesMax { get; init; } = 16L * 1024 * 1024;

    /// <summary>
    /// How long the serving witness may be silent before it is replaced. Witnesses send a heartbeat every second.
    /// </summary>
    /// <value>From 1.2 s to 1 minute. The default is 2 s.</value>
    public TimeSpan SilenceMax { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The witness to read from first, for example the nearest.</summary>
    /// <value>The default is null, which spreads subscriptions over the witnesses that have not failed lately.</value>
    public WitnessIndex? FirstServing { get; init; }

    /// <summary>
    /// Delivers a batch only when n − f witnesses store it, so that every later <see cref="BftClient.GetQuorumHeadAsync"/>
    /// includes it. A standby needs that to find all that the process before it has read.
    /// </summary>
    /// <value>The default is false, which waits for f + 1 witnesses.</value>
    public bool RequireQuorum { get; init; }

    /// <summary>Demands the topic's order. Without it, the subscription follows the order only while the topic has one.</summary>
    /// <remarks>
    /// Each message then has a position, and a commit covers all earlier messages. A message whose position is lost counts as
    /// a gap. <see cref="StartAt"/>, <see cref="Until"/> and <see cref="KnownEnd"/> do not apply.
    /// </remarks>
    public bool Ordered { get; init; }

    /// <summary>Reads an ordered topic without waiting for its order, so that two readers may get different sequences.</summary>
    public bool IgnoreOrder { get; init; }

    /// <summary>Begins at this position of the topic's order, and demands that as <see cref="Ordered"/> does.</summary>
    /// <value>The default is null. A cursor that already exists takes precedence.</value>
    public OrderPosition? StartAtPosition { get; init; }

    /// <summary>Returns a sentence that says which option is invalid, or null if all are valid.</summary>
    public string? WhyIllegal() =>
        CursorName is { Length: 0 or > 255 } ? "CursorName must have 1 to 255 characters."
        : ((bool[])[StartAt is not null, StartAtPosition is not null, Tail is not null, Since is not null, From == StartFrom.Latest])
            .Count(isSet => isSet) > 1
            ? "Set only one of StartAt, StartAtPosition, Tail, Since and StartFrom.Latest."
        : DemandsOrder && (IgnoreOrder || (StartAt ?? Until ?? KnownEnd) is not null)
            ? "Ordered and StartAtPosition exclude IgnoreOrder, StartAt, Until and KnownEnd."
        : StartAtPosition is { Batch: < 0 or > OrderPosition.BatchMax } or { Index: < 0 } ? "StartAtPosition is out of range."
        : Tail is < 0 or > TailMax ? "Tail must be from 0 to 1,000,000."
        : UntilEnd && Until is not null ? "Set only one of Until and UntilEnd."
        : QueueBytesMax < 1 ? "QueueBytesMax must be at least 1."
        : SilenceMax < TimeSpan.FromMilliseconds(1200) || SilenceMax > TimeSpan.FromMinutes(1) ? "SilenceMax must be from 1.2 s to 1 minute."
        : Subjects is null ? null : SubjectFilter.WhyIllegal(Subjects);

    /// <summary>The start is not what this client has read, so a position beyond a stream's end shows no loss.</summary>
    internal bool HasForeignStart { get; init; }

    /// <summary>The start is where this reader has got to, which may be ahead of what its cursor has committed.</summary>
    internal bool IsResumed { get; init; }

    internal bool DemandsOrder => Ordered || StartAtPosition is not null;

    /// <summary>Returns a copy of the position at which a reader begins. A saved cursor wins over <see cref="StartAt"/>.</summary>
    internal Cursor CopyStart(Topic topic, CursorStore? cursor) => ((IsResumed ? null : cursor?.Cursor) ?? StartAt ?? new Cursor(topic)).Copy();

    internal SubjectFilter? ToFilter() => Subjects is null ? null : new SubjectFilter(Subjects);
}
