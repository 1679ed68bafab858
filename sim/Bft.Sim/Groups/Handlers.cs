using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>The application in one process. Its handlers succeed, fail, overrun, hang, and crash the process.</summary>
/// <remarks>If the worker does not await handlers, the application fetches some jobs, and fetches again when all have ended.</remarks>
internal sealed class Handlers(GroupRun run, Worker worker, ProcessLife life)
{
    private readonly int _concurrency = run.Plan.IsForCost ? 1 : run.Random.Next(1, 9);
    private readonly int _usualMs = run.Random.Next(3) * 300;
    private readonly List<Work> _running = [];
    private readonly List<(JobDelivery Job, long DueMs)> _loading = [];

    public void OnOverrun(JobDelivery delivery)
    {
        Work work = (Work)delivery.Handle!;
        run.Checkers.OnCancelled(work.Call);
        if (!run.Plan.Settings.AwaitsHandlers)
        {
            work.Call.End(Outcome.Expired, run.NowMs);
        }

        // The other handlers ignore their token.
        work.EndMs = run.Random.Next(2) == 0 ? run.NowMs : work.EndMs;
    }

    /// <summary>Returns false if a job has crashed the process.</summary>
    public bool TryStep()
    {
        do
        {
            foreach (Work work in _running.Count == 0 ? [] : _running.ToArray())
            {
                if (!TryContinue(work))
                {
                    return false;
                }
            }

            Take();
        }
        while (_running.Exists(work => work.EndMs <= run.NowMs));
        return true;
    }

    /// <summary>Collects the parts of large jobs, which can take long.</summary>
    public void Load()
    {
        while (worker.ToLoad.TryDequeue(out JobDelivery? job))
        {
            _loading.Add((job, run.NowMs + run.Random.Next(run.HasFaults && run.Plan.HasStalls && run.Random.Next(4) == 0 ? 20_000 : 300)));
        }

        foreach ((JobDelivery job, long _) in _loading.FindAll(load => load.DueMs <= run.NowMs))
        {
            worker.OnLoaded(job, job.Offer.Content is GroupJob { IsDeleted: false } kept ? kept : null);
        }

        _loading.RemoveAll(load => load.DueMs <= run.NowMs);
    }

    public void Take()
    {
        int busy = _running.Count(work => work.Call.Outcome == Outcome.Running);
        worker.Demand = run.Plan.Settings.AwaitsHandlers || busy == 0 ? _concurrency - busy : 0;
        int before = busy;
        while (worker.Demand > 0 && worker.TryTake() is { } delivery)
        {
            if (run.HasFaults && run.Random.Next(100) == 0)
            {
                // The application has stopped waiting, and never sees the job.
                worker.Release(delivery);
                life.IdleSinceMs = null;
                continue;
            }

            if (Skips(delivery))
            {
                life.IdleSinceMs = null;
                continue;
            }

            Begin(delivery);
            worker.Demand--;
            busy++;
        }

        worker.Demand = run.Plan.Settings.AwaitsHandlers || busy == 0 ? worker.Demand : 0;
        bool isIdle = worker.Demand > 0 && busy == before && busy < run.Plan.Settings.MaxAckPending;
        life.IdleSinceMs = isIdle ? life.IdleSinceMs ?? run.NowMs : null;
    }

    private bool TryContinue(Work work)
    {
        if (work.EndMs > run.NowMs)
        {
            if (work.IsExtending && !work.Call.IsCancelled && run.Random.Next(10) == 0)
            {
                worker.Extend(work.Delivery);
                work.Call.ExtendedAtMs = run.NowMs;
            }

            run.Checkers.OnStillRunning(work.Call);
            return true;
        }

        JobKind kind = work.Call.Story.Job.Kind;
        if (kind != JobKind.Killer)
        {
            _running.Remove(work);
            End(work, isDone: kind == JobKind.Ordinary && (!run.HasFaults || run.Random.Next(10) > 0));
        }

        return kind != JobKind.Killer;
    }

    private void End(Work work, bool isDone)
    {
        bool isRejected = !isDone && run.Random.Next(20) == 0;
        if (isDone || work.Call.Outcome == Outcome.Running)
        {
            work.Call.End(isDone ? Outcome.Acked : isRejected ? Outcome.Rejected : Outcome.Failed, run.NowMs);
        }

        work.Call.Story.IsFinished |= isDone;
        if (isDone || run.Mistake == HostMistake.AcksFailedJobs)
        {
            worker.Ack(work.Delivery);
        }
        else
        {
            worker.Fail(work.Delivery, "The handler failed.", isRejected ? null : work.Call.DelayMs);
        }
    }

    private bool Skips(JobDelivery delivery)
    {
        JobStory story = ((GroupJob)delivery.Offer.Content).StoryIn(delivery.Offer.Ticket.Generation);
        if (story.Job.Kind != JobKind.Expired)
        {
            return false;
        }

        worker.Skip(delivery);
        story.IsFinished = true;
        return true;
    }

    private void Begin(JobDelivery delivery)
    {
        JobStory story = ((GroupJob)delivery.Offer.Content).StoryIn(delivery.Offer.Ticket.Generation);
        HandlerCall call = new(story, life, run.Mistake == HostMistake.HidesRepeats ? 1 : delivery.Number, run.NowMs)
        {
            DelayMs = run.Random.Next(4) switch { 0 => 0, 1 when run.HasFaults => run.Random.Next(15_000), _ => run.Random.Next(500) },
        };
        run.Checkers.OnDelivered(call);
        int longestMs = (run.HasFaults ? run.Random.Next(60) : -1) switch { 0 => 25_000, 1 or 2 => 6000, _ => _usualMs };
        Work work = new(delivery, call, IsExtending: run.Random.Next(4) == 0)
        {
            EndMs = run.NowMs + (run.Plan.IsForCost ? 1000 : run.Random.Next(longestMs)),
        };
        delivery.Handle = work;
        _running.Add(work);
    }

    private sealed record Work(JobDelivery Delivery, HandlerCall Call, bool IsExtending)
    {
        public long EndMs { get; set; }
    }
}
