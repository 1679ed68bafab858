namespace Bft.Sim.Groups;

/// <summary>Q5: a delayed job runs after the jobs of its stream and key that were sent before it was due, and before the others.</summary>
/// <remarks>
/// That holds as far as the members' clocks agree, and while no limit or gap stops their reading. Two streams of one sender have no
/// common order, so a later job with the key in the other stream may be read first, and takes the delayed job with it.
/// </remarks>
internal sealed class DelayedPlaces(GroupRun run) : GroupChecker(run, "order", "delayed-places")
{
    public override void OnDelivered(HandlerCall call)
    {
        GroupJob job = call.Story.Job;
        if (!Plan.HasDelayedJobs || Plan.HasSmallBounds || job is not { Facts.Key: not 0, EarlierCopy: null, RetriedIn: null })
        {
            return;
        }

        List<GroupJob> sameKey = call.Process.Topic.Jobs.FindAll(other => other.Facts.Key == job.Facts.Key);
        bool mayHaveStopped = Plan.StopsAtGaps && call.Process.Topic.Jobs.Exists(other => other.IsDeleted);
        if (job.Facts.DueMs > 0 && (mayHaveStopped || sameKey.Exists(other => IsLaterElsewhere(call.Process.Topic, other, job))))
        {
            return;
        }

        foreach (GroupJob other in sameKey.Where(other => other.Facts.Id.Stream == job.Facts.Id.Stream && other.EarlierCopy is null))
        {
            if (PlaceOf(other) + Plan.SkewMaxMs < PlaceOf(job) && other.StoryIn(call.Story.Generation).IsOpen)
            {
                Fail($"Job {job} began before {other}, which has its key and an earlier place, had ended.");
            }
        }
    }

    private static long PlaceOf(GroupJob job) => Math.Max(job.Facts.DueMs, GroupPlan.EpochMs + job.PublishedAtMs);

    private bool IsLaterElsewhere(JobTopic topic, GroupJob other, GroupJob job) =>
        other.Facts.Id.Stream != job.Facts.Id.Stream && topic.SenderOf(other.Facts.Id.Stream) == topic.SenderOf(job.Facts.Id.Stream)
        && other.PublishedAtMs <= NowMs && GroupPlan.EpochMs + other.PublishedAtMs >= job.Facts.DueMs;
}
