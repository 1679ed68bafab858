namespace Bft.Messaging;

/// <summary>Begins the deliveries of the jobs that this member holds, and decides what becomes of each.</summary>
/// <remarks>No job runs before its claim is stored, so a crash cannot hide a delivery.</remarks>
internal sealed class Dispatcher(QueueSettings settings, OpenJobs jobs, ProgressChanges changes, MemberClock clock)
{
    private const long PeriodMs = 50;

    private readonly Queue<(JobDelivery Delivery, string Reason)> _deadLetters = new(); // bound: MaxAckPending
    private int _endedNow;
    private int _endedBefore;
    private int _runningAlone;
    private long _periodFromMs;

    /// <summary>How many jobs the host would take at once.</summary>
    public int Demand { get; set; }

    /// <summary>The jobs to copy to the dead letters, with the reason. The host calls <see cref="Ack"/> for each afterwards.</summary>
    public Queue<(JobDelivery Delivery, string Reason)> DeadLetters => _deadLetters;

    /// <summary>The jobs that this member holds or runs.</summary>
    public int Claims => jobs.Running.Count + jobs.Claimed.Count + jobs.Ahead.Count;

    /// <inheritdoc cref="MemberState.Capacity"/>
    public int Capacity => IsAlone ? 0 : Math.Min(settings.MaxAckPending, jobs.Running.Count + jobs.Ahead.Count + Demand);

    /// <summary>A member claims ahead twice as many jobs as it has just finished beyond one, so slow jobs stay free for others.</summary>
    public int Prefetch => (int)Math.Clamp(2L * (_endedNow + _endedBefore - 1), 0, settings.MaxAckPending - Capacity);

    /// <summary>Whether the handlers are fast, and much of what was claimed for them is still waiting.</summary>
    public bool IsInBurst => Prefetch > 0 && jobs.Claimed.Count > Prefetch / 4;

    /// <summary>Whether this member holds a job that must run alone.</summary>
    public bool IsAlone => _runningAlone > 0 || jobs.Claimed.Any(RunsAlone);

    /// <summary>The claimed jobs that cannot begin here now.</summary>
    public IEnumerable<OpenJob> Surplus => IsAlone
        ? jobs.Claimed.Where(job => jobs.Running.Count > 0 || !RunsAlone(job))
        : jobs.Claimed.Skip(Math.Min(settings.MaxAckPending - jobs.Running.Count, Demand));

    /// <summary>Call it while no record is on its way, so that a period is never shorter than a record's trip.</summary>
    public void MeasureSpeed()
    {
        if (clock.NowMs - _periodFromMs >= PeriodMs)
        {
            (_endedBefore, _endedNow, _periodFromMs) = (_endedNow, 0, clock.NowMs);
        }
    }

    /// <summary>Begins the next delivery, or returns null.</summary>
    /// <param name="storedRecord">The number of this member's last record that is stored.</param>
    public JobDelivery? TryTake(long storedRecord)
    {
        while (_runningAlone == 0 && jobs.Running.Count < settings.MaxAckPending && Next(storedRecord) is { } job)
        {
            JobDelivery delivery = new(job, job.Mark) { Generation = changes.Generation, IsDuplicate = jobs.Copies.IsDuplicate(job.Id) };
            Extend(delivery);
            job.Delivery = delivery;
            _runningAlone += RunsAlone(job) ? 1 : 0;
            jobs.Update(job);
            if (!HasKilledItsLastProcess(job.Mark))
            {
                return delivery;
            }

            Kill(delivery, $"The consumer's process ended during delivery {job.Mark.Count}.");
        }

        return null;
    }

    /// <summary>The deliveries that a dead letter has had. The last claim of a job that kills its process is not used.</summary>
    public int DeliveriesOf(JobDelivery dead) => HasKilledItsLastProcess(dead.Claim) ? dead.Claim.Count : dead.Number;

    /// <summary>A success counts however late it comes, even if the job is running again.</summary>
    public void Ack(JobDelivery delivery)
    {
#if PLANTED
        if (Crypto.Planted.Is("group-late-success-fails") && delivery.HasOverrun && settings.AwaitsHandlers && IsRunning(delivery))
        {
            Fail(delivery, "The job was not acknowledged in time.", delayMs: 0);
            return;
        }
#endif
        Finish(delivery, isHandled: delivery.Job.Stage != Stage.Dying);
    }

    /// <summary>Finishes a job that has expired, so that no handler gets it.</summary>
    public void Skip(JobDelivery delivery) => Finish(delivery, isHandled: false);

