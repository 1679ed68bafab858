namespace Bft.Messaging;

/// <summary>The limits of a queue.</summary>
/// <param name="MaxAckPending">The most unfinished jobs in memory.</param>
/// <param name="MaxDeliver">The deliveries after which a job becomes a dead letter.</param>
/// <param name="AckWaitMs">The time after which a delivery counts as failed.</param>
internal sealed record QueueLimits(int MaxAckPending, int MaxDeliver, long AckWaitMs);

/// <summary>Decides which of a member's jobs is delivered next, and what becomes of one that fails. Pure.</summary>
/// <remarks>
/// No job is delivered before a record that announces it is stored. A job that may have been running in two crashes is
/// then run alone, so that one job which kills its process cannot take others to the dead letters.
/// </remarks>
internal sealed class JobScheduler(QueueLimits limits, GroupView view)
{
    private const long PendingBytesMax = 64 << 20;

    private readonly Queue<QueuedJob> _ready = new(); // bound: MaxAckPending
    private readonly Queue<QueuedJob> _alone = new(); // bound: MaxAckPending
    private readonly HashSet<QueuedJob> _running = []; // bound: MaxAckPending
    private readonly HashSet<QueuedJob> _delayed = []; // bound: MaxAckPending

    public PendingJobs Pending { get; } = new();

    /// <summary>The jobs to copy to the dead letters, with the reason. The host calls <see cref="Finish"/> afterwards.</summary>
    public Queue<(QueuedJob Job, string Reason)> DeadLetters { get; } = new(); // bound: MaxAckPending

    /// <summary>Every job that was read may be delivered, as far as the records say.</summary>
    public OffsetTable Leases { get; } = new();

    /// <summary>The number that the next record will have.</summary>
    public long NextRecord { get; set; } = 1;

    public long StoredRecord { get; set; }

    /// <summary>Whether something has changed that the next record should tell.</summary>
    public bool HasNews { get; set; }

    public bool HasRoom => Pending.Count < limits.MaxAckPending && Pending.Bytes < PendingBytesMax;

    public void Add(QueuedJob job)
    {
        bool isNext = Pending.Add(job);
        if (job.State == JobState.Holding)
        {
            return;
        }

        Attempt last = view.LastAttemptOf(job.Position, job.Partition);
        (job.Count, job.RecordNumber, HasNews) = (last.Count, NextRecord, true);
        job.RunsAlone = last.Count >= Math.Min(2, limits.MaxDeliver);
        Leases.Raise(job.Position.Stream, job.Partition, job.After);
        if (last.IsAlone && last.Count >= limits.MaxDeliver)
        {
            Kill(job, $"The consumer's process ended during delivery {last.Count}.");
        }
        else if (isNext)
        {
            MakeReady(job);
        }
    }

    /// <summary>Returns the next job to deliver from these partitions, or null.</summary>
    public QueuedJob? TryTake(ulong partitions, long nowMs)
    {
        while (!_running.Any(job => job.RunsAlone) && (_alone.Count > 0 ? _alone : _ready) is var line && line.TryPeek(out QueuedJob? job))
        {
            if (job.State != JobState.Waiting || (partitions & Partitions.Bit(job.Partition)) == 0)
            {
                line.Dequeue();
                continue;
            }

            if (view.Done.Covers(job.Position, job.Partition))
            {
                // Another member has done it while the two could not hear each other.
                Finish(line.Dequeue());
                continue;
            }

            if (job.RunsAlone && _running.Count == 0 && !job.IsAnnounced)
            {
                Announce(job);
            }

            if ((job.RunsAlone && _running.Count > 0) || job.RecordNumber > StoredRecord)
            {
                return null;
            }

            job.Count += job.Count == 0 && view.IsStartedByOthers(job.Position, job.Partition) ? 2 : 1;
            (job.State, job.IsAnnounced, job.DueMs) = (JobState.Running, false, nowMs + limits.AckWaitMs);
            view.Started.Raise(job.Position.Stream, job.Partition, job.After);
            _running.Add(job);
            return line.Dequeue();
        }

        return null;
    }

