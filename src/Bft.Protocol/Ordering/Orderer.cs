using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Ordering;

/// <summary>What a host must do after a step of an orderer, in this order and before the next step.</summary>
internal sealed class OrdererEffects
{
    /// <summary>These must be durable before anything is published.</summary>
    public List<OrderRecord> Save { get; } = [];

    /// <summary>Whether they make all that was saved before needless.</summary>
    public bool IsCheckpoint { get; set; }

    public List<OrderRecord> Publish { get; } = [];

    /// <summary>Whether the ordered topic must be read again from the frontier. No batch of the old reading may follow.</summary>
    public bool ReadsAgain { get; set; }

    /// <summary>The time of the next step, unless an input comes first.</summary>
    public long WakeAtMs { get; set; } = long.MaxValue;
}

/// <summary>One orderer of one topic. <see cref="OrderVoter"/> has its votes, and this class decides when it writes.</summary>
/// <remarks>
/// The order's topic may lose any record, to retention, a purge or a restore. So an orderer relies only on its own disk, and
/// each record has its whole state. It repeats that while work waits too long, and the others answer with theirs.
/// </remarks>
internal sealed class Orderer
{
    public const long TimeoutMs = 3000;

    private const int DoublingsMax = 4;
    private const long BehindMs = 500;
    private const long AnswerMs = 1000;
    private const long FirstRereadMs = 30_000;

    private readonly ISigner _signer;
    private readonly ulong _closedUpTo;
    private readonly OrderLog _log;
    private readonly OrderBacklog _backlog = new();
    private readonly Proposals _proposals = new();
    private readonly OrderRequests _requests = new();
    private OrderVoter _voter;
    private OrdererEffects _effects = new();
    private long _nowMs;

    private (long Height, long SinceMs) _ordered;
    private (long SinceMs, long Term, int Repeats, int Rereads)? _wait;
    private (int Charter, long Term, long SinceMs)? _quorum;
    private (long Height, long AtMs) _published;
    private long? _otherWorkSinceMs;
    private long _repeatedAtMs;
    private long _committedAtMs;
    private long _nextSnapshotMs;
    private bool _owesAnswer;
    private bool _owesSnapshot;

    /// <param name="chain">The order, with its first charter.</param>
    /// <param name="signer">This orderer's key. It need not be in the charter yet, or any more.</param>
    /// <param name="saved">What earlier runs have saved, oldest first.</param>
    /// <param name="closedUpTo">See <see cref="OrderVoter.ClosedUpTo"/>.</param>
    public Orderer(CharterChain chain, ISigner signer, IEnumerable<OrderRecord> saved, ulong closedUpTo)
    {
        _signer = signer;
        _closedUpTo = closedUpTo;
        _log = new OrderLog(chain);
        OrderRecord? last = null;
        foreach (OrderRecord record in saved)
        {
            // The disk has a limit of its own.
            _log.TryAdd(signer.PublicKey, record with { Commit = null }, streamsMax: int.MaxValue);
            last = record;
        }

#if PLANTED
        last = Planted.Is("order-forgets-lock") && last is not null ? last with { Commit = null } : last;
#endif
        _log.TakeUnsaved();
        _log.HasJumped = false;
        _voter = NewVoter(last);

        // The last record may be saved and not published, and it may have the only proof of its final cut.
        _effects.Publish.AddRange(last is null ? [] : [last with { Proposal = null }]);
    }

    /// <summary>The charter that the topic's owner asks for.</summary>
    public Charter? Wanted
    {
        get;
        set => _voter.Wanted = field = value;
    }

    /// <summary>Whether this orderer approves that charter without its operator's command.</summary>
    public bool ApprovesWanted { get; set; }

    /// <summary>O8: how long the orderer may be silent, so that retention never deletes all its records.</summary>
    public long? RefreshMs { get; set; }

    /// <summary>The least time between a leader's cuts while more work keeps coming.</summary>
    public long PauseMs { get; init; }

    /// <summary>Whether the next step should save a checkpoint, because much has been saved since the last one.</summary>
    public bool NeedsCheckpoint { get; set; }

    /// <summary>Whether the topic has a vote of this key that this orderer does not remember.</summary>
    public bool HasTwin { get; private set; }

    public CutFinder Cuts => _log.Cuts;

    public Frontier Frontier => _log.Frontier;

    public PublicKey Leader => _voter.Leader;

    public long Term => _voter.Own.Term;

    public long WaitingBatches => _backlog.CountAbove(Frontier);

    public long? WaitingSinceMs => _wait?.SinceMs;

    /// <summary>Takes the slots of the ordered topic below an end, which are delivered or deleted.</summary>
    public void OnSlots(StreamHeader stream, Sequence end, Ancestor ancestor, long nowMs) =>
        _backlog.Add(stream, end, ancestor, Frontier, nowMs);

