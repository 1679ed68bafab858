namespace Bft.Messaging;

/// <summary>The messages of one record. The host stores them in order.</summary>
internal sealed record OutgoingRecord(IReadOnlyList<byte[]> Parts, bool IsSnapshot, string Claim = SubjectClaim.Any, TermHeader Term = default);

/// <summary>Reads a group's jobs in one topic, hands them to its workers, and records what becomes of them. It is a pure state machine.</summary>
/// <remarks>
/// The host passes on every message of the group's topic, this leader's own included, and stores one record at a time. It searches as
/// <see cref="Term"/> says, reads the jobs as <see cref="Intake"/> says, and publishes the <see cref="DeadLetters"/>. One record carries the
/// results and assignments of all workers, so its cost does not depend on their number.
/// </remarks>
internal sealed class Leader : IProgressListener
{
    /// <summary>While jobs are held, a record shows this often that the group is alive.</summary>
    private const long HeartbeatMs = 4000;

    /// <summary>How long the leaders of the group's other topics have to answer with a snapshot.</summary>
    private const long SnapshotWaitMs = 3000;

    private const long RosterEveryMs = 1000;
    private const long BusyTickMs = 250;
    private const long IdleTickMs = 1000;

    /// <summary>Each so many workers add a millisecond between two records, so that a large group's records are few and full.</summary>
    private const int WorkersPerPauseMs = 12;

    private const long PauseMaxMs = 100;

    private readonly ulong _run;
    private readonly string _subject;
    private readonly QueueSettings _settings;
    private readonly MemberClock _clock;
    private readonly GroupLog _log = new();
    private readonly ReplacedRecords _replaced = new();
    private readonly TopicProgress _progress;
    private readonly ProgressChanges _changes;
    private readonly SnapshotSchedule _snapshots;
    private readonly OpenJobs _jobs;
    private readonly Assignments _assignments;
    private readonly JobAssigner _assigner;
    private readonly WatermarkWriter _watermarks;
    private long _recordedAtMs = long.MinValue / 2;
    private long _rosterAtMs = long.MinValue / 2;
    private long _tickAtMs;
    private long _answeredContents;
    private long? _unwholeSinceMs;
    private long? _lastChance; // the search after which missing progress counts as lost
    private bool _isStoring;
    private bool _isWhole;
    private bool _isStopping;
    private bool _mayAnswer;
    private bool _hasShownLeading;
    private bool _owesRecord;
    private bool _owesSnapshot;
    private bool _isSnapshotUrgent; // it is a reason for a record even without a group
    private bool _hasRecord; // of anybody, about this topic
    private bool _awaitsOwnSnapshot; // it is written and not read back yet, so the schedule does not know of it

    /// <param name="run">The member's run.</param>
    /// <param name="subject">Names the topic of the jobs in the group's records.</param>
    /// <param name="settings">The options and limits.</param>
    /// <param name="clock">The time.</param>
    public Leader(ulong run, string subject, QueueSettings settings, MemberClock clock)
    {
        _run = run;
        _subject = subject;
        _settings = settings;
        _clock = clock;
        _owesSnapshot = !settings.IsGroup;
        _progress = _log.ProgressOf(subject);
        _changes = new ProgressChanges(_progress);
        _snapshots = new SnapshotSchedule(settings.Retention, run);
        _jobs = new OpenJobs(settings, _progress, clock);
        Term = new Term(run, subject, clock, settings.IsGroup);
        _assignments = new Assignments(_progress, _changes, _jobs, Term, clock);
        Workers = new Workers(settings, Term, _progress, _changes, _jobs, _assignments, clock);
        Intake = new JobIntake(settings, _progress, _jobs, _changes, _assignments, Workers);
        _assigner = new JobAssigner(settings, _jobs, Intake, _changes, _assignments, Workers);
        _watermarks = new WatermarkWriter(subject, settings, _log, _jobs, Intake, clock);
        _progress.Listener = this;
    }

    public Term Term { get; }

    public Workers Workers { get; }

    public JobIntake Intake { get; }

    /// <summary>The progress in all topics of the group. Only the leader may change it.</summary>
    public GroupLog Log => _log;

    /// <summary>Whether the member has the seats with which it may claim a term.</summary>
    public bool MayClaim { get; set; }

    /// <inheritdoc cref="Assignments.DeadLetters"/>
    public IReadOnlyList<DyingJob> DeadLetters => _assignments.DeadLetters;

