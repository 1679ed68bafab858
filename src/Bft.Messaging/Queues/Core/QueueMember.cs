namespace Bft.Messaging;

/// <summary>The messages of one record. The host stores them in order.</summary>
internal sealed record OutgoingRecord(IReadOnlyList<byte[]> Parts, bool IsSnapshot, string Claim = SubjectClaim.Any);

/// <summary>
/// One member of a consumer group, as a pure state machine. It has no thread, clock or connection, so the simulator runs
/// the same code. A consumer without a group is a member that owns all partitions and keeps its records in a file.
/// </summary>
/// <remarks>
/// The host passes on every message of the group's topic, this member's own included, and stores one record at a time.
/// It reads the jobs as <see cref="Intake"/> says, and runs them as <see cref="Dispatcher"/> says.
/// </remarks>
internal sealed class QueueMember : IProgressListener
{
    private const long BurstMs = 5;

    private readonly QueueSettings _settings;
    private readonly string _subject;
    private readonly bool _isGroup;
    private readonly MemberClock _clock = new();
    private readonly GroupLog _log = new();
    private readonly ReplacedRecords _replaced = new();
    private readonly TopicProgress _progress;
    private readonly ProgressChanges _changes;
    private readonly SnapshotSchedule _snapshots;
    private readonly Membership _members;
    private readonly OpenJobs _jobs;
    private readonly JobAssigner _assigner;
    private readonly ClaimReview _claims;
    private MemberState _recorded = new();
    private string? _recordedClaim;
    private long _recordedAtMs;
    private long _stored;
    private long _storedAtMs;
    private long _lastWithChanges; // the number of the last record that changed the progress
    private long? _lastChance; // the catch-up after which missing progress counts as lost
    private bool _isWhole;
    private bool _needsReview;
    private bool _owesSnapshot;
    private bool _isSnapshotUrgent; // it is a reason for a record even without a group
    private bool _hasRecord; // of any member, about this topic
    private bool _awaitsOwnSnapshot; // it is written and not read back yet, so the schedule does not know of it

    /// <param name="run">A random number for this process, other than 0.</param>
    /// <param name="subject">Names the topic of the jobs in the group's records.</param>
    /// <param name="settings">The options and limits.</param>
    /// <param name="isGroup">Whether there may be other members.</param>
    public QueueMember(ulong run, string subject, QueueSettings settings, bool isGroup)
    {
        (_subject, _settings, _isGroup, _owesSnapshot) = (subject, settings, isGroup, !isGroup);
        _progress = _log.ProgressOf(subject);
        _changes = new ProgressChanges(_progress);
        _snapshots = new SnapshotSchedule(settings.Retention, run);
        _members = new Membership(run, _clock);
        _jobs = new OpenJobs(settings, _progress, _clock);
        _jobs.SetRun(run);
        Intake = new JobIntake(settings, _progress, _jobs, _changes);
        Dispatcher = new Dispatcher(settings, _jobs, _changes, _clock);
        _assigner = new JobAssigner(settings, _jobs, _changes, Dispatcher, _clock);
        _claims = new ClaimReview(_progress, _changes, _jobs, _members, isGroup);
        _progress.Listener = this;
    }

    public JobIntake Intake { get; }

    /// <summary>The progress in all topics of the group. Only the member may change it.</summary>
    public GroupLog Log => _log;

    public Dispatcher Dispatcher { get; }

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

    public int MemberCount => 1 + _members.Peers.Count;

    /// <summary>When this grows, the host passes on all that the group's topic holds, and calls <see cref="OnCaughtUp"/>.</summary>
    public long CatchUps => _members.CatchUps;

    /// <summary>Whether retention has deleted progress that no member could replace. The host must then stop.</summary>
    public bool HasLostProgress { get; private set; }

    /// <summary>R12: whether nobody has worked on the topic under this name yet. It counts once the history is passed on.</summary>
    public bool IsFirst => !_hasRecord && _log.IsWhole(_subject);

    /// <summary>Whether a job could come again, or count as crashed, if no further record were stored.</summary>
    public bool HasUnsavedWork => _changes.HasNews || _lastWithChanges > _stored || Dispatcher.Claims > 0;

