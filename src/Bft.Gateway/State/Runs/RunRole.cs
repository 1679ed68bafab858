using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

internal enum RunPhase
{
    /// <summary>The first search is finding the earlier runs.</summary>
    Starting,

    /// <summary>A standby watches the newest run.</summary>
    Waiting,

    /// <summary>The run has claimed the topic, and waits for the older runs.</summary>
    Claiming,

    /// <summary>The host loads the state, and then calls <see cref="RunRole.Activate"/>.</summary>
    Loading,

    Active,

    /// <summary>The run writes nothing more.</summary>
    Ended,
}

/// <summary>What the host must begin for the role. It repeats a search until that succeeds.</summary>
/// <param name="Search">Find the topic's end by R11, read up to there, and call <see cref="RunRole.OnSearched"/>.</param>
/// <param name="Write">Publish this, and call <see cref="RunRole.OnWritten"/>.</param>
/// <param name="HasNews">Whether <see cref="RunRole.IsSafe"/> may have become true for somebody.</param>
internal readonly record struct RunEffects(bool Search, OutgoingRecord? Write, bool HasNews);

/// <summary>Stands for all that a run had read, and had asked to be committed, at one moment.</summary>
internal readonly record struct Fence(long Commit, Moment At);

/// <summary>Decides when a gateway's process takes over, what it writes to its own topic, and what it may tell its clients.</summary>
/// <remarks>
/// This is rules G1 to G4. A run claims the topic with an id above all that it has seen. It holds a lease while searches find no
/// higher claim, and it waits out the leases of older runs before it loads the state. A confirm, the answer to a declaration and
/// a report to the witnesses each take a <see cref="Fence"/>, and leave only when that is safe. The role has no thread, socket
/// or clock. Its host holds the state's lock, and calls <see cref="Advance"/> after each input and after <see cref="PauseMs"/>.
/// </remarks>
/// <param name="store">The state.</param>
/// <param name="topic">The gateway's own topic.</param>
/// <param name="isStandby">Whether it shows that it is alive, and steps down when it is cut off.</param>
/// <param name="random">Tells it from another run with the same counter, and names its place. See <see cref="RunId.RandomOf"/>.</param>
internal sealed class RunRole(TopicStore store, Topic topic, bool isStandby, long random)
{
    private const int RecordIntervalMs = 500;
    private const int BusyPauseMs = 100;
    private const int IdlePauseMs = 1000;
    private const int CutOffAfterMs = 5000;

    private readonly KnownRuns _runs = new();
    private readonly Lease _lease = new();
    private readonly Standby _standby = new();
    private Commits? _commits;
    private RunId _run;
    private RunId _probed; // the newest run that this standby has asked for heartbeats
    private bool _isProbed; // by a standby, so this run must show that it is alive
    private bool _isStopping;
    private bool _hasNews;
    private Searching _searching;
    private StateRecord? _writing;
    private long _writtenAtMs = long.MinValue / 2;
    private long _searchedAtMs;
    private long? _claimedAtMs; // when the claim came back
    private long? _stoppedAtMs; // when the last commit was taken

    private enum Searching
    {
        No,
        ForRuns,
        ForLease,
    }

    /// <summary>Whether the run displaces a live one, and does not wait for its silence.</summary>
    public required bool ClaimsAtOnce { get; init; }

    public RunPhase Phase { get; private set; }

    /// <summary>How far the topic has been read.</summary>
    public Cursor Position { get; } = new(topic);

    /// <summary>The id of its claim.</summary>
    public RunId Id => _run;

    /// <summary>Whether a newer run has claimed the topic.</summary>
    public bool IsSuperseded { get; private set; }

    /// <summary>G4: whether a standby's run has given up, because it has not reached the witnesses for too long.</summary>
    public bool IsCutOff { get; private set; }

    /// <summary>Whether no later moment will be covered.</summary>
    public bool IsOver => IsSuperseded || _stoppedAtMs is not null || Phase == RunPhase.Ended;

    /// <summary>Whether only an input can give the run something to do.</summary>
    public bool IsIdle => Phase == RunPhase.Active && !isStandby && !_isProbed && !_isStopping && !_hasNews && !_lease.IsWanted
        && store.IsIdle && _commits!.IsIdle;

    public int PauseMs => IsIdle ? IdlePauseMs : BusyPauseMs;

