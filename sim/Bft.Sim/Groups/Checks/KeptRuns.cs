namespace Bft.Sim.Groups;

/// <summary>Q6, Q8: whatever becomes of its leaders, a worker that has never stalled keeps the jobs that it runs.</summary>
internal sealed class KeptRuns(GroupRun run) : GroupChecker(run, "no-duplication", "kept-runs")
{
    public override void OnDelivered(HandlerCall call)
    {
        if (call.Story.Calls.Exists(other => other is { Outcome: Outcome.Running, Process.WasStalled: false })
            && !Run.Checkers.HasMissedRecords && call.Story.Generation == call.Process.Topic.Generation)
        {
            Fail($"Job {call.Story.Job} came again while it was running at a worker that had not failed.");
        }
    }
}