    /// <summary>Whether the next tick can wait for a second, unless something else happens first.</summary>
    public bool IsIdle => _isWhole && _jobs.IsEmpty && !_needsReview && !HasUnsavedWork && !_claims.IsWorkElsewhere
        && _stored == _members.Written && Intake.PausedSender is null;

    /// <summary>The size of the progress, if it is too large for the retention of the group's topic.</summary>
    public long? OversizedBytes => _snapshots.IsAtRisk ? _snapshots.SnapshotBytes : null;

    /// <summary>A snapshot covers its own stream, where the journal's last process may have left a record that is still unread.</summary>
    private bool MaySnapshot => _log.IsWhole(_subject) && (_members.HasHeardItself || !_isGroup);

    private int Capacity => _isWhole ? Dispatcher.Capacity : 0;

    /// <summary>Sets the time. Call it before anything else, and whenever a delay is about to be computed.</summary>
    public void SetTime(long nowMs, long wallMs) => (_clock.NowMs, _clock.WallMs) = (nowMs, wallMs);

    /// <summary>Acts on the passing of time. Returns the deliveries whose handlers must be told to stop.</summary>
    public JobDelivery[] OnTick()
    {
        _jobs.OnTick();
        Review();
        Intake.OnTick(_clock.NowMs);
        return Dispatcher.TakeOverruns();
    }

    /// <summary>Takes a message of the group's topic. Returns false if it is malformed, and was ignored.</summary>
    /// <param name="message">The message.</param>
    /// <param name="isLive">False for what the topic held when this member started.</param>
    public bool OnMessage(GroupMessage message, bool isLive)
    {
        LogEntry entry = _log.OnMessage(message);
        _hasRecord = _hasRecord || IsAboutOwnTopic(message, entry);
        _replaced.OnMessage(message, entry);
        _snapshots.OnMessage(message, entry, isLive ? _clock.WallMs : Math.Min(_clock.WallMs, entry.Record?.Member.TimeMs ?? 0));
        if (_isGroup && entry.Record is { } read)
        {
            OnRecorded(read);
        }

        if (isLive && entry.Record is { } record)
        {
            if (record.Snapshot is not null)
            {
                _awaitsOwnSnapshot = false;
                _members.OnSnapshot(record.Member.Run);
            }

            _owesSnapshot |= record.Member.WantsSnapshot && CanAnswer(message.Subject);
        }

        if (_isGroup && string.Equals(message.Subject, _subject, StringComparison.Ordinal))
        {
            OnMemberRecord(message, entry, isLive);
        }

        ReviewSubjects();
        _needsReview = true;
        return !entry.IsMalformed;
    }

    /// <inheritdoc cref="GroupLog.OnGap"/>
    public void OnGap(StreamKey stream, ulong floor)
    {
        _log.OnGap(stream, floor);
        _members.OnGap();
        (_lastChance, _awaitsOwnSnapshot, _needsReview) = (null, false, true);
    }

    /// <summary>
    /// The group's own topic was purged. The member records its progress again, so that no job is repeated.
    /// </summary>
    public void OnRecordsPurged(IReadOnlyList<StreamKey> streams)
    {
        _log.OnPurged(streams);
        _replaced.OnPurged(streams);
        _snapshots.OnPurged(streams);
        _members.OnPurged(streams);
        _owesSnapshot |= streams.Count > 0 || _awaitsOwnSnapshot;
        (_lastChance, _awaitsOwnSnapshot, _needsReview) = (null, false, true);
    }

    /// <summary>Drops the jobs and the progress of purged streams. A running job goes on, and never comes again.</summary>
    public void OnJobsPurged(string subject, IReadOnlySet<StreamKey> streams, bool isFinal)
    {
        _log.ProgressOf(subject).Forget(streams, isFinal);
        Recorded.Forget(streams, isFinal);
        _jobs.Shares.OnPurged(streams);
        Intake.OnPurged(streams);
        (_owesSnapshot, _isSnapshotUrgent, _needsReview) = (true, true, true);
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

        _isSnapshotUrgent |= !_isGroup;
    }

    /// <summary>All that the group's topic held when this member started was passed on.</summary>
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

