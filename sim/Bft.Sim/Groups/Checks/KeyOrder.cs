namespace Bft.Sim.Groups;

/// <summary>A job begins only when the earlier jobs with its stream and key are finished. Delayed jobs hold up no others.</summary>
internal sealed class KeyOrder(GroupRun run) : GroupChecker(run, "order", "key-order")
{
    public override void OnDelivered(HandlerCall call)
    {
        if (call.Story.Job is { LatestDueMs: 0, Previous: { } previous } job && previous.StoryIn(call.Story.Generation).IsOpen)
        {
            Fail($"Job {job} began before {previous}, the earlier job with its key, had ended.");
        }
    }
}
