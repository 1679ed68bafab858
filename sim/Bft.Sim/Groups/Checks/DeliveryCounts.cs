namespace Bft.Sim.Groups;

/// <summary>A job's count is that of its deliveries, and <c>MaxDeliver</c> failures make it a dead letter, but no fewer.</summary>
/// <remarks>A claim is stored before the job runs, so each holder that crashes or stalls can count a delivery that never was.</remarks>
internal sealed class DeliveryCounts(GroupRun run) : GroupChecker(run, "thresholds", "delivery-counts")
{
    private int MaxDeliver => Plan.Settings.MaxDeliver;

    public override void OnDelivered(HandlerCall call)
    {
        JobStory story = call.Story;
        if (call.Number > 1 + MostDeliveriesOf(story))
        {
            Fail($"Job {story.Job} came with the count {call.Number} after only {story.Calls.Count} deliveries.");
        }

        if (story.Calls is not [.., { } last] || !IsConnected(call))
        {
            return;
        }

        if (call.Number <= last.Number)
        {
            Fail($"Job {story.Job} came with the count {call.Number} after a delivery with {last.Number}.");
        }

        if (IsFinal(last) && !last.Process.HasCrashed)
        {
            Fail($"Job {story.Job} came again after delivery {last.Number} had failed for good.");
        }

        // Two crashes make the job run alone, and the next one is then known to be its own doing.
        if (story.Job.Kind == JobKind.Killer && story.Calls.TakeLast(2).Count(IsCrash) == 2 && last.Number >= Math.Max(MaxDeliver, 3)
            && story.Calls[^2].Number == last.Number - 1)
        {
            Fail($"Job {story.Job} came again although it had crashed its process in delivery {last.Number}.");
        }
    }

    public override void OnDeadLetter(JobStory story, HandlerCall? last, int count)
    {
        if (count > MostDeliveriesOf(story) || (count < MaxDeliver && last?.Outcome != Outcome.Rejected))
        {
            Fail($"Job {story.Job} became a dead letter with the count {count}, after {story.Calls.Count} deliveries.");
        }

        if (last is null && story.Calls.Count == 0 && LostHoldersOf(story) < 2)
        {
            Fail($"Job {story.Job} became a dead letter without any delivery.");
        }
    }

    /// <summary>A stop ends the deliveries itself, even if the process crashes before that stop is over.</summary>
    private static bool IsCrash(HandlerCall call) =>
        call is { Outcome: Outcome.Interrupted, Process: { HasCrashed: true } process } && process.StoppedAtMs == process.EndedAtMs;

    private bool IsFinal(HandlerCall call) =>
        call.Outcome == Outcome.Rejected || (call.Outcome is Outcome.Failed or Outcome.Expired && call.Number >= MaxDeliver);

    private int MostDeliveriesOf(JobStory story) => story.Calls.Count + LostHoldersOf(story);

    /// <summary>A leader that crashes or stalls may store a late mark for a worker that has left since.</summary>
    private int LostHoldersOf(JobStory story) => story.Holders
        .Where(holder => Run.Checkers.Processes.Exists(process => process.Run == holder.Run
            && (IsLost(process) || (process.EndedAtMs is not null && holder.Writer is { } leader && IsLost(leader)))))
        .DistinctBy(holder => holder.Count).Count();

    private bool IsLost(ProcessLife process) => process.HasCrashed || process.WasStalled || Run.Checkers.HasMissedRecords;
}
