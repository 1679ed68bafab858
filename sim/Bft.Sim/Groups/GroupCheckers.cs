using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>A property of a consumer group that did not hold. The checker's name decides the exit code.</summary>
internal sealed record GroupViolation(string Checker, string Text);

/// <summary>Compares what the members do and store with what really happened to each job.</summary>
/// <param name="jobs">All jobs.</param>
/// <param name="heardWithinMs">How soon every member hears every record, or null if this run has no such bound.</param>
internal sealed class GroupCheckers(IReadOnlyList<GroupJob> jobs, long? heardWithinMs)
{
    public GroupViolation? Violation { get; private set; }

    public long Deliveries { get; private set; }

    public long Repeats { get; private set; }

    public long DeadLetters { get; private set; }

    public void OnDelivered(GroupJob job, int count, long nowMs)
    {
        Check(job.Previous?.IsFinished != false, "order", $"Job {job.Position} began before the earlier job with its key had ended.");

        // Two members that have not heard each other yet can both deliver a job as new.
        Check(count > 1 || !(nowMs - job.FirstDeliveredAtMs > heardWithinMs), "no-duplication", $"Job {job.Position} came again without a mark.");
        (Deliveries, Repeats) = (Deliveries + 1, Repeats + (job.FirstDeliveredAtMs is null ? 0 : 1));
        job.FirstDeliveredAtMs ??= nowMs;
    }

    /// <summary>A delivery is recorded before it happens, so each crash can count one that never did.</summary>
    public void OnDeadLetter(GroupJob job, bool couldBeByCrashes)
    {
        Check(job.FirstDeliveredAtMs is not null || couldBeByCrashes, "validity", $"Job {job.Position} became a dead letter without any delivery.");
        (job.IsFinished, DeadLetters) = (true, DeadLetters + 1);
    }

    /// <summary>Nobody reads a job again once a record has passed it, so it must be finished by then.</summary>
    public void OnRecord(GroupRecord record)
    {
        GroupJob? lost = jobs.FirstOrDefault(job => !job.IsFinished && record.Done.Covers(job.Position, job.Partition));
        Check(lost is null, "validity", $"The group's progress has passed job {lost?.Position}, which is neither done nor a dead letter.");
    }

    public void OnEnd() => Check(
        jobs.All(job => job.IsFinished), "validity", $"{jobs.Count(job => !job.IsFinished)} jobs were still not finished long after the last fault.");

    private void Check(bool holds, string checker, FormattableString text) =>
        Violation ??= holds ? null : new GroupViolation(checker, FormattableString.Invariant(text));
}
