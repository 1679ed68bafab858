namespace Bft.Sim.Groups;

/// <summary>Promise 1: a job that comes again is marked, unless retention has deleted records that a leader needed.</summary>
internal sealed class MarkedRepeats(GroupRun run) : GroupChecker(run, "no-duplication", "marked-repeats")
{
    public override void OnDelivered(HandlerCall call)
    {
        if (call.Number == 1 && call.Story.Calls.Count > 0 && !Run.Checkers.HasMissedRecords && call.Story.Generation == call.Process.Topic.Generation)
        {
            Fail($"Job {call.Story.Job} came again without a mark.");
        }
    }
}