    /// <summary>An ack also counts after its time is over, unless the job is running again.</summary>
    public void OnAck(QueuedJob job, int count)
    {
        if (job.Count == count && job.State is JobState.Running or JobState.Waiting or JobState.Delayed)
        {
            Finish(job);
        }
    }

    /// <param name="job">The job that failed.</param>
    /// <param name="count">Which of its deliveries failed.</param>
    /// <param name="reason">The reason, for the dead letter.</param>
    /// <param name="retryAtMs">When to deliver it again, or null for never.</param>
    public void OnFailed(QueuedJob job, int count, string reason, long? retryAtMs)
    {
        if (job.State != JobState.Running || job.Count != count)
        {
            return;
        }

        Stop(job);
        if (retryAtMs is not { } dueMs || job.Count >= limits.MaxDeliver)
        {
            Kill(job, reason);
            return;
        }

        (job.State, job.DueMs) = (JobState.Delayed, dueMs);
        _delayed.Add(job);
    }

    public void OnStillRunning(QueuedJob job, int count, long nowMs) =>
        job.DueMs = job.State == JobState.Running && job.Count == count ? nowMs + limits.AckWaitMs : job.DueMs;

    public void OnTick(long nowMs)
    {
        foreach (QueuedJob late in _running.Where(job => job.DueMs <= nowMs).ToArray())
        {
            OnFailed(late, late.Count, "The job was not acknowledged in time.", nowMs);
        }

        foreach (QueuedJob due in _delayed.Where(job => job.DueMs <= nowMs).ToArray())
        {
            _delayed.Remove(due);
            MakeReady(due);
        }
    }

    public void Finish(QueuedJob job)
    {
        if (job.State == JobState.Gone)
        {
            return;
        }

        view.Attempts.Remove(job.Position);
        if (Remove(job) is { State: JobState.Waiting } next)
        {
            MakeReady(next);
        }
    }

    /// <summary>The partitions among these in which a job is running or becoming a dead letter.</summary>
    public ulong Busy(ulong partitions) => Pending.In(partitions)
        .Where(job => job.State is JobState.Running or JobState.Dying)
        .Aggregate(0UL, (mask, job) => mask | Partitions.Bit(job.Partition));

    /// <summary>Forgets the jobs of these partitions, and takes back what was announced but not delivered.</summary>
    public void Release(ulong partitions)
    {
        foreach (QueuedJob job in Pending.In(partitions))
        {
            if (job.Count > 0)
            {
                view.Started.Raise(job.Position.Stream, job.Partition, job.After);
            }

            view.Attempts.Remove(job.Position);
            if (job.Count > 1)
            {
                view.Attempts[job.Position] = new Attempt(job.Partition, job.Count, IsAlone: false);
            }

            Remove(job);
        }

        foreach (int partition in Partitions.In(partitions))
        {
            Leases.Clear(partition);
        }
    }

    private QueuedJob? Remove(QueuedJob job)
    {
        _running.Remove(job);
        _delayed.Remove(job);
        HasNews = true;
        return Pending.Remove(job);
    }

    /// <summary>The process has survived the job, so a later crash is not its doing.</summary>
    private void Stop(QueuedJob job)
    {
        _running.Remove(job);
        if (job.RunsAlone)
        {
            (job.RunsAlone, HasNews) = (false, true);
            view.Attempts[job.Position] = new Attempt(job.Partition, job.Count, IsAlone: false);
        }
    }

    private void MakeReady(QueuedJob job)
    {
        job.State = JobState.Waiting;
        (job.RunsAlone ? _alone : _ready).Enqueue(job);
        if (job is { Count: > 0, RunsAlone: false })
        {
            Announce(job);
        }
    }

    private void Announce(QueuedJob job)
    {
        view.Attempts[job.Position] = new Attempt(job.Partition, job.Count + 1, job.RunsAlone);
        (job.IsAnnounced, job.RecordNumber, HasNews) = (true, NextRecord, true);
    }

    private void Kill(QueuedJob job, string reason)
    {
        job.State = JobState.Dying;
        DeadLetters.Enqueue((job, reason));
    }
}
