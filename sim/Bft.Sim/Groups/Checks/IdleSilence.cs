using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>Promise 6: an idle group writes nothing, and a record's size does not depend on the finished streams.</summary>
/// <remarks>Under a retention by age, an idle group must repeat its snapshot, and each member may do so four times in that age.</remarks>
internal sealed class IdleSilence(GroupRun run) : GroupChecker(run, "bounded", "idle-silence")
{
    /// <summary>A group may still be electing a leader and dropping a crashed member for this long.</summary>
    private const long SettleMs = GroupPlan.SilenceMs + 10_000;

    private const long WatchMs = 5000;

    private readonly HashSet<(JobStory, ProcessLife)> _reported = [];
    private readonly Dictionary<ProcessLife, long> _snapshotAtMs = [];
    private long _busyAtMs;

    public bool HasSeenEnough => NowMs - _busyAtMs > SettleMs + WatchMs;

    public override void OnTick()
    {
        long faultsEndMs = Plan.IsForCost ? 0 : GroupPlan.FaultsEndMs + (Plan.HasStalls ? 20_000 : 0);
        if (NowMs < Math.Max(faultsEndMs, Math.Max(Run.OutageUntilMs, Run.CutOffUntilMs)) || Run.Topics.Any(topic => topic.Stories.Any(IsBusy))
            || Run.Checkers.Processes.Exists(process => process.Calls.Exists(call => call.Outcome == Outcome.Running))
            || (Run.Checkers.RetentionFits && Run.Checkers.Processes.Count(process => process.EndedAtMs is null) < Plan.Members))
        {
            _busyAtMs = NowMs;
        }
    }

    public override void OnDelivered(HandlerCall call) => _busyAtMs = NowMs;

    public override void OnEnded(ProcessLife process) => _busyAtMs = NowMs;

    public override void OnRecord(ProcessLife? writer, ProgressRecord record)
    {
        if (writer is null)
        {
            return;
        }

        // A new leader of the same process starts from the stored records, and those may be deleted.
        _reported.RemoveWhere(one => record.Member.Number == 1 && one.Item2 == writer);
        bool isRenewal = record.Snapshot is not null
            && NowMs - _snapshotAtMs.GetValueOrDefault(writer) + (2 * Plan.SkewMaxMs) >= Plan.Settings.Retention.AgeMs / 5;
        if (NowMs - _busyAtMs > SettleMs && !isRenewal && Run.Checkers.RetentionFits)
        {
            Fail($"A member wrote a record although the group had been idle for {NowMs - _busyAtMs} ms.");
        }

        _snapshotAtMs[writer] = record.Snapshot is null ? _snapshotAtMs.GetValueOrDefault(writer) : NowMs;
    }

    public override void OnSaved(JobStory story, ProcessLife? writer, bool isSnapshot)
    {
        if (!isSnapshot && writer is not null && !story.Job.IsDeleted && !_reported.Add((story, writer)))
        {
            Fail($"A record that is no snapshot repeats that job {story.Job} is finished.");
        }
    }

    private bool IsBusy(JobStory story) => story.IsOpen || story.Job.PublishedAtMs > NowMs || IsAwaited(story);

    /// <summary>The members learn that retention has deleted a delayed job only when it is due, and then record that.</summary>
    private bool IsAwaited(JobStory story) => story is { SavedAtMs: null, Job.IsDeleted: true }
        && Math.Max(story.Job.LatestDueMs, story.Mark.DueMs) + Plan.SkewMaxMs > GroupPlan.EpochMs + NowMs;
}