        Review();
    }

    public void OnCaughtUp(long number)
    {
        _members.OnCaughtUp(number);
        Review();
    }

    /// <summary>Begins the next delivery, or returns null.</summary>
    public JobDelivery? TryTake() => _isWhole && Intake is { Subjects.AreRefused: false, Gap: null } && (_members.HasLease || !_isGroup)
        ? Dispatcher.TryTake(_stored)
        : null;

    /// <summary>Returns the record to store next, or null. The host calls <see cref="OnStored"/> when it is durable.</summary>
    public OutgoingRecord? TryTakeRecord()
    {
        if (!_log.HasHistory || HasLostProgress || Intake.Subjects.AreRefused || _stored < _members.Written || !_members.MayWrite)
        {
            return null;
        }

        // A record for the first few acknowledgements of a burst would only make the next claims wait for it.
        if (Dispatcher.IsInBurst && _clock.NowMs - _storedAtMs < BurstMs)
        {
            return null;
        }

        if (_needsReview)
        {
            Review();
        }

        Intake.Parts.FinishUnneeded();
        Dispatcher.MeasureSpeed();
        _assigner.Claim();
        if (_isWhole && _members.HasLease)
        {
            _assigner.Lend(_members.Peers);
        }

        if (NeedsToKnowAllMembers())
        {
            _members.LearnWhoIsAlive();
        }

        bool isSnapshotDue = !_awaitsOwnSnapshot && (_owesSnapshot || _snapshots.IsDue(_clock.WallMs)) && MaySnapshot;
#if PLANTED
        isSnapshotDue &= !Crypto.Planted.Is("group-never-snapshots");
#endif
        return _changes.HasNews || (isSnapshotDue && _isSnapshotUrgent) || (_isGroup && (isSnapshotDue || HasMemberNews()))
            ? Record(isSnapshotDue, isLeaving: false)
            : null;
    }

    public void OnStored() => (_stored, _storedAtMs) = (_members.Written, _clock.NowMs);

    /// <summary>Gives back all jobs, and returns the last record. It marks only what was really delivered.</summary>
    /// <returns>Null if the member has nothing to record.</returns>
    public OutgoingRecord? End()
    {
        if (_members.Written == 0 && !_changes.HasNews)
        {
            return null;
        }

        Dispatcher.Stop();
        Intake.Parts.FinishUnneeded();
        foreach (JobId id in _progress.Claimed.Where(id => _progress.MarkOf(id)!.Value.Holder == _members.Run).ToArray())
        {
            _changes.Mark(id, _progress.MarkOf(id)!.Value.HeldBy(0));
        }

        return Record(MaySnapshot && (_owesSnapshot || _snapshots.IsDueAtEnd(_clock.WallMs)), isLeaving: true);
    }

    void IProgressListener.OnFinished(JobRange range) => _jobs.OnFinished(range);

    void IProgressListener.OnMarked(JobId id, Mark mark)
    {
        _jobs.OnMarked(id, mark);
        Intake.OnMarked(id, mark);
    }

    void IProgressListener.OnReset()
    {
        _jobs.Clear();
        _changes.Discard();
        if (Intake.Reading > 0)
        {
            Intake.Begin();
        }
    }

    private void OnRecorded(ProgressRecord record)
    {
        foreach (ProgressSection section in record.Sections.Where(section => section.Subject == _subject))
        {
            Recorded.Merge(section with { Marks = [], Unhandled = [] });
        }
    }

    private bool IsAboutOwnTopic(GroupMessage message, LogEntry entry) =>
        (message.Subject == _subject && (entry.Record is not null || entry.Version1 is not null))
        || entry.Record?.Sections.Any(section => section.Subject == _subject) == true;

    private bool CanAnswer(string subject) => _log.Knows(subject) && _log.IsWhole(subject);

    private void OnMemberRecord(GroupMessage message, LogEntry entry, bool isLive)
    {
        if (entry.Record is { } record)
        {
            _members.OnRecord(message.Stream, record.Member, isLive);
            if (isLive && !record.Member.IsLeaving)
            {
                Intake.Subjects.OnLiveMember(message.Claim);
            }
        }

        if (_jobs.Run != _members.Run)
        {
            _jobs.SetRun(_members.Run);
        }
    }

    /// <summary>A later record of the history may be a reset, so a claim counts only when all of it is read.</summary>
    private void ReviewSubjects()
    {
        if (_log.HasHistory && _log.ClaimIn(_subject) is { } claim)
        {
            Intake.Subjects.OnSettled(claim);
        }
    }

    private void Review()
    {
        if (!_log.HasHistory || Intake.Subjects.AreRefused)
        {
            return;
        }

        _needsReview = false;
        ReviewWholeness();
        if (_isWhole && Intake.Reading == 0)
        {
            Intake.Begin();
        }

        if (_isGroup)
        {
            _members.Review(_jobs.ReadyPartitions | _claims.Abandoned, mayOwn: _isWhole);
        }

        Intake.Await(_claims.Review());
        _assigner.ReleaseStaleClaims();
    }

    /// <summary>A member that lacks progress asks the others for a snapshot, and gives up when they have had time to answer.</summary>
    private void ReviewWholeness()
    {
        _isWhole = _log.IsWhole(_subject);
#if PLANTED
        _isWhole |= Crypto.Planted.Is("group-ignores-gaps");
#endif
        if (!_isWhole && _clock.NowMs - _members.RollCallHeardAtMs >= Membership.AnswerMs)
        {
            HasLostProgress = _members.HasCaughtUp(_lastChance ??= _members.CatchUp());
        }
    }

    /// <summary>
    /// Every member reads every answer to a roll call, so a newcomer to a large group calls one only when it needs help.
    /// </summary>
    private bool NeedsToKnowAllMembers() =>
        MemberCount <= _settings.SmallGroupMax || !_isWhole || (_members.HasLease && _assigner.HasJobsToLend);

    /// <summary>The number of idle handlers is news only while another member has work, so that an idle group writes nothing.</summary>
    private bool HasMemberNews()
    {
        int claims = Dispatcher.Claims + _claims.OwnUnread;
#if PLANTED
        claims += Crypto.Planted.Is("group-idle-heartbeats") ? 1 : 0;
#endif
        return _members.HasNews || _members.WantsRollCall || _recordedClaim != Intake.Subjects.Claim
            || (claims > 0 && _clock.NowMs - _recordedAtMs >= Membership.HeartbeatMs)
            || (_claims.IsWorkElsewhere && Math.Max(Capacity, claims) != Math.Max(_recorded.Capacity, claims))
            || (!_members.HasLease && _jobs.Ready.Count > 0 && _clock.NowMs - _recordedAtMs >= Membership.HeartbeatMs);
    }

    private OutgoingRecord Record(bool isSnapshot, bool isLeaving)
    {
        MemberState state = _members.NextState(expectsEcho: _isGroup);
        _recorded = state with
        {
            Capacity = Capacity,
            Prefetch = Dispatcher.Prefetch,
            IsLeaving = isLeaving,
            Dropped = isSnapshot ? [.. state.Dropped.Union(_members.DeadWriters)] : state.Dropped,
            WantsSnapshot = state.IsRollCall && !_isWhole && !isLeaving,
        };
        (_recordedAtMs, _owesSnapshot, _awaitsOwnSnapshot) = (_clock.NowMs, _owesSnapshot && !isSnapshot, _awaitsOwnSnapshot || isSnapshot);
        _isSnapshotUrgent &= !isSnapshot;
        _lastWithChanges = _changes.HasNews ? state.Number : _lastWithChanges;
        ProgressSection changes = _changes.Take(_subject);
#if PLANTED
        changes = Crypto.Planted.Is("group-records-list-all") ? _progress.ToSection(_subject) : changes;
        changes = Crypto.Planted.Is("group-stop-forgets-acks") && isLeaving ? changes with { Finished = [], Unhandled = [] } : changes;
#endif
        ProgressRecord record = isSnapshot ? _log.Snapshot(_recorded) : new ProgressRecord(_recorded, [changes]);
        _recordedClaim = Intake.Subjects.Claim;
        return new OutgoingRecord(RecordCodec.Encode(record, _settings.PayloadBytesMax), isSnapshot, _recordedClaim);
    }
}