    /// <param name="delivery">The delivery that failed.</param>
    /// <param name="reason">The reason, for the dead letter.</param>
    /// <param name="delayMs">How long the job waits, or null if it becomes a dead letter at once.</param>
    public void Fail(JobDelivery delivery, string reason, long? delayMs)
    {
        if (!IsRunning(delivery))
        {
            return;
        }

        bool isLast = delayMs is null || delivery.Number >= settings.MaxDeliver;
#if PLANTED
        isLast = Crypto.Planted.Is("group-one-delivery-more") ? delayMs is null || delivery.Number > settings.MaxDeliver : isLast;
#endif
        if (isLast && IsHeld(delivery))
        {
            Kill(delivery, reason);
            return;
        }

        long dueMs = delayMs > 0 ? Math.Min(clock.WallMs + delayMs.Value, SectionCodec.TimeMsMax) : 0;
        End(delivery, delivery.Claim.Counted(dueMs));
    }

    /// <summary>Gives a job back as if it had not been delivered.</summary>
    public void Release(JobDelivery delivery)
    {
        if (IsRunning(delivery))
        {
            End(delivery, delivery.Claim.HeldBy(0));
        }
    }

    public void Extend(JobDelivery delivery) => delivery.DeadlineMs = clock.NowMs + settings.AckWaitMs ?? long.MaxValue;

    /// <summary>Returns the deliveries whose time has just ended. Unless handlers are awaited, they have failed.</summary>
    public JobDelivery[] TakeOverruns()
    {
        JobDelivery[] late = [.. jobs.Running.Select(job => job.Delivery!).Where(one => IsRunning(one) && !one.HasOverrun && one.DeadlineMs <= clock.NowMs)];
        foreach (JobDelivery delivery in late)
        {
            delivery.HasOverrun = true;
#if PLANTED
            if (!settings.AwaitsHandlers || (Crypto.Planted.Is("group-repeats-overrun") && delivery.Number < settings.MaxDeliver))
#else
            if (!settings.AwaitsHandlers)
#endif
            {
                Fail(delivery, "The job was not acknowledged in time.", delayMs: 0);
            }
        }

        return late;
    }

    /// <summary>Counts the deliveries that have not ended, so that they come again with a mark, and gives up all claims.</summary>
    public void Stop()
    {
        foreach (JobDelivery delivery in jobs.Running.Select(job => job.Delivery!).ToArray())
        {
            End(delivery, HasKilledItsLastProcess(delivery.Claim) ? delivery.Claim.HeldBy(0) : delivery.Claim.Counted(dueMs: 0));
        }
    }

    private static bool RunsAlone(OpenJob job) => job.Mark.Suspicion.HasFlag(Suspicion.RunsAlone);

    private static bool IsRunning(JobDelivery delivery) => delivery.Job.Delivery == delivery && delivery.Job.Stage == Stage.Running;

    /// <summary>False if the job was finished or taken back meanwhile.</summary>
    private static bool IsHeld(JobDelivery delivery) => !delivery.Job.IsFinished && delivery.Job.Mark == delivery.Claim;

    private bool HasKilledItsLastProcess(Mark mark) => mark.Suspicion.HasFlag(Suspicion.CrashedAlone) && mark.Count >= settings.MaxDeliver;

    private OpenJob? Next(long storedRecord)
    {
#if PLANTED
        storedRecord += Crypto.Planted.Is("group-runs-unclaimed") ? 1 : 0;
#endif
        foreach (OpenJob job in jobs.Claimed)
        {
            if (RunsAlone(job) && jobs.Running.Count > 0)
            {
                continue;
            }

            if (job.RecordNumber > storedRecord)
            {
                // Later claims are mostly newer still, so the search ends here unless there are few.
                if (jobs.Claimed.Count > Demand)
                {
                    return null;
                }
            }
            else if (job.Content is not null && job.Queue?.IsRunning != true)
            {
                return job;
            }
        }

        return null;
    }

    private void Finish(JobDelivery delivery, bool isHandled)
    {
        JobRange job = delivery.Job.Id.Range(delivery.Job.Facts.EndsBatch);
        if (!delivery.Job.IsFinished && isHandled)
        {
            changes.Finish(job);
        }
        else if (!delivery.Job.IsFinished)
        {
            changes.FinishUnhandled(job);
        }

        End(delivery);
    }

    private void End(JobDelivery delivery, Mark? next = null)
    {
        OpenJob job = delivery.Job;
        if (job.Delivery != delivery)
        {
            return;
        }

        if (next is { } mark && IsHeld(delivery))
        {
            changes.Mark(job.Id, mark);
        }

        _runningAlone -= delivery.Claim.Suspicion.HasFlag(Suspicion.RunsAlone) ? 1 : 0;
        (job.Delivery, _endedNow) = (null, _endedNow + 1);
        jobs.Update(job);
    }

    private void Kill(JobDelivery delivery, string reason)
    {
        jobs.Update(delivery.Job, isDying: true);
        _deadLetters.Enqueue((delivery, reason));
    }
}