    /// <summary>Whether the run has stopped with all its changes in the topic.</summary>
    public bool IsSaved => _commits?.IsLastReadBack == true;

    /// <inheritdoc cref="Commits.BeforeSnapshot"/>
    public Cursor? BeforeSnapshot =>
#if PLANTED
        Crypto.Planted.Is("gateway-releases-own-snapshot") ? Position.Copy() :
#endif
        _commits?.BeforeSnapshot;

    private static int WaitMs =>
#if PLANTED
        Crypto.Planted.Is("gateway-takes-over-at-once") ? 0 :
#endif
        Lease.TakeOverWaitMs;

    /// <summary>Returns a fence that becomes safe unless the run is over before.</summary>
    public Fence Mark(Moment now)
    {
        if (_lease.Want(now))
        {
            store.Wanted.Set();
        }

        return new Fence(store.Requested, now);
    }

    /// <summary>G3: tells whether every later run will load the fence's commit, and will find all that was read before it.</summary>
    public bool IsSafe(Fence fence) =>
#if PLANTED
        (Crypto.Planted.Is("gateway-confirms-uncommitted") && Covers(fence.At)) ||
#endif
        fence.Commit <= store.Committed && Covers(fence.At);

    /// <summary>G2: tells whether no later run had begun to serve at a moment. One need not wait for a run that has stopped.</summary>
    public bool Covers(Moment moment) => _lease.Covers(moment) && !(moment.MonotonicMs >= _stoppedAtMs);

    /// <summary>Begins to commit. The first commit is a snapshot, and no client may get anything before it is safe.</summary>
    public void Activate()
    {
        if (Phase == RunPhase.Loading)
        {
            Phase = RunPhase.Active;
            _commits = new Commits(store, _run);
            store.Request();
        }
    }

    /// <summary>Asks for the last commit. The run must give its clients nothing more.</summary>
    public void Stop()
    {
        _isStopping = true;
        store.Wanted.Set();
    }

    /// <summary>Takes the records of a batch that n − f witnesses hold. A batch may come twice.</summary>
    public void OnBatch(Slot batch, IEnumerable<StateRecord> records, Moment now)
    {
        OnPassed(batch.Stream, batch.Sequence.Following);
        foreach (StateRecord record in records)
        {
            OnRecord(record, now);
        }
    }

    /// <summary>Notes that the batches of a stream below a number are read or deleted.</summary>
    public void OnPassed(StreamId stream, Sequence next)
    {
        if (Position.PositionOf(stream).Next < next)
        {
            Position.Set(stream, new CursorPosition(next));
        }
    }

    /// <summary>A purge may have deleted the records so far.</summary>
    public void OnPurged() => _commits?.OnLost();

    public void OnSearched(Moment now)
    {
        if (_searching == Searching.ForLease && !IsSuperseded)
        {
            _lease.Extend();
            _hasNews = true;
        }

        _searching = Searching.No;
        _searchedAtMs = now.MonotonicMs;
        _standby.OnSearched(now);
        if (Phase == RunPhase.Starting)
        {
            Phase = RunPhase.Waiting;
        }
    }

    /// <param name="isCertified">False if the record may or may not reach the topic.</param>
    /// <param name="now">The time.</param>
    public void OnWritten(bool isCertified, Moment now)
    {
        if (_writing is { Kind: RecordKind.Probe })
        {
            _probed = isCertified ? _probed : default;
            _standby.Restart(now);
        }
        else if (_writing is { HasValues: true } && isCertified)
        {
            _commits!.OnCertified(now);
        }
        else if (_writing is { HasValues: true })
        {
            _commits!.OnLost();
        }

        _writing = null;
    }

    public RunEffects Advance(Moment now)
    {
        _hasNews |= _commits?.Advance(now, _lease) == true;
        ChangePhase(now);
        OutgoingRecord? write = _writing is null ? NextRecord(now) : null;
        if (write is not null)
        {
            _writing = write.Head;
            _writtenAtMs = now.MonotonicMs;
        }

        // A commit that needs no record may be safe at once.
        _hasNews |= _commits?.Advance(now, _lease) == true;
        RunEffects effects = new(_searching == Searching.No && TrySearch(now), write, _hasNews);
        _hasNews = false;
        return effects;
    }

