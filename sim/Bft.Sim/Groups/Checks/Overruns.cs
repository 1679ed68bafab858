namespace Bft.Sim.Groups;

/// <summary>Promise 3: a handler is cancelled when its time ends and not before, and its late success counts.</summary>
internal sealed class Overruns(GroupRun run) : GroupChecker(run, "validity", "overruns")
{
    public void OnCancelled(HandlerCall call)
    {
        if (!IsLate(call) || call.IsCancelled)
        {
            Fail($"The handler of job {call.Story.Job} was cancelled early, or twice.");
        }
    }

    public void OnStillRunning(HandlerCall call)
    {
        if (IsLate(call) && !call.IsCancelled)
        {
            Fail($"The handler of job {call.Story.Job} was not cancelled when its time ended.");
        }
    }

    public override void OnDeadLetter(JobStory story, HandlerCall? last, int count)
    {
        if (Plan.Settings.AwaitsHandlers && last?.Outcome is Outcome.Running or Outcome.Acked)
        {
            Fail($"Job {story.Job} became a dead letter although its handler had not failed.");
        }
    }

    private bool IsLate(HandlerCall call) => NowMs - call.ExtendedAtMs >= Plan.Settings.AckWaitMs;
}