    /// <inheritdoc cref="JobAssigner.Duplicates"/>
    public Queue<(JobId Id, object? Content)> Duplicates => _assigner.Duplicates;

    /// <summary>The jobs of the dead letters that are being retried.</summary>
    public IEnumerable<JobId> RetriedJobs =>
        _progress.Marks.Select(mark => mark.Value.Origin).OfType<Origin>().Select(origin => JobId.Of(origin.Job));

    /// <summary>U2: the jobs that the records in the group's topic show as finished. It has no marks.</summary>
    public TopicProgress Recorded =>
#if PLANTED
        Crypto.Planted.Is("group-reports-unsaved") ? _progress :
#endif
        field ??= new();

    /// <summary>U2: the group's own records below these batches are replaced by a snapshot.</summary>
    public IReadOnlyDictionary<StreamKey, ulong> Replaced => _replaced.FirstKept();

    /// <summary>Whether retention has deleted progress that nobody could replace. The host must then stop.</summary>
    public bool HasLostProgress { get; private set; }

    /// <summary>R12: whether it has found a gap, and the jobs before that have had their turn. The host must then stop.</summary>
    /// <remarks>Retention has usually deleted those jobs too, so one that is interrupted would be lost.</remarks>
    public bool IsAtGap => Intake.Gap is not null && _progress.Claimed.Count == 0 && !(MayAssign && _assigner.HasNext);

    /// <summary>R12: whether nobody has worked on the topic under this name yet. It counts once the history is passed on.</summary>
    public bool IsFirst => !_hasRecord && _log.IsWhole(_subject);

    public bool IsOver => Term.Phase == TermPhase.Ended;

    /// <summary>Whether it has stopped, and its last record has come back.</summary>
    public bool HasLeft => Workers.IsClosed && Workers.ReadBack == Written;

    /// <summary>The size of the progress, if it is too large for the retention of the group's topic.</summary>
    public long? OversizedBytes => _snapshots.IsAtRisk ? _snapshots.SnapshotBytes : null;

    /// <summary>When it needs its next tick, unless something else happens first.</summary>
    public long DueMs
    {
        get
        {
            long dueMs = Math.Min(_tickAtMs, _clock.NowMs + Math.Clamp(_jobs.NextDueMs - _clock.WallMs, 1, IdleTickMs));
            dueMs = IsBusy ? Math.Min(dueMs, _clock.NowMs + BusyTickMs) : dueMs;
            return PauseEndMs > _clock.NowMs ? Math.Min(dueMs, PauseEndMs) : dueMs;
        }
    }

    private long Written => _changes.NextRecord - 1;

    private long PauseEndMs => _recordedAtMs + Math.Min(PauseMaxMs, Workers.Count / WorkersPerPauseMs);

    private bool MayAssign => _isWhole && !_isStopping && Intake is { Subjects.AreRefused: false, AwaitsHeldJobs: false };

    private bool NeedsLease =>
        _progress.Claimed.Count > 0 || Workers.AreWaiting || _isStopping || (MayAssign && _jobs.Ready.Count > 0 && Workers.HasHungry);

    private bool IsBusy =>
        NeedsLease || Term.Phase != TermPhase.Leading || !_isWhole || Intake.PausedSender is not null || !_jobs.Due.IsEmpty;

    /// <summary>A snapshot covers its own stream, where the journal's last process may have left a record that is still unread.</summary>
    private bool MaySnapshot => _log.IsWhole(_subject) && Term.IsClaimed;

    public void OnTimePassed()
    {
        Term.OnTimePassed();
        _jobs.OnTick();
    }

    /// <summary>Acts on all inputs so far, and on the time.</summary>
    public void Advance()
    {
        if (!_log.HasHistory || IsOver)
        {
            return;
        }

        if (Term.Phase == TermPhase.Starting && MayClaim && !_isStopping && !(Intake.Subjects.AreRefused && Written == 0))
        {
            Term.Claim();
            _owesRecord = _settings.IsGroup;
            _hasShownLeading = false;
        }

        ReviewWholeness();
        if (!_isStopping)
        {
            ReviewReading();
            _assignments.Advance(Intake.IsLost);
        }

        TermPhase before = Term.Phase;
        Term.Advance(NeedsLease);
        Workers.Advance();
        _mayAnswer |= Term.Phase != before || _jobs.Contents != _answeredContents;
        if (_clock.NowMs >= _tickAtMs || (IsBusy && _tickAtMs - _clock.NowMs > BusyTickMs))
        {
            _tickAtMs = _clock.NowMs + (IsBusy ? BusyTickMs : IdleTickMs);
            _mayAnswer = true;
            Intake.OnTick(_clock.NowMs);
        }

        if (_mayAnswer)
        {
            _mayAnswer = false;
            _answeredContents = _jobs.Contents;
            Workers.AnswerAll();
        }

        if (HasLeft)
        {
            Term.End();
        }
    }

