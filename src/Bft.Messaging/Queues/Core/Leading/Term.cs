namespace Bft.Messaging;

internal enum TermPhase
{
    /// <summary>The member reads the group's records.</summary>
    Starting,

    /// <summary>Its claim is on its way.</summary>
    Claiming,

    /// <summary>It has read its claim back, and waits out the leases of earlier terms.</summary>
    Waiting,

    Leading,

    /// <summary>It writes and says nothing more.</summary>
    Ended,
}

/// <summary>Q2: decides when a member leads, by the rules G1 and G2 of a gateway's runs.</summary>
/// <remarks>
/// The member claims a term above all that it has seen. It holds a lease while searches for the end of the group's topic find no higher
/// claim, and it leads once the leases of earlier terms are over. If records are deleted before it has read them, a higher claim may be
/// among them, so it claims again. A consumer without a group has no rival, and needs neither claim nor lease.
/// </remarks>
internal sealed class Term(ulong run, string subject, MemberClock clock, bool isGroup)
{
    /// <summary>A leader that has needed a lease for this long makes way for another.</summary>
    private const long UnleasedMaxMs = 10_000;

    private const int DeadMax = 64;

    private readonly Dictionary<StreamKey, Writer> _writers = []; // the last of each stream; bound: the streams of the group's topic
    private readonly Queue<ulong> _dead = new(); // bound: DeadMax
    private Lease _lease = new();
    private TermId _lastLed; // it had waited out all terms below it
    private long _highest; // of all topics
    private bool _hasLoss;
    private bool _mayHaveUnknownRival;
    private long _claimedAtMs;
    private long? _lastSearch; // the one that began after the wait
    private long _leaseSearch;
    private long _searched;
    private long? _unleasedSinceMs;
    private long? _leasedAtMs;
#if PLANTED
    private long? _ledAtMs;
#endif

    public TermPhase Phase { get; private set; }

    public TermId Id { get; private set; }

    /// <summary>Whether every later term will be a higher one.</summary>
    public bool IsClaimed => Phase is TermPhase.Waiting or TermPhase.Leading;

    /// <summary>Whether no later term can have begun to lead.</summary>
    public bool HasLease => IsClaimed && (!isGroup || _lease.Covers(clock.Now));

    /// <summary>Q6: the time for which it has held a lease. No worker is to blame for its silence during other times.</summary>
    public long LeasedMs { get; private set; }

    /// <summary>When this grows, the host passes on all that the group's topic holds by R11, and calls <see cref="OnSearched"/>.</summary>
    public long Searches { get; private set; }

    /// <summary>What each of its records says.</summary>
    public TermHeader Header => isGroup ? new TermHeader(Id.Counter, _highest) : default;

    /// <summary>Tells whether another process has continued a run's stream, which it can do only after that run's end.</summary>
    public bool IsDead(ulong other) => _dead.Contains(other);

    public bool HasSearched(long number) => _searched >= number;

    public void Claim()
    {
        bool isAgain = Id != default;
        _mayHaveUnknownRival = _hasLoss && (isAgain || _highest == 0 || _lastLed.Counter != _highest);
#if PLANTED
        _mayHaveUnknownRival &= !Crypto.Planted.Is("group-deleted-claim-forgotten");
#endif

        // The clock keeps the order when a purge has deleted the earlier terms.
        _highest = Math.Max(_highest + 1, clock.WallMs);
        Id = new TermId(_highest, run);
        Phase = isGroup ? TermPhase.Claiming : TermPhase.Leading;
        _lease = new Lease();
        _leaseSearch = 0;
        _lastSearch = null;
        _unleasedSinceMs = clock.NowMs;
    }

    public void End() => Phase = TermPhase.Ended;

    /// <summary>Takes each record of the group's topic.</summary>
    public void OnRecord(GroupMessage message, MemberState writer)
    {
        long named = Math.Max(message.Term.Own, message.Term.Highest);
#if PLANTED
        named = Crypto.Planted.Is("group-deleted-claim-forgotten") && message.Subject != subject ? 0 : named;
#endif
        _highest = Math.Max(_highest, named);
        if (writer.Run == 0 || !isGroup)
        {
            return;
        }

        if (_writers.Remove(message.Stream, out Writer before) && before.Id.Run != writer.Run)
        {
            NoteDead(before.Id.Run);
        }

        if (message.Subject == subject)
        {
            OnRecordOfTopic(message.Stream, new TermId(message.Term.Own, writer.Run), writer);
        }
    }

