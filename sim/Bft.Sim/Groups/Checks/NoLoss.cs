namespace Bft.Sim.Groups;

/// <summary>Every job is completed or becomes a dead letter, unless it expires, is deleted, is skipped by a reset, or repeats one that was completed.</summary>
internal sealed class NoLoss(GroupRun run) : GroupChecker(run, "validity", "no-loss")
{
    /// <summary>Nobody reads a job again once a record has passed it, so it must be finished by then.</summary>
    public override void OnSaved(JobStory story, ProcessLife? writer, bool isSnapshot)
    {
        if (story.IsOpen)
        {
            Fail($"The group's progress has passed job {story.Job}, which is neither done nor a dead letter.");
        }
        else if (!story.IsFinished && !Run.Operator.AllowsGaps)
        {
            Fail($"The group's progress has passed the deleted job {story.Job}, although nobody has allowed gaps (R12).");
        }
    }

    public void OnDuplicate(JobStory story)
    {
        if (story.Job.EarlierCopy?.WasHandled != true)
        {
            Fail($"Job {story.Job} was dropped as a duplicate, although no handler has completed a copy of it.");
        }
    }

    public void OnEnd()
    {
        JobStory[] open = [.. Run.Topics.SelectMany(topic => topic.Stories).Where(story => story.IsOpen)];
        if (open.Length > 0)
        {
            Fail($"{open.Length} jobs were still not finished long after the last fault. One is {open[0].Job}.");
        }
    }
}
