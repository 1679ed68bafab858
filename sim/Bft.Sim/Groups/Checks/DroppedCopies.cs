namespace Bft.Sim.Groups;

/// <summary>In a connected group, a job does not run while its earlier copy is open, or after that was acknowledged.</summary>
/// <remarks>A member that has not read the earlier copy runs the job, which resets, deletions and tiny limits can cause.</remarks>
internal sealed class DroppedCopies(GroupRun run) : GroupChecker(run, "no-duplication", "dropped-copies")
{
    public override void OnDelivered(HandlerCall call)
    {
        if (call.Story.Job.EarlierCopy?.StoryIn(call.Story.Generation) is not { } earlier || !IsConnected(call)
            || call.Story.Generation > 0 || Plan.DeletesJobs || Plan.HasSmallBounds)
        {
            return;
        }

        if (earlier.IsOpen || earlier.Calls is [{ Outcome: Outcome.Acked, IsCancelled: false, IsForgotten: false }])
        {
            Fail($"Job {call.Story.Job} ran although its earlier copy {earlier.Job} was open or handled.");
        }
    }
}
