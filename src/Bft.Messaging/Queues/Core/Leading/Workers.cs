using Bft.Crypto;

namespace Bft.Messaging;

/// <summary>A leader's side of its sessions: it takes the workers' reports, answers them, and finds those that have crashed.</summary>
/// <remarks>
/// Q3: a job leaves, and a result is settled, only under the lease and after its record was read back. A report is answered together
/// with that, so a job costs one frame in each direction. Nothing here visits all workers more than a few times a second.
/// </remarks>
internal sealed class Workers(
    QueueSettings settings, Term term, TopicProgress progress, ProgressChanges changes, OpenJobs jobs, Assignments assignments, MemberClock clock)
{
    /// <summary>Q6: a worker counts as crashed when it has been silent for this long.</summary>
    public const long SilenceMs = 10_000;

    /// <summary>A worker that has missed a heartbeat gets no more jobs.</summary>
    private const long DoubtMs = WorkerSession.HeartbeatMs + 1000;

    /// <summary>A report is answered after this long, even if its record is not back.</summary>
    private const long AnswerWithinMs = 500;

    private const long ReviewEveryMs = 250;
    private const int WorkersMax = 65_536;
    private const int JobsPerWorkerMax = 16_384;

    private readonly Dictionary<ulong, RemoteWorker> _all = []; // bound: WorkersMax
    private readonly LinkedList<RemoteWorker> _hungry = []; // bound: the same
    private readonly HashSet<RemoteWorker> _owed = []; // those that may get an answer; bound: the same
    private readonly Dictionary<ulong, long> _missedSince = []; // the holders without a session, by Term.LeasedMs; bound: the marks
    private readonly Queue<(FrameRoute, GroupFrame)> _frames = new(); // bound: one for each input and worker
    private readonly string _subjects = SubjectClaim.Of(settings.Subjects);
    private long _reviewAtMs;
    private long _claimedAtLeasedMs;
    private bool _hasLed;

    public int Count => _all.Count;

    /// <summary>How many jobs all workers together would hold.</summary>
    public long Wanted { get; private set; }

    /// <summary>The largest that a member has asked for, so that the election does not decide whether duplicates run.</summary>
    public int DuplicateWindow { get; private set; } = settings.DuplicateWindow;

    /// <summary>Whether another member works for this leader, and has not left.</summary>
    public bool HasOthers => _all.Values.Any(IsListed);

    public bool HasHungry => _hungry.Count > 0;

    /// <summary>Whether a worker waits for something that needs the lease.</summary>
    public bool AreWaiting => _owed.Count > 0;

    /// <summary>Whether the roster has changed since it was last taken.</summary>
    public bool HasNewRoster { get; private set; }

    /// <summary>The number of the leader's last record that has come back.</summary>
    public long ReadBack { get; set; }

    /// <summary>Whether the leader has written its last record, so that its successor may not wait for its lease.</summary>
    public bool IsClosed { get; set; }

    /// <summary>Whether no other member can be leading.</summary>
    public bool IsSafe =>
#if PLANTED
        (Crypto.Planted.Is("group-leader-without-lease") && IsLeading) ||
#endif
        IsLeading && term.HasLease;

    private bool IsLeading => term.Phase == TermPhase.Leading;

    public Roster TakeRoster()
    {
        HasNewRoster = false;
        return new Roster([.. _all.Values.Where(IsListed).Select(worker => (worker.Run, worker.Key))]);
    }

    /// <summary>Returns false if the frame was of no use.</summary>
    public bool OnFrame(FrameRoute route, PublicKey sender, GroupFrame frame)
    {
        if (!term.IsClaimed || IsClosed)
        {
            return false;
        }

        if (frame is Knock)
        {
            _frames.Enqueue((route, new Greeting(frame.Worker, frame.Session, term.Id, clock.NowMs)));
            return true;
        }

        if (frame is not Report report || report.Term != term.Id || Admit(route, sender, report) is not { } worker)
        {
            return false;
        }

        worker.Heard = report.Number;
        worker.HeardAtMs = clock.NowMs;
        worker.HeardAtLeasedMs = term.LeasedMs;
        worker.AnswerByMs = clock.NowMs + AnswerWithinMs;
        worker.WindowBytes = report.WindowBytes;
        worker.Unseen = report.Seen >= worker.Unseen.Answer ? default : worker.Unseen;
        if (IsLeading && _hasLed)
        {
            Apply(worker, report);
        }
        else
        {
            worker.Early.Add(report);
        }

        // Only a frame that saves another is worth a wait.
        bool mayGetJobs = worker.InHungry.List is not null && jobs.Ready.Count > 0;
        if (route == FrameRoute.Local || (!mayGetJobs && worker.Unsettled.Count == 0 && worker.LastRecord is null))
        {
            worker.AnswerByMs = clock.NowMs;
        }

        Answer(worker);
        return true;
    }

    public (FrameRoute Route, GroupFrame Frame)? TryTakeFrame() => _frames.TryDequeue(out (FrameRoute, GroupFrame) next) ? next : null;

    /// <summary>Yields the workers that want jobs, beginning with the one that has waited longest.</summary>
    public IEnumerable<RemoteWorker> Hungry()
    {
        LinkedListNode<RemoteWorker>? node = _hungry.First;
        for (int left = _hungry.Count; left > 0 && node is { Value: var worker }; left--)
        {
            node = node.Next;
            if (clock.NowMs - worker.HeardAtMs <= DoubtMs && IsHungry(worker))
            {
                yield return worker;
            }
            else
            {
                _hungry.Remove(worker.InHungry);
            }
        }
    }

    public void OnServed(RemoteWorker worker)
    {
        _owed.Add(worker);
        _hungry.Remove(worker.InHungry);
        NoteHunger(worker);
    }

    /// <summary>Call it when a worker may have something new to hear.</summary>
    public void Wake(RemoteWorker worker) => _owed.Add(worker);

    /// <summary>Ends all sessions, because the leader claims a new term.</summary>
    public void Forget()
    {
        foreach (RemoteWorker worker in _all.Values)
        {
            SetWishes(worker, 0, 0);
        }

        _all.Clear();
        _hungry.Clear();
        _owed.Clear();
        _missedSince.Clear();
        _hasLed = false;
        _claimedAtLeasedMs = term.LeasedMs;
        assignments.OnWorkersForgotten();
    }

    /// <summary>Takes back the jobs that no worker has got yet, or some of them.</summary>
    public void ReleaseUnsent(Predicate<JobId>? only = null)
    {
        foreach (Assignment assignment in _owed.SelectMany(worker => worker.Unsent).Where(one => only?.Invoke(one.Ticket.Job) != false).ToArray())
        {
            assignments.Release(assignment);
            NoteHunger(assignment.Worker);
        }
    }

    public void Advance()
    {
        if (IsLeading && !_hasLed)
        {
            BeginLeading();
        }

        if (clock.NowMs >= _reviewAtMs && IsLeading && !IsClosed)
        {
            Review();
        }
    }

    /// <summary>Answers the workers that wait. Call it after a record has come back, and after a search, a fetch or a tick.</summary>
    public void AnswerAll()
    {
#if PLANTED
        foreach (RemoteWorker worker in Crypto.Planted.Is("group-leader-tells-everybody") ? _all.Values.ToArray() : [])
        {
            worker.AnswerByMs = clock.NowMs;
            _owed.Add(worker);
        }
#endif
        foreach (RemoteWorker worker in _owed.Count == 0 ? [] : _owed.ToArray())
        {
            Answer(worker);
        }
    }

    private static bool IsListed(RemoteWorker worker) => worker is { LastRecord: null, IsRefused: false } && worker.Route != FrameRoute.Local;

    private static bool HasRoom(RemoteWorker worker) => worker.Unseen.Bytes < worker.WindowBytes || worker.Route == FrameRoute.Local;

    private static Offer OfferOf(OpenJob job, Assignment assignment, object content) => new(assignment.Ticket, content)
    {
        IsRetry = job.Mark.Origin is not null,
        HasCrashedAlone = job.Mark.Suspicion.HasFlag(Suspicion.CrashedAlone),
        NeedsLoading = job.Facts.IsLarge
            || (assignment.Worker.Route != FrameRoute.Local && job.Facts.Bytes > 2L * assignment.Worker.WindowBytes),
    };

    private static bool IsHungry(RemoteWorker worker) => worker.Jobs.Count < worker.Capacity + worker.Prefetch;

    /// <summary>Q8: a session ends the worker's older ones, and none begins with a report that is older than the worker's lease.</summary>
    private RemoteWorker? Admit(FrameRoute route, PublicKey sender, Report report)
    {
        RemoteWorker? worker = _all.GetValueOrDefault(report.Worker);
        if (report.Opening is not { } opening)
        {
            return worker?.Session == report.Session && report.Number == worker.Heard + 1 ? worker : null;
        }

        bool isOld = report.Session <= worker?.Session || clock.NowMs - opening.Stamp > WorkerSession.LeaseMs;
#if PLANTED
        isOld &= !Crypto.Planted.Is("group-old-session-counts");
#endif
        if (isOld || (worker is null && _all.Count >= WorkersMax))
        {
            return null;
        }

        HasNewRoster |= worker is null && route != FrameRoute.Local;
        worker = _all[report.Worker] = worker ?? new RemoteWorker(report.Worker, sender);
        worker.Session = report.Session;
        worker.Route = route;
        worker.Answered = 0;
        worker.Unseen = default;
        worker.HasLeft = false;
        worker.IsRefused = opening.Subjects != _subjects;
        worker.IsolatesSuspects = opening.IsolatesSuspects;
        worker.Early.Clear();
        DuplicateWindow = Math.Max(DuplicateWindow, opening.DuplicateWindow);
        return worker;
    }

    private void BeginLeading()
    {
        _hasLed = true;
        foreach (RemoteWorker worker in _all.Values)
        {
            foreach (Report report in worker.Early)
            {
                Apply(worker, report);
            }

            worker.Early.Clear();
            _owed.Add(worker);
        }

        // Their workers have been able to call since the claim.
        foreach (JobId orphan in assignments.Orphans)
        {
            _missedSince[progress.MarkOf(orphan)!.Value.Holder] = _claimedAtLeasedMs;
        }

        _reviewAtMs = 0;
    }

    private void Apply(RemoteWorker worker, Report report)
    {
        if (report.Opening is { } opening)
        {
            assignments.OnOpening(worker, opening.Held);
            worker.IsKnown = true;
            if (_missedSince.ContainsKey(worker.Run) || !settings.IsGroup)
            {
                ReviewOrphans();
            }
        }

        foreach (JobResult result in report.Results)
        {
            assignments.OnResult(worker, result);
        }

        int most = worker.IsRefused ? 0 : JobsPerWorkerMax;
        SetWishes(worker, Math.Min(report.Capacity, most), Math.Min(report.Prefetch, most));
        if (report.IsLeaving)
        {
            assignments.OnGone(worker, hasCrashed: false);
            HasNewRoster |= IsListed(worker);
            worker.LastRecord = changes.LastRecord;
        }
    }

    private void SetWishes(RemoteWorker worker, int capacity, int prefetch)
    {
        Wanted += capacity + prefetch - worker.Capacity - worker.Prefetch;
        worker.Capacity = capacity;
        worker.Prefetch = prefetch;
        NoteHunger(worker);
    }

    private void NoteHunger(RemoteWorker worker)
    {
        if (worker.InHungry.List is null && IsHungry(worker))
        {
            _hungry.AddLast(worker.InHungry);
        }
    }

    private void Review()
    {
        _reviewAtMs = clock.NowMs + ReviewEveryMs;
        foreach (RemoteWorker worker in _all.Values.Where(IsSilent).ToArray())
        {
            assignments.OnGone(worker, hasCrashed: true);
            SetWishes(worker, 0, 0);
            _all.Remove(worker.Run);
            _owed.Remove(worker);
            HasNewRoster |= IsListed(worker);
        }

        ReviewOrphans();
    }

    private bool IsSilent(RemoteWorker worker) =>
        (worker.Jobs.Count == 0 ? clock.NowMs - worker.HeardAtMs : term.LeasedMs - worker.HeardAtLeasedMs) >= SilenceMs;

    private void ReviewOrphans()
    {
        foreach (JobId orphan in assignments.Orphans.ToArray())
        {
            ulong holder = progress.MarkOf(orphan)!.Value.Holder;
            _missedSince.TryAdd(holder, term.LeasedMs);
            if (_all.GetValueOrDefault(holder)?.IsKnown == true)
            {
                assignments.TakeBack(orphan, hasCrashed: false);
            }
            else if (settings.IsGroup ? term.IsDead(holder) || term.LeasedMs - _missedSince[holder] >= SilenceMs : _all.Count > 0)
            {
                assignments.TakeBack(orphan, hasCrashed: true);
            }
        }

        if (assignments.Orphans.Count == 0)
        {
            _missedSince.Clear();
        }
    }

    private void Answer(RemoteWorker worker)
    {
        long safe = IsSafe ? ReadBack : -1;
#if PLANTED
        safe += Crypto.Planted.Is("group-runs-unclaimed") && IsSafe ? 2 : 0;
#endif
        List<long> settled = [];
        List<long> deadLetters = [];
        while (worker.Unsettled.TryPeek(out (long Serial, long Record, bool IsDeadLetter) next) && next.Record <= safe)
        {
            settled.Add(worker.Unsettled.Dequeue().Serial);
            if (next.IsDeadLetter)
            {
                deadLetters.Add(next.Serial);
            }
        }

        List<Offer> offers = IsClosed ? [] : TakeOffers(worker, safe);
        bool isLast = !worker.HasLeft && worker.LastRecord <= safe;
        if (settled.Count > 0 || offers.Count > 0 || isLast || clock.NowMs >= worker.AnswerByMs)
        {
            worker.HasLeft |= isLast;
            worker.AnswerByMs = null;
            _frames.Enqueue((worker.Route, new Answer(worker.Run, worker.Session, term.Id, ++worker.Answered)
            {
                Heard = worker.Heard,
#if PLANTED
                IsConfirmed = (IsSafe && !IsClosed) || Crypto.Planted.Is("group-deposed-leader-confirms"),
#else
                IsConfirmed = IsSafe && !IsClosed,
#endif
                Settled = settled,
                DeadLetters = deadLetters,
                Jobs = offers,
                WantsReport = offers.Count > 0 && !HasRoom(worker),
                IsLast = isLast,
                IsRefused = worker.IsRefused,
            }));
        }

        if (worker.AnswerByMs is null && worker.Unsettled.Count + worker.Unsent.Count == 0 && (worker.LastRecord is null || worker.HasLeft))
        {
            _owed.Remove(worker);
        }
        else
        {
            _owed.Add(worker);
        }
    }

    /// <summary>Q5: a job in the middle of a key's row can be finished first, for example because retention has deleted it.</summary>
    private Assignment? OpenBefore(Assignment assignment)
    {
        Assignment? before = assignment.After;
        while (before is not null && progress.IsFinished(before.Ticket.Job))
        {
            before = before.After;
        }

        return before;
    }

    /// <summary>A job's proof holds its whole chunk, which its neighbours in an answer share.</summary>
    private long ProofBytes(Offer offer, List<Offer> earlier) =>
        (offer.Content as ISharingContent)?.Shared is var (part, bytes) && part != (earlier.LastOrDefault()?.Content as ISharingContent)?.Shared?.Part
            ? Math.Min(bytes, settings.NeighbourBytes)
            : 0;

    private List<Offer> TakeOffers(RemoteWorker worker, long safe)
    {
        List<Offer> offers = [];
        if (worker.Unsent is not [var first, ..] || first.Record > safe)
        {
            return offers;
        }

        foreach (Assignment assignment in worker.Unsent.ToArray())
        {
            Assignment? before = OpenBefore(assignment);
            if (before is not null && (!assignments.IsCurrent(before) || before.Death is not null))
            {
                // Q5: the job before it has failed.
                assignments.Release(assignment);
                NoteHunger(worker);
            }
            else if (assignment.Record <= safe && before?.IsSent != false && HasRoom(worker)
                && jobs.Find(assignment.Ticket.Job) is { Content: { } content } job)
            {
                Offer offer = OfferOf(job, assignment, content) with { After = before?.Ticket.Job };
                long bytes = offer.NeedsLoading ? 0 : job.Facts.Bytes + ProofBytes(offer, offers);
                offers.Add(offer);
                assignment.IsSent = true;
                worker.Unseen = (worker.Unseen.Bytes + bytes, worker.Answered + 1);
                jobs.SetNeedsContent(job.Id, false);
            }
        }

        worker.Unsent.RemoveAll(assignment => assignment.IsSent);
        return offers;
    }
}
