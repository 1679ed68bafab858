namespace Bft.Sim.Groups;

/// <summary>Promise 1: in a connected group, a job that comes again is marked.</summary>
internal sealed class MarkedRepeats(GroupRun run) : GroupChecker(run, "no-duplication", "marked-repeats")
{
    public override void OnDelivered(HandlerCall call)
    {
        if (call.Number == 1 && call.Story.Calls.Count > 0 && IsConnected(call))
        {
            Fail($"Job {call.Story.Job} came again without a mark.");
        }
    }
}
