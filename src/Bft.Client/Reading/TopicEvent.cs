namespace Bft.Client;

/// <summary>One step of <see cref="TopicFollower.FollowAsync"/>. Exactly one of its properties says something.</summary>
public sealed class TopicEvent
{
    internal TopicEvent()
    {
    }

    /// <summary>The next batch.</summary>
    public DeliveredBatch? Batch { get; internal init; }

    /// <summary>Batches that are deleted or lost. All before them in their streams have come, and none after them.</summary>
    public IReadOnlyList<SlotsSkipped> Gaps { get; internal init; } = [];

    /// <summary>A purge. It comes at the start in a topic that was ever purged, and may come several times.</summary>
    public TopicPurged? Purge { get; internal init; }

    /// <summary>Says why messages have waited for their positions for some seconds. The reader keeps waiting.</summary>
    public OrderStalled? Stall { get; internal init; }

    /// <summary>Is true once, when all before <see cref="SubscriptionOptions.KnownEnd"/> has come or is gone.</summary>
    public bool IsKnownEndReached { get; internal init; }

    /// <summary>Whether the reader may have missed messages through the purge, and hears of it for the first time.</summary>
    internal bool IsNewPurge { get; init; }

    /// <summary>Tells an application of a gap or a purge, through the client's notices and the callbacks of its options.</summary>
    internal void Report(Action<ClientNotice> notify, SubscriptionOptions options)
    {
        foreach (SlotsSkipped gap in Gaps)
        {
            notify(gap);
            options.OnSkipped?.Invoke(gap);
        }

        if (Purge is { } purge)
        {
            options.OnPurged?.Invoke(purge);
            if (IsNewPurge)
            {
                notify(purge);
            }
        }
    }
}
