namespace Bft.Messaging;

/// <summary>Q4, Q5: gives the jobs that could run to the workers that want some, in turn.</summary>
/// <remarks>
/// All idle handlers get a job before any worker gets one in advance. A suspect, which is a job that may have caused crashes, runs
/// alone, so that it cannot take other jobs to the dead letters.
/// </remarks>
internal sealed class JobAssigner(
    QueueSettings settings, OpenJobs jobs, JobIntake intake, ProgressChanges changes, Assignments assignments, Workers workers)
{
    private RemoteWorker? _draining;

    /// <summary>The duplicates that were dropped, with their content if it was kept. The host takes them.</summary>
    public Queue<(JobId Id, object? Content)> Duplicates { get; } = new(); // bound: the open jobs

    /// <summary>Whether a job has its turn, and is not lost.</summary>
    public bool HasNext => First(passesSuspects: false, passesKeys: intake.HasUnknownKeys) is { } next && !intake.IsLost(next.Id);

    public void Assign()
    {
        List<(OpenJob Job, Assignment Assignment)> keyed = [];
        Serve(isInAdvance: false, keyed);
        Serve(isInAdvance: true, keyed);
        AssignSuccessors(keyed);
    }

    private static bool HasRoom(RemoteWorker worker, bool isInAdvance) =>
        worker.Alone == 0 && worker.Jobs.Count < worker.Capacity + (isInAdvance ? worker.Prefetch : 0);

    private void Serve(bool isInAdvance, List<(OpenJob, Assignment)> keyed)
    {
        foreach (RemoteWorker worker in workers.Hungry())
        {
            if (Next(passesSuspects: false) is null)
            {
                return;
            }

            int before = worker.Jobs.Count;
            while (HasRoom(worker, isInAdvance) && NextFor(worker) is { } job && !(isInAdvance && job.Facts.IsLarge))
            {
                Assignment assignment = assignments.Assign(job, worker, isAlone: worker.IsolatesSuspects && IsSuspect(job));
                if (job.Queue is not null)
                {
                    keyed.Add((job, assignment));
                }
            }

            if (worker.Jobs.Count > before)
            {
                workers.OnServed(worker);
            }
        }
    }

    /// <summary>While a suspect is next, one busy worker gets nothing until it holds nothing. The others get the jobs behind it.</summary>
    private OpenJob? NextFor(RemoteWorker worker)
    {
        OpenJob? next = Next(passesSuspects: false);
        if (next is null || !IsSuspect(next) || !worker.IsolatesSuspects || worker.Jobs.Count == 0)
        {
            return next;
        }

        if (_draining is not { Jobs.Count: > 0, Alone: 0, Capacity: > 0 })
        {
            _draining = worker;
        }

        return _draining == worker ? null : Next(passesSuspects: true);
    }

    /// <summary>Returns the next job that could run, and drops the duplicates before it.</summary>
    private OpenJob? Next(bool passesSuspects)
    {
        while (jobs.NeededBytes < settings.ShareBytes && First(passesSuspects, passesKeys: intake.HasUnknownKeys) is { } next)
        {
            if (!jobs.Copies.IsDuplicate(next.Id))
            {
                // R12: a lost job holds up all behind it, until the leader stops.
                return intake.IsLost(next.Id) ? null : next;
            }

            Duplicates.Enqueue((next.Id, next.Content));
            changes.Finish(next.Id.Range(next.Facts.EndsBatch));
        }

        return null;
    }

    private OpenJob? First(bool passesSuspects, bool passesKeys) => passesSuspects || passesKeys
        ? jobs.Ready.FirstOrDefault(job => !(passesSuspects && IsSuspect(job)) && !(passesKeys && job.Facts.Key != 0))
        : jobs.Ready.Min;

    /// <summary>Adds the next jobs of each key, so that one key's jobs need not wait for a record each.</summary>
    /// <remarks>A delayed job waits for its turn, because the next leader takes its mark as a sign that it was the first.</remarks>
    private void AssignSuccessors(List<(OpenJob Job, Assignment Assignment)> last)
    {
        while (last.Count > 0)
        {
            List<(OpenJob, Assignment)> next = [];
            foreach ((OpenJob before, Assignment assignment) in last)
            {
                if (before.InQueue!.Next?.Value is { Stage: Stage.Blocked, Facts: { IsLarge: false, DueMs: 0 } } job && !IsSuspect(job)
                    && jobs.Copies.EarlierOf(job.Id) is null && jobs.NeededBytes < settings.ShareBytes
                    && HasRoom(assignment.Worker, isInAdvance: true))
                {
                    next.Add((job, assignments.Assign(job, assignment.Worker, isAlone: false, after: assignment)));
                }
            }

            last = next;
        }
    }

    private bool IsSuspect(OpenJob job) =>
        job.Mark.Suspicion.HasFlag(Suspicion.Crashed) && job.Mark.Count >= Math.Min(2, settings.MaxDeliver);
}
