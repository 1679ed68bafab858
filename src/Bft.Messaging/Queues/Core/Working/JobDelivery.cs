namespace Bft.Messaging;

/// <summary>One delivery of a job in this process, from its arrival to its result.</summary>
internal sealed class JobDelivery(Offer offer, long arrivedAtMs)
{
    public Offer Offer => offer;

    public JobId Id => offer.Ticket.Job;

    public long ArrivedAtMs => arrivedAtMs;

    /// <summary>The job's content, or null until it is loaded.</summary>
    public object? Content { get; set; } = offer.NeedsLoading ? null : offer.Content;

    /// <summary>The hash of the key in its content, once that was needed.</summary>
    public ulong? Key { get; set; }

    /// <summary>The number of this delivery, from 1.</summary>
    public int Number => offer.Ticket.Count + 1;

    /// <summary>Its place among the jobs that have not begun, while it is one of them.</summary>
    public LinkedListNode<JobDelivery>? InWaiting { get; set; }

    /// <summary>Whether it waits for the job before it with the same key.</summary>
    public bool IsBehind { get; set; }

    /// <summary>The job that waits for this one.</summary>
    public JobDelivery? Next { get; set; }

    /// <summary>When its time to acknowledge ends, by the monotonic clock.</summary>
    public long DeadlineMs { get; set; }

    public bool HasOverrun { get; set; }

    public bool HasEnded { get; set; }

    /// <summary>Whether it was encrypted. A failure's reason may quote it, and so must not pass a witness.</summary>
    public bool IsSecret { get; set; }

    /// <summary>Whatever the host wants back.</summary>
    public object? Handle { get; set; }
}
