namespace Bft.Messaging;

/// <summary>An earlier job that a job repeats.</summary>
/// <param name="Id">That job.</param>
/// <param name="DueMs">The latest time that the sender has set for it or for a copy before it, or 0.</param>
internal readonly record struct EarlierCopy(JobId Id, long DueMs);

/// <summary>Decides which jobs are duplicates: those whose earlier copy was handled.</summary>
/// <remarks>
/// A job waits until its earlier copy is finished. If a handler has completed that copy, the job is dropped and counts as
/// handled itself. Otherwise it runs. A member that does not know the outcome runs the job too, which loses nothing.
/// </remarks>
internal sealed class JobCopies(TopicProgress progress)
{
    private JobMap<JobId> _earlier = new(); // bound: the open and delayed jobs

    /// <summary>Notes that a job repeats another, and returns it with a due time after that of a copy which is still open.</summary>
    public JobFacts Add(JobFacts job, EarlierCopy earlier)
    {
        if (!progress.IsFinished(job.Id))
        {
            _earlier.Set(job.Id, earlier.Id);
        }

        return earlier.DueMs == 0 || progress.IsFinished(earlier.Id) ? job : job with { DueMs = Math.Max(job.DueMs, earlier.DueMs + 1) };
    }

    public JobId? EarlierOf(JobId job) => _earlier.TryGet(job, out JobId earlier) ? earlier : null;

    public bool IsDuplicate(JobId job) => EarlierOf(job) is { } earlier && progress.IsHandled(earlier);

    public void OnFinished(JobRange range)
    {
        foreach (JobId job in _earlier.In(range))
        {
            _earlier.Remove(job);
        }
    }

    public void Clear() => _earlier = new JobMap<JobId>();
}
