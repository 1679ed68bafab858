namespace Bft.Messaging;

/// <summary>Runs the jobs that a leader hands to this process, as a pure state machine. This is rules Q4 to Q8 of a worker.</summary>
/// <remarks>
/// The worker asks for a job for each idle handler, and for more while its jobs are fast. A job <em>waits</em> until the host takes
/// it, <em>runs</em> until the host ends it, and leaves a result. Waiting jobs belong to their session and are dropped with it.
/// Running jobs and results outlive it, and the next session begins with a list of them.
/// </remarks>
internal sealed class Worker(ulong run, QueueSettings settings, MemberClock clock)
{
    /// <summary>A job that has waited this long goes back, because another worker may be idle.</summary>
    private const long WaitMaxMs = 100;

    /// <summary>A job that ends this soon after its arrival earns one more in advance, and a later one costs one.</summary>
    private const long FastMs = WaitMaxMs / 2;

    /// <summary>A job that an idle handler could not begin stays away this long, or the leader would offer no other.</summary>
    private const long BlockedMs = 1000;

    /// <summary>Results wait this long for others, and for their handlers to ask again.</summary>
    private const long GatherMs = 5;

    private readonly LinkedList<JobDelivery> _waiting = []; // bound: MaxAckPending
    private readonly HashSet<JobDelivery> _running = []; // bound: MaxAckPending
    private readonly Dictionary<JobId, JobDelivery> _held = []; // the newest of each job in both
    private readonly HashSet<JobId> _runningJobs = [];
    private readonly HashSet<ulong> _runningKeys = [];
    private readonly Results _results = new(clock);
    private int _prefetch;
    private int _reportedCapacity;
    private long? _newsSinceMs;
    private long _nextOverrunMs = long.MaxValue;
    private long _plannedOverrunMs = long.MaxValue; // as of the last tick
    private bool _isReportWanted;
    private bool _hasSaidLeaving;
    private bool _mayBeHolder; // a leader may have marked jobs for it

    public WorkerSession Session { get; } = new(run, clock);

    /// <summary>How many jobs the host would take at once.</summary>
    public int Demand { get; set; }

    /// <inheritdoc cref="Results.DeadLetters"/>
    public Queue<(JobDelivery Delivery, string Reason)> DeadLetters => _results.DeadLetters;

    /// <summary>The jobs whose content the host must load. It takes them, and then calls <see cref="OnLoaded"/>.</summary>
    public Queue<JobDelivery> ToLoad { get; } = new(); // bound: MaxAckPending

    /// <summary>Whether the leader takes other subjects. The host must then stop.</summary>
    public bool IsRefused { get; private set; }

    public bool IsStopping { get; private set; }

    /// <summary>Whether it has stopped, and no leader needs to hear from it.</summary>
    public bool IsOver =>
#if PLANTED
        (Crypto.Planted.Is("group-stop-forgets-acks") && IsStopping && Session.Route is null) ||
#endif
        IsStopping && !_mayBeHolder && _results.Unsettled == 0;

    /// <summary>Whether a job could come again if the process ended now.</summary>
    public bool HasUnsavedWork => _results.Unsettled > 0 || _running.Count > 0;

    public bool HasWaitingJobs => _waiting.Count > 0;

    /// <summary>Whether a handler's last call has given it something to do. In a burst of fast jobs, most have not.</summary>
    public bool NeedsTurn => Demand > 0 || _waiting.Count == 0 || (_newsSinceMs is null && HasNews) || _nextOverrunMs < _plannedOverrunMs;

    /// <summary>When it needs its next tick, unless something else happens first.</summary>
    public long DueMs
    {
        get
        {
            long dueMs = Math.Min(_nextOverrunMs, Session.NextMs);
            if (_newsSinceMs is { } sinceMs && Session.MayReport)
            {
                dueMs = Math.Min(dueMs, sinceMs + GatherMs);
            }

            return _waiting.Any(job => job.Content is not null) ? Math.Min(dueMs, clock.NowMs + (WaitMaxMs / 2)) : dueMs;
        }
    }

    private bool HasNews => _results.HasUnreported || Capacity != _reportedCapacity;

    private int Limit => IsStopping ? 0 : Math.Max(0, settings.MaxAckPending - _results.Dying - DeadLetters.Count);

    private int Capacity => Math.Min(Limit, _running.Count + Demand);

    /// <summary>Acts on the passing of time. Returns the deliveries whose handlers must be told to stop.</summary>
    public JobDelivery[] OnTick()
    {
        ReturnSurplus();
        JobDelivery[] late = clock.NowMs < _nextOverrunMs ? [] : TakeOverruns();
        _plannedOverrunMs = _nextOverrunMs;
        return late;
    }

    public bool OnGreeting(Greeting greeting, FrameRoute route) => !IsOver && Session.TryBegin(greeting, route);