    /// <summary>Hands out no more jobs, and ends with a last record, after which the next leader need not wait.</summary>
    public void Stop()
    {
        _isStopping = true;
        if (Term.Phase == TermPhase.Starting)
        {
            Term.End();
        }
    }

    /// <summary>Takes a message of the group's topic. Returns false if it is malformed, and was ignored.</summary>
    /// <param name="message">The message.</param>
    /// <param name="isLive">False for what the topic held when this leader started.</param>
    public bool OnMessage(GroupMessage message, bool isLive)
    {
        if (_log.LacksBeginningOf(message))
        {
            // A crashed member's journal can send the rest of a record long after its beginning.
            OnLoss(wereUnread: true);
        }

        LogEntry entry = _log.OnMessage(message);
        _hasRecord = _hasRecord || IsAboutOwnTopic(message, entry);
        _replaced.OnMessage(message, entry);
        _snapshots.OnMessage(message, entry, isLive ? _clock.WallMs : Math.Min(_clock.WallMs, entry.Record?.Member.TimeMs ?? 0));
        if (entry.Record is { } record)
        {
            OnRecord(message, record, isLive);
        }

        ReviewSubjects();
        return !entry.IsMalformed;
    }

    /// <inheritdoc cref="GroupLog.OnGap"/>
    public void OnGap(StreamKey stream, ulong floor)
    {
        _log.OnGap(stream, floor);
        OnLoss(wereUnread: true);
    }

    /// <summary>The group's own topic was purged. The leader records its progress again, so that no job is repeated.</summary>
    public void OnRecordsPurged(IReadOnlyList<StreamKey> streams)
    {
        _log.OnPurged(streams);
        _replaced.OnPurged(streams);
        _snapshots.OnPurged(streams);
        _owesSnapshot |= streams.Count > 0 || _awaitsOwnSnapshot;
        OnLoss(wereUnread: streams.Count > 0 || Term.Phase == TermPhase.Claiming);
    }

    /// <summary>Drops the jobs and the progress of purged streams. A running job goes on, and never comes again.</summary>
    public void OnJobsPurged(string subject, IReadOnlySet<StreamKey> streams, bool isFinal)
    {
        _log.ProgressOf(subject).Forget(streams, isFinal);
        Recorded.Forget(streams, isFinal);
        _jobs.Shares.OnPurged(streams);
        Intake.OnPurged(streams);
        _owesSnapshot = true;
        _isSnapshotUrgent = true;
    }

    /// <summary>Another topic of the group was removed with all its jobs.</summary>
    public void OnTopicRemoved(string subject) => _owesSnapshot |= _log.Remove(subject);

    /// <summary>Takes stored progress that the host has converted from an older format. Call it before <see cref="OnHistoryRead"/>.</summary>
    public void OnMigrated(ProgressSection converted)
    {
        _log.OnMigrated(converted);
        _owesSnapshot = true;
    }

    /// <summary>R12: what was deleted before the first start is no gap. Call it before <see cref="OnHistoryRead"/>.</summary>
    /// <remarks>The first record says so, and it is written even without a job, so that no later start counts as the first.</remarks>
    public void OnFirstStart(IEnumerable<JobRange> deleted)
    {
        foreach (JobRange range in deleted)
        {
            _changes.FinishUnhandled(range);
        }

        _isSnapshotUrgent |= !_settings.IsGroup;
    }

    /// <summary>All that the group's topic held when this leader started was passed on.</summary>
    /// <param name="hasJobs">False if the topic of the jobs has never had one, so that no progress in it can be lost.</param>
    public void OnHistoryRead(bool hasJobs)
    {
        _log.OnHistoryRead();
        ReviewSubjects();
        if (!hasJobs && !_log.IsWhole(_subject))
        {
            _log.Vouch(_subject);
            _owesSnapshot = true;
        }
    }

    public void OnSearched(long number)
    {
        _mayAnswer |= !Term.HasLease;
        Term.OnSearched(number);
    }

    /// <summary>Tells whether a dying job still needs its letter. A late acknowledgement may have finished it.</summary>
    public bool NeedsLetter(DyingJob job) => _assignments.IsCurrent(job.Assignment);

