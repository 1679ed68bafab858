namespace Bft.Sim.Groups;

/// <summary>Promise 3: in a connected group, no job runs twice at the same time, and no two jobs with one key do.</summary>
/// <remarks>
/// A job that is finished while a handler still has it holds its key only in that handler's process. A member that finds a
/// job deleted finishes it, unless it has heard of the claim.
/// </remarks>
internal sealed class ExclusiveKeys(GroupRun run) : GroupChecker(run, "order", "exclusive-keys")
{
    private readonly List<HandlerCall> _running = [];

    public override void OnDelivered(HandlerCall call)
    {
        _running.RemoveAll(other => other.Outcome != Outcome.Running);
        if (_running.Find(other => Excludes(other, call)) is { } rival)
        {
            Fail($"Job {call.Story.Job} began while job {rival.Story.Job}, which has the same key or is the same, was running.");
        }

        _running.Add(call);
    }

    private bool Excludes(HandlerCall other, HandlerCall call)
    {
        (GroupJob job, GroupJob running) = (call.Story.Job, other.Story.Job);
        bool isSameKey = job.Facts.Key != 0 && job.Facts.Key == running.Facts.Key;
        return other.Process == call.Process
            ? isSameKey || other.Story == call.Story
            : (isSameKey || job == running) && other.Process.Topic == call.Process.Topic
                && other.Story.Generation == call.Story.Generation && HoldsKey(other) && call.Story.IsOpen && IsConnected(call);
    }

    private bool HoldsKey(HandlerCall running) => running.Story.IsOpen
        || (!running.Story.IsFinished && !(running.Story.SavedAtMs <= running.StartMs + (4 * (Plan.DelayMaxMs + GroupPlan.TickMs))));
}
