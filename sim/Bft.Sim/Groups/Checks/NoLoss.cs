namespace Bft.Sim.Groups;

/// <summary>Every job is completed or becomes a dead letter, unless retention deletes it or a reset skips it.</summary>
internal sealed class NoLoss(GroupRun run) : GroupChecker(run, "validity", "no-loss")
{
    /// <summary>Nobody reads a job again once a record has passed it, so it must be finished by then.</summary>
    public override void OnSaved(JobStory story, ProcessLife? writer, bool isSnapshot)
    {
        if (story.IsOpen)
        {
            Fail($"The group's progress has passed job {story.Job}, which is neither done nor a dead letter.");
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