    /// <inheritdoc cref="Assignments.OnDeadLetter"/>
    public void OnDeadLetter(DyingJob job, bool isWritten)
    {
        _assignments.OnDeadLetter(job, isWritten);
        Workers.Wake(job.Assignment.Worker);
    }

    /// <summary>Returns the record to store next, or null. The host calls <see cref="OnStored"/> when it is durable.</summary>
    public OutgoingRecord? TryTakeRecord()
    {
        bool awaitsRecord = _isStoring || (Workers.ReadBack < Written && !_owesRecord);
        if (Term.Phase is TermPhase.Starting or TermPhase.Ended || Workers.IsClosed || awaitsRecord || _clock.NowMs < PauseEndMs)
        {
            return null;
        }

        Intake.Parts.FinishUnneeded();
        if (Workers.IsSafe && _isStopping && DeadLetters.Count == 0)
        {
            return LastRecord();
        }

        if (Workers.IsSafe && MayAssign)
        {
            _assigner.Assign();
        }

        bool isSnapshotDue = !_awaitsOwnSnapshot && (_owesSnapshot || _snapshots.IsDue(_clock.WallMs)) && MaySnapshot;
#if PLANTED
        isSnapshotDue &= !Crypto.Planted.Is("group-never-snapshots");
#endif
        Watermark? watermark = TakeWatermark(isLeaving: false);
        bool hasNewsForGroup = _settings.IsGroup && (isSnapshotDue || watermark is not null || HasOwnNews());
        return _changes.HasNews || (isSnapshotDue && _isSnapshotUrgent) || hasNewsForGroup
            ? Record(isSnapshotDue, isLeaving: false, watermark)
            : null;
    }

    public void OnStored() => _isStoring = false;

    void IProgressListener.OnFinished(JobRange range) => _jobs.OnFinished(range);

    void IProgressListener.OnMarked(JobId id, Mark mark)
    {
        Term.OnMark(mark);
        _jobs.OnMarked(id, mark);
        _assignments.OnMarked(id, mark);
        Intake.OnMarked(id, mark);
    }

    void IProgressListener.OnUnmarked(JobId id)
    {
        _assignments.OnFinished(id);
        Intake.OnUnmarked(id);
    }

    void IProgressListener.OnReset()
    {
        _assignments.OnReset();
        _jobs.Clear();
        _changes.Discard();
        if (Intake.Reading > 0)
        {
            Intake.Begin();
        }
    }

    private void OnRecord(GroupMessage message, ProgressRecord record, bool isLive)
    {
        foreach (ProgressSection section in record.Sections.Where(section => _settings.IsGroup && section.Subject == _subject))
        {
            Recorded.Merge(section with { Marks = [], Unhandled = [] });
        }

        Term.OnRecord(message, record.Member);
        if (!isLive)
        {
            return;
        }

        if (record.Member.Run == _run && message.Term.Own == Term.Header.Own)
        {
            Workers.ReadBack = record.Member.Number;
            _mayAnswer = true;
        }

        _awaitsOwnSnapshot &= record.Snapshot is null;
        _owesSnapshot |= record.Member.WantsSnapshot && _log.Knows(message.Subject) && _log.IsWhole(message.Subject);
    }

    private void OnLoss(bool wereUnread)
    {
        bool wasClaimed = Term.IsClaimed;
        Term.OnLoss(wereUnread);
        if (wasClaimed && !Term.IsClaimed)
        {
            Workers.Forget();
        }

        _unwholeSinceMs = null;
        _lastChance = null;
        _awaitsOwnSnapshot = false;
    }

    private bool IsAboutOwnTopic(GroupMessage message, LogEntry entry) =>
        (message.Subject == _subject && (entry.Record is not null || entry.Version1 is not null))
        || entry.Record?.Sections.Any(section => section.Subject == _subject) == true;

    /// <summary>A later record of the history may be a reset, so a claim counts only when all of it is read.</summary>
    private void ReviewSubjects()
    {
        if (_log.HasHistory && _log.ClaimIn(_subject) is { } claim)
        {
            Intake.Subjects.OnClaim(claim);
        }
    }

    /// <summary>A leader that lacks progress asks for a snapshot in its claim, and gives up when the others have had time to answer.</summary>
    private void ReviewWholeness()
    {
        if (!_isWhole || !Term.IsClaimed)
        {
            _isWhole = _log.IsWhole(_subject);
        }
#if PLANTED
        _isWhole |= Crypto.Planted.Is("group-ignores-gaps");
#endif
        if (_isWhole && Intake is { Reading: 0, Subjects.AreRefused: false })
        {
            Intake.Begin();
        }

        if (!_isWhole && Term.IsClaimed && _clock.NowMs - (_unwholeSinceMs ??= _clock.NowMs) >= SnapshotWaitMs)
        {
            HasLostProgress = Term.HasSearched(_lastChance ??= Term.Search());
        }
    }