    /// <summary>Returns false if the answer does not belong to the session.</summary>
    public bool OnAnswer(Answer answer)
    {
        if (!Session.TryAccept(answer))
        {
            return false;
        }

        _results.OnAnswer(answer);
        IsRefused |= answer.IsRefused;
        _isReportWanted |= answer.WantsReport;
        _mayBeHolder &= !answer.IsLast;
        foreach (Offer offer in IsStopping ? [] : answer.Jobs)
        {
            Add(new JobDelivery(offer, clock.NowMs));
        }

        return true;
    }

    /// <summary>Drops the waiting jobs. The next leader takes back all that the next session does not list.</summary>
    public void EndSession()
    {
        Session.End();
        DropWaiting();
        _results.ReportAgain();
        _hasSaidLeaving = false;
    }

    /// <summary>Returns the report to send now, or null.</summary>
    public Report? TryTakeReport()
    {
        bool hasNews = HasNews;
        _newsSinceMs = hasNews ? _newsSinceMs ?? clock.NowMs : null;
        bool isUrgent = Session.IsOpening || _isReportWanted || (IsStopping && !_hasSaidLeaving)
            || (hasNews && (Demand > _waiting.Count || clock.NowMs - _newsSinceMs >= GatherMs));
        if (!Session.MayReport || IsOver || !(isUrgent || clock.NowMs >= Session.DueMs))
        {
            return null;
        }

        Report report = Session.NextReport(OpeningWith) with { Results = _results.Take() };
        _hasSaidLeaving = IsStopping && !_results.HasUnreported;
        _reportedCapacity = Capacity;
        _mayBeHolder |= Capacity > 0;
        _newsSinceMs = null;
        _isReportWanted = false;
        return report with { Capacity = Capacity, Prefetch = Capacity == 0 ? 0 : Math.Min(_prefetch, Limit - Capacity), IsLeaving = _hasSaidLeaving };
    }

    /// <summary>Begins the next delivery, or returns null.</summary>
    public JobDelivery? TryTake()
    {
        while (Session.HasLease && _running.Count < Limit && NextToBegin() is { } job)
        {
            _waiting.Remove(job.InWaiting!);
            job.InWaiting = null;
            if (job.Offer.HasCrashedAlone && job.Offer.Ticket.Count >= settings.MaxDeliver)
            {
                int deliveries = job.Offer.Ticket.Count;
                End(job, JobOutcome.Dead, reason: $"The consumer's process ended during delivery {deliveries}.", deliveries: deliveries);
                continue;
            }

            _running.Add(job);
            _runningJobs.Add(job.Id);
            _runningKeys.Add(job.Key!.Value);
            Extend(job);
            return job;
        }

        return null;
    }

    /// <param name="job">A job from <see cref="ToLoad"/>.</param>
    /// <param name="content">Its content, or null if the witnesses no longer have it.</param>
    public void OnLoaded(JobDelivery job, object? content)
    {
        job.Content = content;
        if (content is null && !job.HasEnded)
        {
            End(job, JobOutcome.Missing);
        }
    }

    /// <summary>A success counts however late it comes, even if the job is running again.</summary>
    public void Ack(JobDelivery job)
    {
#if PLANTED
        if (Crypto.Planted.Is("group-late-success-fails") && job.HasOverrun && settings.AwaitsHandlers && !job.HasEnded)
        {
            Fail(job, "The job was not acknowledged in time.", delayMs: 0);
            return;
        }
#endif
        End(job, JobOutcome.Handled);
    }

    /// <summary>Finishes a job that has expired, so that no handler gets it.</summary>
    public void Skip(JobDelivery job) => End(job, JobOutcome.Skipped);

    /// <param name="job">The delivery that failed.</param>
    /// <param name="reason">The reason, for the dead letter.</param>
    /// <param name="delayMs">How long the job waits, or null if it becomes a dead letter at once.</param>
    public void Fail(JobDelivery job, string reason, long? delayMs)
    {
        bool isLast = delayMs is null || job.Number >= settings.MaxDeliver;
#if PLANTED
        isLast = Crypto.Planted.Is("group-one-delivery-more") ? delayMs is null || job.Number > settings.MaxDeliver : isLast;
#endif
        if (job.HasEnded)
        {
            return;
        }

        if (isLast)
        {
            End(job, JobOutcome.Dead, reason: reason, deliveries: job.Number);
        }
        else
        {
            End(job, JobOutcome.Failed, delayMs!.Value);
        }
    }

    /// <summary>Gives a job back as if it had not been delivered.</summary>
    public void Release(JobDelivery job)
    {
        if (!job.HasEnded)
        {
            End(job, JobOutcome.Returned);
        }
    }

    public void Extend(JobDelivery job)
    {
        job.DeadlineMs = clock.NowMs + settings.AckWaitMs ?? long.MaxValue;
        _nextOverrunMs = Math.Min(_nextOverrunMs, job.DeadlineMs);
    }

    /// <summary>Counts the deliveries that have not ended, so that they come again with a mark, and takes no more jobs.</summary>
    public void Stop()
    {
        IsStopping = true;
        DropWaiting();
        foreach (JobDelivery job in _running.ToArray())
        {
            End(job, JobOutcome.Failed);
        }
    }