    public void OnPurged(ulong counter) => _backlog.OnPurged(counter, Frontier);

    /// <summary>O7: readers need a record with the last cut, also while the order is idle.</summary>
    public void OnRecordsPurged() => _owesAnswer |= Cuts.Top is not null;

    /// <summary>Takes a batch of the order's topic. Returns the number of its messages that are malformed or forged.</summary>
    public int OnRecords(PublicKey sender, Slot slot, IReadOnlyList<ReadOnlyMemory<byte>> messages)
    {
        OrderGenesis order = Cuts.Chain.Genesis;
        OrderRecord?[] records = [.. messages.Select(message => OrderRecord.Parse(message.Span, order))];
        _proposals.OnBatch(sender, slot, records);
        int bad = 0;
        for (int index = 0; index < records.Length; index++)
        {
            bool isGood = records[index] is { } record ? TryAdd(sender, record) : OrderRecord.IsOfOther(messages[index].Span, order);
            bad += isGood ? 0 : 1;
        }

        return bad;
    }

    /// <summary>Lets the next orderer lead at once, because this one is about to stop.</summary>
    public void Resign()
    {
        if (Leader == _signer.PublicKey && Cuts.Chain.Charter.Orderers.Count > 1)
        {
            _voter.CallForNextTerm();
        }
    }

    public OrdererEffects Step(long nowMs)
    {
        _nowMs = nowMs;
        if (ApprovesWanted)
        {
            _voter.Approve();
        }

        NoteProgress();
        Cut? proposal = Vote();
        OrdererState state = CheckTimeouts();
        proposal ??= Vote();
        Write(state, proposal);

        OrdererEffects effects = _effects;
        _effects = new OrdererEffects();
        return effects;
    }

    private OrderVoter NewVoter(OrderRecord? saved) =>
        new(saved ?? new OrderRecord(Cuts.Chain.Genesis.Id) { Replacements = Cuts.Chain.Replacements }, _signer, _log, _backlog, _proposals)
        {
            Wanted = Wanted,
            ClosedUpTo = _closedUpTo,
        };

    private bool TryAdd(PublicKey sender, OrderRecord record)
    {
        bool isValid = _log.TryAdd(sender, record);
        if (_voter.Own.Replacements.Count < Cuts.Chain.Number)
        {
            _voter = NewVoter(null);
            _voter.HasNews = true;
        }

        if (sender != _signer.PublicKey)
        {
            _requests.Add(sender, record.State);
        }
        else if (record.Replacements.Count == Cuts.Chain.Number)
        {
            HasTwin |= record.Accept?.Vote.Term > (_voter.Own.Accept?.Vote.Term ?? -1)
                || record.Commit?.Cut.Height > Math.Max(Cuts.Height, _voter.Own.Commit?.Cut.Height ?? 0);
        }

        return isValid && (record.Replacements.Count < Cuts.Chain.Number || _voter.TryAdd(sender, record));
    }

    /// <summary>Tells whether a time has come, and otherwise asks for a step then.</summary>
    private bool IsDue(long atMs)
    {
        if (atMs > _nowMs)
        {
            _effects.WakeAtMs = Math.Min(_effects.WakeAtMs, atMs);
        }

        return atMs <= _nowMs;
    }

    private void NoteProgress()
    {
        if (_ordered.Height != Frontier.Height)
        {
            _ordered = (Frontier.Height, _nowMs);
            _backlog.OnOrdered(Frontier);
        }

        if (_log.HasJumped)
        {
            // The subscription may be far behind the snapshot.
            ReadAgain();
            NeedsCheckpoint = true;
            _log.HasJumped = false;
        }

        // New orderers make a first cut at once, which shows that the old ones may stop.
        bool hasOtherWork = !_log.IsCurrent || _backlog.PurgedUpTo > Frontier.PurgedUpTo || _voter.Replacement is not null
            || Frontier.Cut?.Replacement is not null;
        _otherWorkSinceMs = hasOtherWork ? _otherWorkSinceMs ?? _nowMs : null;
        long? sinceMs = ((long?[])[_backlog.SinceMs, _otherWorkSinceMs]).Min();
#if PLANTED
        sinceMs = Planted.Is("order-any-cut-is-progress") && sinceMs < _ordered.SinceMs ? _ordered.SinceMs : sinceMs;
#endif
        if (sinceMs != _wait?.SinceMs)
        {
            _wait = sinceMs is { } since ? (since, Term, 0, 0) : null;
        }
    }

    private void ReadAgain()
    {
        _backlog.Forget();
        _effects.ReadsAgain = true;
    }