    private void OnRecord(StateRecord record, Moment now)
    {
        if (record.Kind == RecordKind.Probe)
        {
            _isProbed |= Phase > RunPhase.Waiting;
            return;
        }

        _runs.Add(record);
        if (record.Run == _runs.Newest)
        {
            _standby.Restart(now);
        }

        if (Phase > RunPhase.Waiting && record.Run > _run)
        {
            IsSuperseded = true;
            _hasNews = true;
        }
        else if (record.Run == _run && _claimedAtMs is null)
        {
            _claimedAtMs = now.MonotonicMs;
            _searchedAtMs = now.MonotonicMs;
        }
        else if (record.Run == _run && record is { HasValues: true, IsLastPart: true })
        {
            _commits?.OnReadBack(record.Number, now);
        }
    }

    private void ChangePhase(Moment now)
    {
        if (Phase == RunPhase.Waiting && _searching == Searching.No
            && (ClaimsAtOnce || _runs.HaveStoppedFor(new RunId(0, random)) || _standby.IsRunSilent))
        {
            // The clock keeps the order when a purge has deleted the earlier runs' records.
            _run = new RunId(Math.Max(_runs.Newest.Counter + 1, now.WallMs), random);
#if PLANTED
            _run = Crypto.Planted.Is("gateway-id-from-clock") ? new RunId(now.WallMs, random) : _run;
#endif
            _writtenAtMs = long.MinValue / 2;
            Phase = RunPhase.Claiming;
        }

        if (Phase == RunPhase.Claiming && _lease.WasHeld && !IsSuperseded
            && (_runs.HaveStoppedFor(_run) || now.MonotonicMs - _claimedAtMs >= WaitMs))
        {
            Phase = RunPhase.Loading;
        }

        IsCutOff |= isStandby && _claimedAtMs is not null && Phase != RunPhase.Ended && now.MonotonicMs - _searchedAtMs > CutOffAfterMs;

        // A run that was superseded still saves its last acks, unless the newer one has loaded the state already.
        bool hasLastCommit = Phase == RunPhase.Active && !IsSaved && !(_runs.Writer > _run);
        if (Phase != RunPhase.Ended && (IsCutOff || ((_isStopping || IsSuperseded) && !hasLastCommit)))
        {
            Phase = RunPhase.Ended;
            _hasNews = true;
        }
    }

    private OutgoingRecord? NextRecord(Moment now)
    {
        bool isHeartbeatDue = now.MonotonicMs - _writtenAtMs >= RecordIntervalMs;
        bool needsRecord = (isStandby || _isProbed) && isHeartbeatDue;
#if PLANTED
        needsRecord &= !Crypto.Planted.Is("gateway-sends-no-heartbeats");
#endif
        bool isCommitDue = needsRecord || _commits?.NeedsSnapshot == true || store.TimeUntilCommit(now.MonotonicMs, RecordIntervalMs) == 0;
        switch (Phase)
        {
            case RunPhase.Waiting when _probed != _runs.Newest:
                _probed = _runs.Newest;
                return new OutgoingRecord(new StateRecord(RecordKind.Probe, IsLast: false, default, 0), []);
            case RunPhase.Claiming or RunPhase.Loading when isHeartbeatDue:
                // The claim is repeated, so that a standby sees that this run is alive.
                return new OutgoingRecord(new StateRecord(RecordKind.Claim, IsLast: false, _run, 0), []);
            case RunPhase.Active when _isStopping ? !_commits!.HasLast : isCommitDue:
                _stoppedAtMs ??= _isStopping ? now.MonotonicMs : null;
                _hasNews |= _isStopping;
                return _commits!.Take(now, Position, needsRecord, isLast: _isStopping);
            default:
                return null;
        }
    }

    private bool TrySearch(Moment now)
    {
        if (Phase == RunPhase.Starting || (Phase == RunPhase.Waiting && _writing is null && _standby.TryAsk(now)))
        {
            _searching = Searching.ForRuns;
        }
        else if (_claimedAtMs is not null && Phase != RunPhase.Ended)
        {
            // A search counts only after the claim has come back. Before that, a newer run might not see this one.
            if (isStandby || !_lease.WasHeld)
            {
                _lease.Want(now);
            }

            _searching = _lease.TryAsk(now) ? Searching.ForLease : Searching.No;
        }

        return _searching != Searching.No;
    }
}