    private void ReviewReading()
    {
        if (Intake.IsOutdated)
        {
            Workers.ReleaseUnsent();
            _jobs.Clear();
            Intake.Begin();
        }
        else if (Intake.Gap is not null)
        {
            Workers.ReleaseUnsent(only: Intake.IsLost);
        }

        Intake.ReviewDueJobs();
    }

    private bool HasOwnNews()
    {
        bool holdsJobs = _progress.Claimed.Count > 0;
#if PLANTED
        holdsJobs |= Crypto.Planted.Is("group-idle-heartbeats");
#endif
        return _owesRecord || (Term.Phase == TermPhase.Leading && (!_hasShownLeading || IsRosterDue()
            || (holdsJobs && _clock.NowMs - _recordedAtMs >= HeartbeatMs)));
    }

    private bool IsRosterDue() => Workers.HasNewRoster && _clock.NowMs - _rosterAtMs >= RosterEveryMs;

    private Watermark? TakeWatermark(bool isLeaving) =>
        _settings.IsGroup && Term.Phase == TermPhase.Leading ? _watermarks.TryTake(isUrgent: isLeaving) : null;

    private OutgoingRecord? LastRecord()
    {
        Workers.ReleaseUnsent();
        Workers.IsClosed = true;
        if (Written == 0 && !_changes.HasNews && !_isSnapshotUrgent)
        {
            return null;
        }

        bool isSnapshot = MaySnapshot && (_owesSnapshot || _snapshots.IsDueAtEnd(_clock.WallMs));
        return Record(isSnapshot, isLeaving: true, TakeWatermark(isLeaving: true));
    }

    private OutgoingRecord Record(bool isSnapshot, bool isLeaving, Watermark? watermark)
    {
        MemberState state = new()
        {
            Run = _run,
            Number = _changes.NextRecord,
            TimeMs = Math.Max(_clock.WallMs, 0),
            IsLeading = Term.Phase == TermPhase.Leading,
            IsLeaving = isLeaving,
            WantsSnapshot = !_isWhole && Term.Phase == TermPhase.Claiming,
        };
        _isStoring = true;
        _recordedAtMs = _clock.NowMs;
        _hasShownLeading = state.IsLeading;
        _owesRecord = false;
        _owesSnapshot &= !isSnapshot;
        _isSnapshotUrgent &= !isSnapshot;
        _awaitsOwnSnapshot |= isSnapshot;
        ProgressSection changes = _changes.Take(_subject);
#if PLANTED
        changes = Crypto.Planted.Is("group-records-list-all") ? _progress.ToSection(_subject) : changes;
        changes = Crypto.Planted.Is("group-records-forget-acks") ? changes with { Finished = [], Unhandled = [] } : changes;
        if (Crypto.Planted.Is("group-key-moves-before-its-result") && changes.Marks.Any(mark => _jobs.Find(mark.Id)?.Facts.Key > 0))
        {
            foreach (JobRange finished in changes.Finished.ToList())
            {
                _changes.Finish(finished);
            }

            changes = changes with { Finished = [] };
        }
#endif
        string claim = Intake.Subjects.Claim;
        ProgressRecord record = isSnapshot ? _log.Snapshot(state, header: (_subject, claim)) : new ProgressRecord(state, [changes]);
        IReadOnlyList<byte[]> parts = RecordCodec.Encode(record, _settings.PayloadBytesMax, Term.Header.Own);

        // Watermarks and the roster come first, so that a snapshot covers them and yet keeps them.
        if (watermark is not null)
        {
            parts = [(watermark with { Version = (Term.Header.Own, state.Number) }).Encode(), .. parts];
        }

        if (isSnapshot)
        {
            parts = [.. _log.EncodeWatermarks(_settings.Retention), .. parts];
        }

        if (!isLeaving && (IsRosterDue() || (isSnapshot && Workers.Count > 1)))
        {
            _rosterAtMs = _clock.NowMs;
            parts = [Workers.TakeRoster().Encode(_settings.PayloadBytesMax), .. parts];
        }

        return new OutgoingRecord(parts, isSnapshot, claim, Term.Header);
    }
}
