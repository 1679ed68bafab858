namespace Bft.Messaging;

/// <summary>A worker's side of its sessions with a leader: the numbers of the frames, and the worker's lease.</summary>
/// <remarks>Nothing is sent twice within a session. If a frame is lost or late, the worker begins a new one.</remarks>
internal sealed class WorkerSession(ulong run, MemberClock clock)
{
    /// <summary>A worker reports at least this often.</summary>
    public const long HeartbeatMs = 2000;

    /// <summary>It outlasts a bid, so that a witness reports a silent leader before its workers suspect that witness.</summary>
    public const long AnswerTimeoutMs = 4000;

    /// <summary>Q6: a job begins only this soon after a report that the leader has confirmed.</summary>
    public const long LeaseMs = 5000;

    /// <summary>Without an answer for this long, a worker has just the time to reach its leader through another witness.</summary>
    private const long ContactMs = HeartbeatMs + AnswerTimeoutMs;

    private const int WindowBytesMax = 512 << 10;
    private const int WindowBytesMin = 16 << 10;

    /// <summary>A window that has shrunk doubles this often.</summary>
    private const long WidenEveryMs = 300_000;

    private (int Bytes, long SinceMs) _window = (WindowBytesMax, 0);
    private long _number = 1;
    private long _stamp;
    private long _reports;
    private long _heard;
    private long _answers;
    private Moment _sentAt;
    private Moment _heardSentAt;
    private Moment? _confirmedAt;
    private long _termHeardAtMs;
    private long? _contactEndsAtMs; // counts from the last report that was answered, or else from the first that was not

    /// <summary>The way to the leader, or null between two sessions.</summary>
    public FrameRoute? Route { get; private set; }

    /// <summary>The term of this session, or of the last.</summary>
    public TermId Term { get; private set; }

    /// <summary>About how much the leader may send at a time. It shrinks after a late answer, because the line may be slow.</summary>
    public int WindowBytes => (int)Math.Min(WindowBytesMax, (long)_window.Bytes << (int)Math.Min(8, (clock.NowMs - _window.SinceMs) / WidenEveryMs));

    public Knock Knock => new(run, _number);

    public bool IsOpening => Route is not null && _reports == 0;

    public bool MayReport => Route is not null && _heard == _reports;

    /// <summary>When the next heartbeat is due, or the answer is late.</summary>
    public long DueMs => _sentAt.MonotonicMs + (MayReport ? HeartbeatMs : AnswerTimeoutMs);

    /// <summary>When <see cref="TakeLateness"/> may become true, or the next heartbeat is due.</summary>
    public long NextMs => Math.Min(Route is null ? long.MaxValue : DueMs, _contactEndsAtMs ?? long.MaxValue);

    public bool HasLease =>
#if PLANTED
        Crypto.Planted.Is("group-worker-without-lease") ||
#endif
        clock.Now.IsBeforeEndOf(_confirmedAt, LeaseMs);

    /// <summary>Q8: a leader believes what a worker has said it holds, so the worker must not take jobs from an earlier one.</summary>
    public bool TryBegin(Greeting greeting, FrameRoute route)
    {
        bool isOutdated = greeting.Term < Term && clock.NowMs - _termHeardAtMs < Workers.SilenceMs;
        if (Route is not null || greeting.Worker != run || greeting.Session != _number || isOutdated)
        {
            return false;
        }

        Route = route;
        Term = greeting.Term;
        _termHeardAtMs = clock.NowMs;
        _stamp = greeting.Stamp;
        _reports = 0;
        _heard = 0;
        _answers = 0;
        return true;
    }

    /// <summary>Returns true if an answer is late, or if the leader has not been reached for long, in whatever sessions.</summary>
    public bool TakeLateness()
    {
        bool hasLostContact = clock.NowMs >= _contactEndsAtMs;
        bool isLate = hasLostContact || (Route is not null && !MayReport && clock.NowMs >= DueMs);
        _contactEndsAtMs = isLate ? null : _contactEndsAtMs;
        if (isLate && Route is not null)
        {
            _window = (Math.Max(WindowBytesMin, WindowBytes / 8), clock.NowMs);
        }

        return isLate;
    }

    public void End()
    {
        Route = null;
        _confirmedAt = null;
        _number++;
    }

    /// <summary>Returns the next report, for the worker to fill.</summary>
    public Report NextReport(Func<long, Opening> opening)
    {
        _sentAt = clock.Now;
        _contactEndsAtMs ??= clock.NowMs + ContactMs;
        _reports++;
        return new Report(run, _number, Term, _reports) { Seen = _answers, WindowBytes = WindowBytes, Opening = _reports == 1 ? opening(_stamp) : null };
    }

    /// <summary>Returns false unless the answer is this session's next one.</summary>
    public bool TryAccept(Answer answer)
    {
        if (Route is null || (answer.Worker, answer.Session, answer.Term, answer.Number) != (run, _number, Term, _answers + 1))
        {
            return false;
        }

        _answers++;
        _termHeardAtMs = clock.NowMs;
        if (answer.Heard == _reports)
        {
            _heard = _reports;
            _heardSentAt = _sentAt;
            _contactEndsAtMs = _sentAt.MonotonicMs + ContactMs;
        }

        if (answer.IsConfirmed)
        {
            _confirmedAt = _heardSentAt;
        }

        return true;
    }
}
