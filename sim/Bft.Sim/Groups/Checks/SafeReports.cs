using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>U2, U4: whatever a member would let the witnesses delete, no later member needs it.</summary>
/// <remarks>It draws its own random numbers and deletes nothing, so the run is the same without it.</remarks>
internal sealed class SafeReports(GroupRun run, Random random) : GroupChecker(run, "until-done", "until-done")
{
    private readonly Dictionary<JobTopic, CopyIndex> _copies = [];
    private readonly Dictionary<StreamKey, ulong> _replaced = [];

    /// <summary>A member may report at any moment, also while it is cut off or has just woken up.</summary>
    public void OnStep(Leader leader, JobTopic topic)
    {
        if (Plan.IsGroup && leader.Intake.Reading > 0 && random.Next(20) == 0)
        {
            CheckJobs(leader.Recorded, topic);
            CheckRecords(leader.Replaced);
        }
    }

    private void CheckJobs(TopicProgress done, JobTopic topic)
    {
        CopyIndex copies = _copies[topic] = _copies.GetValueOrDefault(topic) ?? new CopyIndex();
        List<GroupJob> jobs = topic.Streams[random.Next(topic.Streams.Count)];
        bool IsNeeded(GroupJob job) => job.StoryIn(done.Generation).SavedAtMs is null && copies.Find(job.Facts.Id) is null;
        if (random.Next(2) == 0 && jobs.Find(IsNeeded) is { } oldest)
        {
            copies.Add(new ParkedCopy(new CopyRank(0, 0, random.NextInt64()), [oldest.Range]));
        }

        copies.RemoveFinished(done, NowMs);
        ulong end = copies.FirstNeeded(done, jobs[0].Facts.Id.Stream);
        if (jobs.Find(job => job.Facts.Id.At.Sequence < end && IsNeeded(job)) is { } lost)
        {
            Fail($"A member reports that it is done with job {lost}, which has no copy, and which no record shows as finished.");
        }
    }

    /// <summary>Witnesses keep the highest report for each stream, so the reports of several members add up.</summary>
    private void CheckRecords(IReadOnlyDictionary<StreamKey, ulong> replaced)
    {
        if (Run.Records.Streams.Exists(stream => stream.Floor > 0) || replaced.All(one => one.Value <= _replaced.GetValueOrDefault(one.Key)))
        {
            return;
        }

        GroupLog log = new();
        foreach (RecordStream stream in Run.Records.Streams)
        {
            ulong floor = _replaced[stream.Key] = Math.Max(_replaced.GetValueOrDefault(stream.Key), replaced.GetValueOrDefault(stream.Key));
            if (floor > 0)
            {
                log.OnGap(stream.Key, floor);
            }

            stream.Messages.FindAll(one => one.Message.Sequence >= floor).ForEach(one => log.OnMessage(one.Message));
        }

        log.OnHistoryRead();
        if (Run.Topics.FirstOrDefault(topic => !log.IsWhole(topic.Subject)) is { } lost)
        {
            Fail($"The members are done with records without which the progress of '{lost.Subject}' is lost.");
        }
    }
}
