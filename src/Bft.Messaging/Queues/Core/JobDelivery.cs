namespace Bft.Messaging;

/// <summary>One run of a job in this process.</summary>
/// <param name="job">The job.</param>
/// <param name="claim">The mark under which it runs.</param>
internal sealed class JobDelivery(OpenJob job, Mark claim)
{
    public OpenJob Job => job;

    public Mark Claim => claim;

    /// <summary>The job's content, which stays valid when the job has moved on.</summary>
    public object Content { get; } = job.Content!;

    /// <summary>The number of this delivery, from 1.</summary>
    public int Number => claim.Count + 1;

    /// <summary>The generation of the progress in which it began.</summary>
    public long Generation { get; init; }

    /// <summary>Whether an earlier copy of the job was handled. The host then acknowledges it without a handler.</summary>
    public bool IsDuplicate { get; init; }

    /// <summary>When its time to acknowledge ends, by the monotonic clock.</summary>
    public long DeadlineMs { get; set; }

    public bool HasOverrun { get; set; }

    /// <summary>Whatever the host wants back.</summary>
    public object? Handle { get; set; }
}
