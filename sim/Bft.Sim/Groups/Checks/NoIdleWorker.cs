using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>Promise 2: in a connected group, no job waits while a worker is idle, unless its copy or a job with its key is before it.</summary>
/// <remarks>
/// Handing a job over takes some trips of a record, and a crash may need an election too. Nothing is expected
/// while a witness lies or all stand still, while subjects are mistyped, while a job must run alone, or if the limits of open jobs are tiny.
/// </remarks>
internal sealed class NoIdleWorker(GroupRun run) : GroupChecker(run, "validity", "no-idle-worker")
{
    /// <summary>The winner of two claims waits this long for the loser's lease.</summary>
    private const long TakeOverMs = 3000;

    private readonly Dictionary<JobTopic, ProcessLife> _claimants = []; // until they lead
    private readonly Dictionary<JobTopic, ProcessLife> _leaders = [];
    private long _duelAtMs = -TakeOverMs;

    private long TripsMs => 1000 + (16 * (Plan.DelayMaxMs + GroupPlan.TickMs));

    public override void OnRecord(ProcessLife? writer, ProgressRecord record)
    {
        if (writer is not null && record.Member.IsLeading)
        {
            _claimants.Remove(writer.Topic);
            _leaders[writer.Topic] = writer;
        }
        else if (writer is not null && !_claimants.TryAdd(writer.Topic, writer) && _claimants[writer.Topic] != writer)
        {
            _duelAtMs = NowMs;
        }
    }

    public override void OnTick()
    {
        foreach (JobTopic topic in !Run.Checkers.IsConnected || Plan.HasSmallBounds || Run.Checkers.LostProgress > 0 ? [] : Run.Topics)
        {
            Check(topic);
        }
    }

    private void Check(JobTopic topic)
    {
        JobStory[] unsaved = [.. topic.Stories.Where(story => story is { SavedAtMs: null, Job.Kind: not JobKind.NoJob }
            && !(story.Job.RetriedIn < topic.Generation) && story.Job.PublishedAtMs <= NowMs)];
        ProcessLife[] processes = [.. Run.Checkers.Processes.Where(process => process.Topic == topic)];
        bool isExcused = Array.Exists(unsaved, MustRunAlone) || NowMs <= Plan.TypoUntilMs || IsEndingAtGap(topic, unsaved, processes)
            || (Plan.HasLiar && NowMs <= GroupPlan.FaultsEndMs + GroupPlan.SilenceMs)
            || (Run.OutageUntilMs > 0 && NowMs <= Run.OutageUntilMs + GroupPlan.SilenceMs);
        long sinceMs = processes.Select(process => process.EndedAtMs ?? process.StartedAtMs).DefaultIfEmpty().Max();
        sinceMs = Math.Max(sinceMs, topic.Generation - GroupPlan.EpochMs);
        sinceMs = Math.Max(sinceMs, processes.Min(process => process.IdleSinceMs) ?? NowMs);
        sinceMs = Math.Max(sinceMs, _duelAtMs + TakeOverMs);

        // A worker that has fetched a job and found it deleted was not idle.
        IEnumerable<JobStory> fetched = topic.Stories.Where(story => story is { Job.IsDeleted: true, Calls: [], Holders.Count: > 0 });
        sinceMs = Math.Max(sinceMs, fetched.Max(story => story.SavedAtMs) ?? 0);
        long limitMs = TripsMs + (Array.Exists(processes, MayBeMissed) ? GroupPlan.SilenceMs + (2 * TripsMs) : 0);

        // Q2: a leader that finds records deleted waits for a rival that it cannot know of.
        limitMs += Run.Records.Streams.Exists(stream => stream.Floor > 0) ? TakeOverMs : 0;
        foreach (JobStory story in unsaved)
        {
            bool couldRun = !isExcused && story.IsOpen && IsDue(story) && !IsBehindItsCopy(story) && !IsBehindItself(story, processes)
                && !IsBehindItsKey(story, unsaved, processes) && !IsBehindUnknownKey(story, unsaved);
            story.WaitingSinceMs = couldRun ? story.WaitingSinceMs ?? NowMs : null;
            if (NowMs - Math.Max(sinceMs, story.WaitingSinceMs ?? NowMs) > limitMs)
            {
                Fail($"Job {story.Job} has waited for more than {limitMs} ms beside an idle worker.");
            }
        }
    }

    private static bool IsBehindItsCopy(JobStory story) => story.Job.EarlierCopy?.StoryIn(story.Generation) is { SavedAtMs: null };

    /// <summary>A reset makes a job new while it may still run.</summary>
    private static bool IsBehindItself(JobStory story, ProcessLife[] processes) => story.Generation > 0 && Array.Exists(
        processes, process => process.Calls.Exists(call => call.Story.Job == story.Job && call.Outcome == Outcome.Running));

    /// <summary>A new leader cannot read the key of a held job that retention has deleted.</summary>
    private static bool IsBehindUnknownKey(JobStory story, JobStory[] unsaved) => story.Job.Facts.Key != 0 && Array.Exists(
        unsaved, other => other.Job.IsDeleted && other.Mark.Holder != 0);

    /// <summary>R12: a leader that has met a gap reads no further, and lets the running jobs end.</summary>
    private bool IsEndingAtGap(JobTopic topic, JobStory[] unsaved, ProcessLife[] processes) =>
        (!Run.Operator.AllowsGaps || _leaders.GetValueOrDefault(topic) is { AllowsGaps: false, EndedAtMs: null })
        && Array.Exists(unsaved, story => story.Job.IsDeleted)
        && Array.Exists(processes, process => process.Calls.Exists(call => call.Outcome == Outcome.Running));

    /// <summary>A new leader that finds records deleted cannot know that the last one has left.</summary>
    private bool MayBeMissed(ProcessLife process) =>
        process.HasCrashed || (process.EndedAtMs is not null && Run.Records.Streams.Exists(stream => stream.Floor > 0));

    private bool MustRunAlone(JobStory story) =>
        story.Mark.Suspicion.HasFlag(Suspicion.Crashed) && story.Mark.Count >= Math.Min(2, Plan.Settings.MaxDeliver);

    private bool IsDue(JobStory story) => GroupPlan.EpochMs + NowMs - Plan.SkewMaxMs >= story.Job.LatestDueMs + (story.Job.EarlierCopy is null ? 0 : 1)
        && story.Calls.TrueForAll(call => call.Outcome != Outcome.Running
            && (call.Outcome != Outcome.Failed || NowMs >= call.EndMs + call.DelayMs + (2 * Plan.SkewMaxMs)));

    /// <summary>Members may order the jobs of different streams differently, so any job that has begun counts as earlier.</summary>
    private bool IsBehindItsKey(JobStory story, JobStory[] unsaved, ProcessLife[] processes) => story.Job.Facts.Key is not 0 and ulong key
        && (Array.Exists(unsaved, other => other != story && other.Job.Facts.Key == key && (other.Calls.Count > 0 || other.Mark.Holder != 0))
            || Array.Exists(processes, process => process.Calls.Exists(call => call.Story.Job.Facts.Key == key
                && (call.Outcome == Outcome.Running || NowMs - call.EndMs <= 500))));
}