    private Cut? Vote()
    {
        // A lone batch goes at once. One that has come during the last cut waits for others, because each cut is costly.
        bool mayPropose = !(_wait?.SinceMs < _ordered.SinceMs) || IsDue(_committedAtMs + PauseMs);
        VotedCut? before = _voter.Own.Commit;
        Cut? proposal = _voter.Step(hasWork: _wait is not null, mayPropose);
        if (_voter.Own.Commit is { } after && !ReferenceEquals(after, before))
        {
            _committedAtMs = _nowMs;
        }

        // O6: a term's time runs only once a quorum is in it, so that terms do not pass while too few orderers run.
        if (_voter.HasQuorum && (_quorum?.Charter != Cuts.Chain.Number || _quorum?.Term != Term))
        {
            _quorum = (Cuts.Chain.Number, Term, _nowMs);
        }

        return proposal;
    }

    private OrdererState CheckTimeouts()
    {
        if (_wait is not { } wait)
        {
            return OrdererState.Normal;
        }

        long termTimeoutMs = TimeoutMs << (int)Math.Clamp(Term - wait.Term, 0, DoublingsMax);
        if (_log.IsCurrent && _voter.HasQuorum && IsDue(Math.Max(wait.SinceMs, _quorum!.Value.SinceMs) + termTimeoutMs))
        {
            _voter.CallForNextTerm();
        }

        // O2: the others may see less, because retention has deleted a link. A new reading shows this orderer the same.
        if (IsDue(wait.SinceMs + (FirstRereadMs << wait.Rereads)))
        {
            ReadAgain();
            wait.Rereads++;
        }

        long firstMs = _log.IsCurrent ? TimeoutMs : BehindMs;
        long intervalMs = Math.Min(firstMs << Math.Min(wait.Repeats, 2 * DoublingsMax), TimeoutMs << (DoublingsMax - 1));
        bool repeats = IsDue(Math.Max(wait.SinceMs, _repeatedAtMs) + intervalMs);
#if PLANTED
        repeats &= !Planted.Is("order-never-repeats") || !_log.IsCurrent;
#endif
        if (repeats)
        {
            wait.Repeats++;
            _repeatedAtMs = _nowMs;
            _voter.HasNews = true;
            _effects.WakeAtMs = _nowMs; // The next step finds the next timeouts.
        }

        _wait = wait;
        return !repeats ? OrdererState.Normal : _log.IsCurrent ? OrdererState.Waiting : OrdererState.Behind;
    }

    /// <summary>O7: a reader may lack a faulty orderer's vote, so a cut that not all have voted for needs its proof in a record.</summary>
    private bool OwesProof() =>
#if PLANTED
        !Planted.Is("order-last-cut-unproven") &&
#endif
        _published.Height < Cuts.Height && !Cuts.IsUnanimous && IsDue(_ordered.SinceMs + AnswerMs);

    private void Write(OrdererState state, Cut? proposal)
    {
        OrdererState requested = _requests.Take(Frontier.Height, _nowMs);
        _owesAnswer |= requested != OrdererState.Normal;
        _owesSnapshot |= requested == OrdererState.Behind;
        bool sendsSnapshot = _owesSnapshot && _log.IsCurrent && IsDue(_nextSnapshotMs);
        if (sendsSnapshot)
        {
            // A faulty orderer can ask all the time, so a large snapshot is sent less often.
            _effects.Publish.AddRange(_log.Snapshot());
            _nextSnapshotMs = _nowMs + AnswerMs + (Frontier.Cut?.Frontier.Streams ?? 0);
            _owesSnapshot = false;
        }

        // O7: a reader may read only a stream's last record, so that must have the commit. A snapshot has none.
        bool publishes = sendsSnapshot || _voter.HasNews || OwesProof() || (_owesAnswer && IsDue(_published.AtMs + AnswerMs))
            || (Cuts.Top is not null && RefreshMs is { } refreshMs && IsDue(_published.AtMs + refreshMs));
        OrderRecord own = _voter.Own with { Final = Cuts.Top, State = state, Proposal = proposal };
        if (publishes || NeedsCheckpoint || _log.ShouldSave)
        {
            List<OrderRecord> cuts = _log.TakeUnsaved();
            _effects.Save.AddRange([.. NeedsCheckpoint ? _log.Snapshot() : cuts, own]);
            _effects.IsCheckpoint = NeedsCheckpoint;
            NeedsCheckpoint = false;
        }

        if (publishes)
        {
            _effects.Publish.Add(own);
            _effects.WakeAtMs = Math.Min(_effects.WakeAtMs, _nowMs + RefreshMs ?? long.MaxValue);
            _published = (Cuts.Height, _nowMs);
            _voter.HasNews = false;
            _owesAnswer = false;
        }
    }
}