    private Opening OpeningWith(long stamp)
    {
        IEnumerable<Ticket> held = _running.Select(job => job.Offer.Ticket).Concat(_results.Tickets);
#if PLANTED
        held = Crypto.Planted.Is("group-running-jobs-unlisted") ? _results.Tickets : held;
#endif
        return new Opening(stamp, SubjectClaim.Of(settings.Subjects), settings.IsolatesSuspects, settings.DuplicateWindow, [.. held.Distinct()]);
    }

    private void Add(JobDelivery job)
    {
        JobDelivery? before = job.Offer.After is { } id ? _held.GetValueOrDefault(id) : null;
        job.InWaiting = _waiting.AddLast(job);
        _held[job.Id] = job;
        if (before is not null)
        {
            before.Next = job;
            job.IsBehind = true;
        }
#if PLANTED
        else if (Crypto.Planted.Is("group-late-job-passes-failed-one"))
        {
        }
#endif
        else if (job.Offer.After is { } ended && !_results.HasFinished(ended))
        {
            End(job, JobOutcome.Returned);
        }

        if (job is { Offer.NeedsLoading: true, HasEnded: false })
        {
            ToLoad.Enqueue(job);
        }
    }

    private JobDelivery? NextToBegin()
    {
        foreach (JobDelivery job in _waiting)
        {
            if (MayBegin(job))
            {
                return job;
            }
        }

        return null;
    }

    /// <summary>A reset or a late acknowledgement frees a key at the leader while its job still runs here.</summary>
    private bool MayBegin(JobDelivery job)
    {
        if (job.IsBehind || job.Content is null || _runningJobs.Contains(job.Id))
        {
            return false;
        }

        job.Key ??= settings.KeyOf(job.Content);
        return job.Key == 0 || !_runningKeys.Contains(job.Key.Value);
    }

    private void End(JobDelivery job, JobOutcome outcome, long delayMs = 0, string reason = "", int deliveries = 0)
    {
        _results.Add(job, outcome, delayMs, reason, deliveries);
        if (job.HasEnded)
        {
            return;
        }

        _prefetch = Math.Clamp(_prefetch + (clock.NowMs - job.ArrivedAtMs <= FastMs ? 1 : -1), 0, settings.MaxAckPending);
        Forget(job);
        if (outcome is JobOutcome.Handled or JobOutcome.Skipped)
        {
            job.Next?.IsBehind = false;
            return;
        }

        // Q5: the later jobs with its key must wait for its next delivery.
        for (JobDelivery? next = job.Next; next is { HasEnded: false }; next = next.Next)
        {
            _results.Add(next, JobOutcome.Returned);
            Forget(next);
        }
    }

    private void Forget(JobDelivery job)
    {
        job.HasEnded = true;
        if (job.InWaiting is { } place)
        {
            _waiting.Remove(place);
            job.InWaiting = null;
        }
        else if (_running.Remove(job))
        {
            _runningJobs.Remove(job.Id);
            _runningKeys.Remove(job.Key!.Value);
        }

        if (_held.GetValueOrDefault(job.Id) == job)
        {
            _held.Remove(job.Id);
        }
    }

    private void DropWaiting()
    {
        while (_waiting.First is { } first)
        {
            Forget(first.Value);
        }
    }

    /// <summary>A job stays while it is being loaded, or while a handler is about to take it.</summary>
    private void ReturnSurplus()
    {
        if (!(clock.NowMs - _waiting.First?.Value.ArrivedAtMs >= WaitMaxMs))
        {
            return;
        }

        int wanted = Session.HasLease ? Demand : 0;
        bool hasTaker = wanted > 0;
        foreach (JobDelivery job in _waiting.Where(job => job.Content is not null).ToArray())
        {
            if (wanted > 0 && MayBegin(job))
            {
                wanted--;
            }
            else if (!job.HasEnded && clock.NowMs - job.ArrivedAtMs >= WaitMaxMs && !(job.Offer.NeedsLoading && hasTaker))
            {
#if PLANTED
                if (Crypto.Planted.Is("group-worker-hoards"))
                {
                    continue;
                }
#endif
                End(job, JobOutcome.Returned, delayMs: wanted > 0 && !job.IsBehind ? BlockedMs : 0);
            }
        }
    }

    /// <summary>Unless handlers are awaited, a delivery has failed when its time ends.</summary>
    private JobDelivery[] TakeOverruns()
    {
        JobDelivery[] late = [.. _running.Where(job => !job.HasOverrun && job.DeadlineMs <= clock.NowMs)];
        foreach (JobDelivery job in late)
        {
            job.HasOverrun = true;
#if PLANTED
            if (!settings.AwaitsHandlers || (Crypto.Planted.Is("group-repeats-overrun") && job.Number < settings.MaxDeliver))
#else
            if (!settings.AwaitsHandlers)
#endif
            {
                Fail(job, "The job was not acknowledged in time.", delayMs: 0);
            }
        }

        _nextOverrunMs = _running.Where(job => !job.HasOverrun).Select(job => job.DeadlineMs).Append(long.MaxValue).Min();
        return late;
    }
}
