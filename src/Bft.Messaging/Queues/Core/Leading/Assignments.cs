namespace Bft.Messaging;

/// <summary>A job whose dead letter the host must publish. It then calls <see cref="Assignments.OnDeadLetter"/>.</summary>
internal sealed record DyingJob(Assignment Assignment, object Content)
{
    public string Reason => Assignment.Death!.Reason;

    public int Deliveries => Assignment.Death!.Deliveries;
}

/// <summary>Q7, Q8: keeps the marks of held jobs true to what the workers hold, and turns their results into progress.</summary>
/// <remarks>
/// A mark names the worker that holds its job. A mark without an assignment is an <em>orphan</em>, as all are when a term begins. Its
/// worker's next session either lists the job, which adopts it, or does not, which shows that it never began. Each assignment
/// has a mark of this term, so no late record of an earlier one can take its job away.
/// </remarks>
internal sealed class Assignments(TopicProgress progress, ProgressChanges changes, OpenJobs jobs, Term term, MemberClock clock)
{
    private readonly Dictionary<JobId, Assignment> _current = []; // of the open jobs; bound: the workers' capacities
    private readonly HashSet<JobId> _orphans = []; // bound: the marks
    private readonly List<Assignment> _dying = []; // without their content so far; bound: the current ones

    /// <summary>The jobs to copy to the dead letters. They stay here until those are certified, so that a stop can wait for them.</summary>
    public List<DyingJob> DeadLetters { get; } = []; // bound: the current ones

    public IReadOnlyCollection<JobId> Orphans => _orphans;

    /// <summary>Tells whether a worker may have a job. If not, the leader needs the job's content.</summary>
    public bool IsAtWorker(JobId id) => _current.TryGetValue(id, out Assignment? known)
        ? known is { IsSent: true, Death: null }
        : progress.MarkOf(id) is { Holder: not 0 };

    public bool IsCurrent(Assignment assignment) => _current.GetValueOrDefault(assignment.Ticket.Job) == assignment;

    public Assignment Assign(OpenJob job, RemoteWorker worker, bool isAlone, Assignment? after = null)
    {
        Ticket ticket = new(progress.Generation, job.Id, job.Mark.Count, job.Facts.EndsBatch);
        Assignment assignment = new(ticket, worker) { Record = changes.NextRecord, After = after, IsAlone = isAlone };
        Add(assignment);
        _current[job.Id] = assignment;
        worker.Unsent.Add(assignment);
        job.NeedsContent = true;
        SetMark(job.Id, job.Mark.HeldBy(worker.Run, isAlone));
        return assignment;
    }

    /// <summary>Takes a job back that has not begun.</summary>
    public void Release(Assignment assignment) => End(assignment, mark => mark.HeldBy(0));

    /// <summary>Q8: a session begins. What the worker does not list has not begun, and never will.</summary>
    public void OnOpening(RemoteWorker worker, IReadOnlyList<Ticket> held)
    {
        // Retention may have deleted a reset's record, and the worker's results must count all the same.
        progress.Merge(new ProgressSection("", held.Select(ticket => ticket.Generation).DefaultIfEmpty().Max(), [], []));
        HashSet<Ticket> listed = [.. held];
        foreach (Assignment assignment in worker.Jobs.Values.Where(one => !one.IsSent || !listed.Contains(one.Ticket)).ToArray())
        {
            Release(assignment);
        }

        foreach (Ticket ticket in listed.Where(ticket => !worker.Jobs.ContainsKey(ticket)))
        {
            Adopt(worker, ticket);
        }
    }

    /// <summary>A success counts whoever holds the job. Anything else counts only for the job's present delivery.</summary>
    public void OnResult(RemoteWorker worker, JobResult result)
    {
        Ticket ticket = result.Ticket;
        Assignment? assignment = worker.Jobs.GetValueOrDefault(ticket) is { IsSent: true } sent ? sent : null;
#if PLANTED
        assignment = Crypto.Planted.Is("group-old-result-counts") ? _current.GetValueOrDefault(ticket.Job) ?? assignment : assignment;
#endif
        if (result.Outcome == JobOutcome.Dead && TryKill(worker, assignment, result))
        {
            return;
        }

        if (result.Outcome is JobOutcome.Handled or JobOutcome.Skipped)
        {
            Finish(ticket, isHandled: result.Outcome == JobOutcome.Handled);
        }
        else if (result.Outcome == JobOutcome.Missing && jobs.Find(ticket.Job) is { } missing)
        {
            // The leader then looks for the job itself, and finds the gap.
            jobs.Drop(missing);
        }

        if (assignment is not null)
        {
            // One millisecond is added, because the clock has no fractions and no job may come early.
            long dueMs = result.DelayMs > 0 ? Math.Min(clock.WallMs + result.DelayMs + 1, SectionCodec.TimeMsMax) : 0;
            End(assignment, mark => result.Outcome == JobOutcome.Failed ? mark.Counted(dueMs) : mark.HeldBy(0) with { DueMs = dueMs });
        }

        worker.Unsettled.Enqueue((result.Serial, changes.LastRecord, IsDeadLetter: false));
    }

    /// <summary>A job's dead letter is certified, or was not needed.</summary>
    public void OnDeadLetter(DyingJob dead, bool isWritten)
    {
        DeadLetters.Remove(dead);
        if (isWritten)
        {
            Finish(dead.Assignment.Ticket, isHandled: false);
        }

        dead.Assignment.Worker.Unsettled.Enqueue((dead.Assignment.Death!.Serial, changes.LastRecord, isWritten));
    }

