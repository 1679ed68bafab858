namespace Bft.Sim.Groups;

/// <summary>Promise 4: no job comes before its time, whoever delivers it, as far as the members' clocks agree.</summary>
/// <remarks>The delay after a failure holds in a connected group, unless a crash came before it was saved.</remarks>
internal sealed class KeptDelays(GroupRun run) : GroupChecker(run, "durability", "kept-delays")
{
    public override void OnDelivered(HandlerCall call)
    {
        if (GroupPlan.EpochMs + NowMs + Plan.SkewMaxMs < call.Story.Job.Facts.DueMs)
        {
            Fail($"Job {call.Story.Job} came before the time that its sender had set.");
        }

        if (call.Story.Calls is [.., { Outcome: Outcome.Failed, IsForgotten: false } failed] && failed.Number < Plan.Settings.MaxDeliver
            && NowMs + (2 * Plan.SkewMaxMs) < failed.EndMs + failed.DelayMs && IsConnected(call))
        {
            Fail($"Job {call.Story.Job} came again {NowMs - failed.EndMs} ms after a failure that asked for {failed.DelayMs} ms.");
        }
    }
}