    /// <summary>A snapshot of another topic's leader can bring a later term's mark before that term's claim.</summary>
    public void OnMark(Mark mark)
    {
        _highest = Math.Max(_highest, mark.Term);
        if (Phase != TermPhase.Starting && mark.Term > Id.Counter)
        {
            End();
        }
    }

    /// <summary>Records of the group's topic are deleted.</summary>
    /// <param name="wereUnread">Whether this member may have missed one.</param>
    public void OnLoss(bool wereUnread)
    {
        _hasLoss = true;
        if (wereUnread && Phase is not (TermPhase.Starting or TermPhase.Ended))
        {
            Phase = TermPhase.Starting;
        }
    }

    /// <summary>Returns the number of a search that begins after this call.</summary>
    public long Search()
    {
        _lease.Renew();
        return Searches + 1;
    }

    public void OnSearched(long number)
    {
        _searched = number;
        if (number == _leaseSearch)
        {
            _lease.Extend();
        }
    }

    public void OnTimePassed()
    {
        LeasedMs += HasLease ? clock.NowMs - _leasedAtMs ?? 0 : 0;
        _leasedAtMs = HasLease ? clock.NowMs : null;
    }

    /// <param name="needsLease">Whether the leader has something to hand out or to confirm.</param>
    public void Advance(bool needsLease)
    {
        if (!isGroup || Phase is TermPhase.Starting or TermPhase.Ended)
        {
            return;
        }

        if (Phase == TermPhase.Waiting && HasLease && HasWaited())
        {
            Phase = TermPhase.Leading;
        }

        needsLease |= Phase != TermPhase.Leading;
        if (needsLease && IsClaimed)
        {
            _lease.Want(clock.Now);
        }

        // A search counts only after the claim has come back. Before that, a higher term might not see this one.
        if (IsClaimed && _searched == Searches && _lease.TryAsk(clock.Now))
        {
            _leaseSearch = ++Searches;
        }

        _unleasedSinceMs = needsLease && !HasLease ? _unleasedSinceMs ?? clock.NowMs : null;
#if PLANTED
        _unleasedSinceMs = Crypto.Planted.Is("group-leader-keeps-seats") ? null : _unleasedSinceMs;
#endif
        if (clock.NowMs - _unleasedSinceMs > UnleasedMaxMs)
        {
            End();
        }
    }

    private void OnRecordOfTopic(StreamKey stream, TermId term, MemberState writer)
    {
        _writers[stream] = new Writer(term, writer.IsLeaving);
#if PLANTED
        LeasedMs += Crypto.Planted.Is("group-outage-counts-as-silence") && Phase == TermPhase.Claiming && term == Id ? clock.WallMs - _ledAtMs ?? 0 : 0;
        _ledAtMs = writer.IsLeading ? writer.TimeMs : _ledAtMs;
#endif
        if (writer.IsLeading && term.Counter != 0 && term > _lastLed)
        {
            _lastLed = term;
        }

        // Marks are ordered by the counter alone, so two terms with the same one must not both lead.
        if (Phase != TermPhase.Starting && term != Id && term.Counter >= Id.Counter)
        {
            End();
        }
        else if (Phase == TermPhase.Claiming && term == Id)
        {
            Phase = TermPhase.Waiting;
            _claimedAtMs = clock.NowMs;
        }
    }

    private void NoteDead(ulong other)
    {
        _dead.Enqueue(other);
        if (_dead.Count > DeadMax)
        {
            _dead.Dequeue();
        }
    }

    /// <summary>G2: a search after the wait finds all that an earlier term has read back under its lease.</summary>
    private bool HasWaited()
    {
        bool hasRival = _mayHaveUnknownRival
            || _writers.Values.Any(writer => !writer.HasLeft && !(writer.Id < _lastLed) && writer.Id.Run != run);
#if PLANTED
        hasRival &= !Crypto.Planted.Is("group-leads-at-once");
#endif
        return !hasRival || (clock.NowMs - _claimedAtMs >= Lease.TakeOverWaitMs && HasSearched(_lastSearch ??= Search()));
    }

    private readonly record struct Writer(TermId Id, bool HasLeft);
}