    /// <summary>A worker has left, or has been silent for too long.</summary>
    public void OnGone(RemoteWorker worker, bool hasCrashed)
    {
        foreach (Assignment assignment in worker.Jobs.Values.ToArray())
        {
            End(assignment, mark => hasCrashed && assignment.IsSent ? Crashed(mark) : mark.HeldBy(0));
        }

        // A worker that leaves ends with the next record, so no later leader could learn that these jobs never began.
        foreach (JobId orphan in hasCrashed ? [] : _orphans.Where(id => progress.MarkOf(id)!.Value.Holder == worker.Run).ToArray())
        {
            TakeBack(orphan, hasCrashed: false);
        }
    }

    public void TakeBack(JobId orphan, bool hasCrashed)
    {
        Mark mark = progress.MarkOf(orphan)!.Value;
        _orphans.Remove(orphan);
        SetMark(orphan, hasCrashed ? Crashed(mark) : mark.HeldBy(0));
    }

    public void OnMarked(JobId id, Mark mark)
    {
        if (mark.Holder == 0 || _current.ContainsKey(id))
        {
            _orphans.Remove(id);
        }
        else
        {
            _orphans.Add(id);
        }
    }

    /// <summary>A held job is finished. If its worker has it, that still reports on it.</summary>
    public void OnFinished(JobId id)
    {
        _orphans.Remove(id);
        if (_current.Remove(id, out Assignment? assignment) && !assignment.IsSent)
        {
            Remove(assignment);
        }
    }

    public void OnReset()
    {
        foreach (JobId id in _current.Keys.Concat(_orphans).ToArray())
        {
            OnFinished(id);
        }
    }

    /// <summary>Makes orphans of all held jobs, because another term may have led meanwhile.</summary>
    public void OnWorkersForgotten()
    {
        foreach (JobId id in _current.Keys)
        {
            jobs.SetNeedsContent(id, false);
        }

        _current.Clear();
        _dying.Clear();
        foreach (JobId id in progress.Claimed)
        {
            _orphans.Add(id);
        }
    }

    /// <param name="isLost">Tells the jobs whose content is gone, so that they cannot become dead letters.</param>
    public void Advance(Predicate<JobId> isLost)
    {
        _dying.RemoveAll(TryPassToHost);
        foreach (Assignment dying in _dying)
        {
            if (isLost(dying.Ticket.Job))
            {
                End(dying, mark => mark.Counted(dueMs: 0));
            }
        }
    }

    private static Mark Crashed(Mark mark) =>
#if PLANTED
        Crypto.Planted.Is("group-crash-uncounted") && mark.Count > 0 ? mark.HeldBy(0) :
#endif
        mark.Crashed();

    private static void Add(Assignment assignment)
    {
        assignment.Worker.Jobs[assignment.Ticket] = assignment;
        assignment.Worker.Alone += assignment.IsAlone ? 1 : 0;
    }

    private static void Remove(Assignment assignment)
    {
        RemoteWorker worker = assignment.Worker;
        if (worker.Jobs.Remove(assignment.Ticket))
        {
            worker.Alone -= assignment.IsAlone ? 1 : 0;
            if (!assignment.IsSent)
            {
                worker.Unsent.Remove(assignment);
            }
        }
    }

    /// <summary>A delivery whose mark has changed still keeps one of the worker's handlers busy.</summary>
    private void Adopt(RemoteWorker worker, Ticket ticket)
    {
        Mark mark = progress.MarkOf(ticket.Job).GetValueOrDefault();
        bool isUnchanged = ticket.Generation == progress.Generation && mark.Holder == worker.Run && mark.Count == ticket.Count
            && _orphans.Remove(ticket.Job);
        Assignment assignment = new(ticket, worker) { IsSent = true, IsAlone = isUnchanged && mark.Suspicion.HasFlag(Suspicion.RunsAlone) };
        Add(assignment);
        if (isUnchanged)
        {
            _current[ticket.Job] = assignment;
            SetMark(ticket.Job, mark.HeldBy(worker.Run, assignment.IsAlone));
        }
    }

    private void SetMark(JobId id, Mark mark) => changes.Mark(id, mark with { Term = term.Header.Own });

    /// <summary>Returns false if the result is outdated. One that comes again in a new session finds its job dying.</summary>
    private bool TryKill(RemoteWorker worker, Assignment? assignment, JobResult result)
    {
        if (_current.GetValueOrDefault(result.Ticket.Job) is not { } current || current.Ticket != result.Ticket
            || current.Worker.Run != worker.Run || (current.Death is null && current != assignment))
        {
            return false;
        }

        if (assignment is not null)
        {
            Remove(assignment);
        }

        if (current.Death is null)
        {
            _dying.Add(current);
        }

        current.Death = result;
        current.Worker = worker;
        return true;
    }

    private bool TryPassToHost(Assignment dying)
    {
        if (!IsCurrent(dying))
        {
            dying.Worker.Unsettled.Enqueue((dying.Death!.Serial, changes.LastRecord, IsDeadLetter: false));
            return true;
        }

        jobs.SetNeedsContent(dying.Ticket.Job, true);
        if (jobs.Find(dying.Ticket.Job)?.Content is not { } content)
        {
            return false;
        }

        DeadLetters.Add(new DyingJob(dying, content));
        return true;
    }

    private void Finish(Ticket ticket, bool isHandled)
    {
        if (ticket.Generation != progress.Generation || progress.IsFinished(ticket.Job))
        {
            return;
        }

        if (isHandled)
        {
            changes.Finish(ticket.Range);
        }
        else
        {
            changes.FinishUnhandled(ticket.Range);
        }
    }

    private void End(Assignment assignment, Func<Mark, Mark> next)
    {
        Remove(assignment);
        if (IsCurrent(assignment))
        {
            JobId id = assignment.Ticket.Job;
            _current.Remove(id);
            jobs.SetNeedsContent(id, false);
            SetMark(id, next(progress.MarkOf(id)!.Value));
        }
    }
}
