using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>Writes down what really happens to each job, and shows it to the checkers.</summary>
internal sealed class GroupCheckers
{
    private readonly GroupRun _run;
    private readonly NoLoss _noLoss;
    private readonly Overruns _overruns;
    private readonly KeptProgress _progress;
    private readonly IdleSilence _silence;
    private readonly GroupChecker[] _all;

    public GroupCheckers(GroupRun run)
    {
        (_run, _noLoss, _overruns, _progress, _silence) = (run, new(run), new(run), new(run), new(run));
        Costs = new Costs(run);
        Leadership = new Leadership(run);
        _all = run.Plan.IsForCost ? [_noLoss, new MarkedRepeats(run), _silence, Costs] :
        [
            _noLoss, new KeyOrder(run), _progress, new DurableAcks(run), new MarkedRepeats(run), new NoIdleWorker(run),
            new ExclusiveKeys(run), _overruns, new KeptDelays(run), _silence, new DeliveryCounts(run), new DroppedCopies(run),
            new TimelyStarts(run), new KeptRuns(run), new DelayedPlaces(run), Leadership,
        ];
    }

    public Costs Costs { get; }

    public Leadership Leadership { get; }

    public ModelViolation? Violation { get; private set; }

    public List<ProcessLife> Processes { get; } = [];

    public long Deliveries { get; private set; }

    public long Repeats { get; private set; }

    public long DeadLetters { get; private set; }

    /// <summary>How often a member stopped because the progress was lost.</summary>
    public long LostProgress { get; private set; }

    public bool HasSeenIdleGroup => _silence.HasSeenEnough;

    /// <inheritdoc cref="KeptProgress.Fits"/>
    public bool RetentionFits => _progress.Fits;

    /// <summary>Whether retention has ever deleted a record before a member that was running had read it.</summary>
    public bool HasMissedRecords { get; set; }

    /// <summary>Whether every member has heard every record in time.</summary>
    public bool IsConnected => !_run.Plan.HasStalls && !HasMissedRecords;

    public void Report(ModelViolation violation) => Violation ??= violation;

    public void OnStarted(ProcessLife process) => Processes.Add(process);

    public void OnDelivered(HandlerCall call)
    {
        Array.ForEach(_all, checker => checker.OnDelivered(call));
        (Deliveries, Repeats) = (Deliveries + 1, Repeats + Math.Min(call.Story.Calls.Count, 1));
        call.Story.Calls.Add(call);
        call.Story.WaitingSinceMs = null;
        call.Process.Calls.Add(call);
    }

    public void OnDuplicate(JobStory story) => _noLoss.OnDuplicate(story);

    public void OnStillRunning(HandlerCall call) => _overruns.OnStillRunning(call);

    public void OnCancelled(HandlerCall call)
    {
        _overruns.OnCancelled(call);
        call.IsCancelled = true;
    }

    /// <inheritdoc cref="GroupChecker.OnDeadLetter"/>
    public void OnDeadLetter(JobStory story, HandlerCall? last, int count)
    {
        Array.ForEach(_all, checker => checker.OnDeadLetter(story, last, count));
        (story.IsFinished, DeadLetters) = (true, DeadLetters + 1);
    }

    public void OnRecord(ProcessLife? writer, ProgressRecord record, int bytes)
    {
        _progress.OnWritten(bytes, isSnapshot: record.Snapshot is not null);
        Array.ForEach(_all, checker => checker.OnRecord(writer, record));
        foreach (ProgressSection section in record.Sections)
        {
            JobTopic topic = _run.Topics.Single(topic => topic.Subject == section.Subject);
            foreach (GroupJob job in section.Finished.SelectMany(topic.In))
            {
                OnSaved(job.StoryIn(section.Generation), writer, isSnapshot: record.Snapshot is not null);
            }

            foreach ((JobId id, Mark mark) in section.Marks)
            {
                JobStory story = topic.Find(id).StoryIn(section.Generation);
                story.Mark = mark.IsNewerThan(story.Mark) ? mark : story.Mark;
                story.Holders.Add((mark.Holder, mark.Count, writer));
            }
        }
    }

    public void OnOtherWrite(int bytes) => _progress.OnWritten(bytes, isSnapshot: false);

    public void OnLostProgress(ProcessLife process)
    {
        LostProgress++;
        _progress.OnLost(process);
    }

    public void OnStopped(ProcessLife process)
    {
        process.StoppedAtMs ??= _run.NowMs;
        process.IdleSinceMs = null;
        foreach (HandlerCall call in process.Calls.Where(call => call.Outcome == Outcome.Running))
        {
            call.End(Outcome.Interrupted, _run.NowMs);
        }
    }

    public void OnEnded(ProcessLife process, bool isClean)
    {
        OnStopped(process);
        process.EndedAtMs = _run.NowMs;
        process.HasCrashed = !isClean;
        foreach (HandlerCall call in isClean ? [] : process.Calls)
        {
            call.OnCrash();
        }

        Array.ForEach(_all, checker => checker.OnEnded(process));
    }

    public void OnTick()
    {
        if (_run.NowMs % 500 == 0)
        {
            Array.ForEach(_all, checker => checker.OnTick());
        }
    }

    public void OnEnd() => _noLoss.OnEnd();

    private void OnSaved(JobStory story, ProcessLife? writer, bool isSnapshot)
    {
        foreach (GroupChecker checker in _all)
        {
            checker.OnSaved(story, writer, isSnapshot);
        }

        story.SavedAtMs ??= _run.NowMs;
    }
}
