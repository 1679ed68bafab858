namespace Bft.Messaging;

/// <summary>Who is in a group, and which partitions this member may assign. There is no leader.</summary>
/// <remarks>
/// A member first records that it holds a partition, then catches up with the group's topic, and owns the partition only
/// if no other member holds it. Of two members that take one partition, at least one therefore sees the other.
/// An idle member writes nothing, so the others find a dead one by a roll call when a job has waited for it. A newcomer
/// also calls the roll once, to learn who is alive.
/// </remarks>
internal sealed class Membership(ulong run, MemberClock clock)
{
    /// <summary>A member is dropped only after it has been silent for this long.</summary>
    public const long SilenceMs = 10_000;

    /// <summary>How long members have to answer a roll call.</summary>
    public const long AnswerMs = 3000;

    /// <summary>A member with claims writes at least this often.</summary>
    public const long HeartbeatMs = 2000;

    /// <summary>A member begins no job unless it has heard a record of its own that is at most this old.</summary>
    private const long LeaseMs = SilenceMs / 2;

    /// <summary>A cluster that is always slow must not keep a dead member in the group for ever.</summary>
    private const int ExcusesMax = 2;

    private const int PeersMax = 1024;
    private const int GoneMax = 16_384;

    private readonly OrderedDictionary<ulong, Peer> _peers = []; // bound: PeersMax
    private readonly Dictionary<ulong, bool> _gone = []; // true if the run left cleanly; bound: GoneMax
    private readonly Queue<ulong> _goneOrder = new(); // bound: GoneMax
    private readonly Queue<(long Number, long AtMs)> _unheard = new(); // bound: the records of one lease
    private readonly Queue<(long CatchUp, ulong Partitions)> _taking = new(); // bound: the catch-ups in progress
    private readonly List<ulong> _dropped = []; // bound: PeersMax
    private readonly Dictionary<StreamKey, ulong> _lastWriters = []; // bound: the streams of the group's topic
    private readonly long[] _heldSince = new long[Partitions.Count]; // the number of the first record that holds each
    private long _leaseFromMs = long.MinValue / 2;
    private long _leaseCatchUp; // the catch-up that followed the lease's last lapse
    private long _caughtUp;
    private long _catchUpAtMs;
    private long _rollCallNumber;
    private ulong _held;
    private ulong _recorded; // held without a break since a record that this member has heard
    private ulong _confirmed; // and since a catch-up after that record
    private bool _mayBeDeleted; // another's snapshot may cover this member's last record, so retention may delete it
    private bool _owesRollCall = true; // it has called none since its start, or since it missed records
    private ulong? _assigned;
    private ulong[] _formerRuns = [];

    public ulong Run { get; private set; } = run;

    /// <summary>The number of the last record that this member has written.</summary>
    public long Written { get; private set; }

    public IReadOnlyCollection<Peer> Peers => _peers.Values;

    /// <summary>
    /// The dropped runs whose record is the last of a stream. A newcomer would wait for them unless a snapshot names them.
    /// </summary>
    public IEnumerable<ulong> DeadWriters => _lastWriters.Values.Where(one => HasLeftCleanly(one) == false).Take(PeersMax);

    /// <summary>The partitions whose jobs this member may assign.</summary>
    public ulong Owned => _confirmed & ~HeldByOthers;

    /// <summary>Whether this member has read its stream up to a record of its own.</summary>
    public bool HasHeardItself { get; private set; }

    /// <summary>After a lapse the others may have dropped this member, which it learns only from their streams.</summary>
    public bool HasLease => clock.NowMs - _leaseFromMs <= LeaseMs && HasCaughtUp(_leaseCatchUp);

    /// <summary>A member that cannot read must not write on, because it would not see that a snapshot is due.</summary>
    public bool MayWrite => !_unheard.TryPeek(out (long, long AtMs) oldest) || clock.NowMs - oldest.AtMs <= LeaseMs;

    public bool HasNews { get; set; } = true;

    public bool WantsRollCall { get; private set; }

    /// <summary>When this member last heard a roll call of its own, unless another is on its way.</summary>
    public long? RollCallHeardAtMs { get; private set; }

    /// <summary>The number of catch-ups that this member has asked its host for.</summary>
    public long CatchUps { get; private set; }

    private ulong HeldByOthers => _peers.Values.Aggregate(0UL, (mask, peer) => mask | (peer.State?.Held ?? 0));

    /// <summary>Returns null for a run that may be alive, and otherwise whether it left cleanly.</summary>
    public bool? HasLeftCleanly(ulong member) => _gone.TryGetValue(member, out bool isClean) ? isClean : null;

    public bool HasCaughtUp(long number) => _caughtUp >= number;

    /// <summary>Asks the host to pass on all that the group's topic holds now, and then to call <see cref="OnCaughtUp"/>.</summary>
    public long CatchUp()
    {
        _catchUpAtMs = _caughtUp == CatchUps ? clock.NowMs : _catchUpAtMs;
        return ++CatchUps;
    }

    public void OnCaughtUp(long number)
    {
        ExcuseIfSlow(_catchUpAtMs);
        (_caughtUp, _catchUpAtMs) = (number, clock.NowMs);
        while (_taking.TryPeek(out (long CatchUp, ulong) next) && next.CatchUp <= number)
        {
            _confirmed |= _taking.Dequeue().Partitions;
        }
    }

    /// <summary>Returns the peer that holds a job. Retention may have deleted all its records.</summary>
    public Peer PeerOf(ulong member)
    {
        if (!_peers.TryGetValue(member, out Peer? peer))
        {
            if (_peers.Count == PeersMax)
            {
                Drop(_peers.Values.MinBy(other => other.HeardAtMs)!.Run);
            }

            _peers.Add(member, peer = new Peer(member) { HeardAtMs = clock.NowMs });
        }

        return peer;
    }

    /// <param name="from">The record's stream.</param>
    /// <param name="state">What its writer says about itself.</param>
    /// <param name="isLive">False for history, which is no sign of life.</param>
    public void OnRecord(StreamKey from, MemberState state, bool isLive)
    {
        foreach (ulong dropped in state.Dropped)
        {
            Remove(dropped, isClean: false);
        }

        if (state.Run == 0)
        {
            return;
        }

        _lastWriters[from] = state.Run;
        if (_gone.ContainsKey(state.Run))
        {
            // The member has missed the news that it was dropped. This member's own former runs need none.
            if (isLive && !state.IsLeaving && !_gone[state.Run] && !_formerRuns.Contains(state.Run))
            {
                Drop(state.Run);
            }

            return;
        }

        // The stream's journal has passed to a new process, so the old one is dead.
        foreach (Peer replaced in _peers.Values.Where(peer => peer.Stream == from && peer.Run != state.Run).ToArray())
        {
            if (isLive)
            {
                // A member that has missed the old one's records cannot see that, so this one's next record says it.
                Drop(replaced.Run);
            }
            else
            {
                Remove(replaced.Run, isClean: false);
            }
        }

        if (state.Run == Run)
        {
            OnOwnRecord(state.Number);
        }
        else if (state.IsLeaving)
        {
            Remove(state.Run, isClean: true);
        }
        else
        {
            OnPeerRecord(from, state, isLive);
        }
    }

    public void OnSnapshot(ulong writer) => _mayBeDeleted |= writer != Run;

    /// <summary>A purge has deleted these streams of the group's topic.</summary>
    public void OnPurged(IEnumerable<StreamKey> streams)
    {
        foreach (StreamKey stream in streams)
        {
            _lastWriters.Remove(stream);
        }

        OnGap();
    }

    /// <summary>Retention has deleted records before they were read, and this member's own may be among them.</summary>
    public void OnGap()
    {
        _unheard.Clear();
        _rollCallNumber = 0;
        RollCallHeardAtMs = null;
        _owesRollCall = true;
        HasNews = true;
    }

    /// <summary>Makes the next record a roll call, unless this member has called one since it last missed records.</summary>
    public void LearnWhoIsAlive() => WantsRollCall |= _owesRollCall;

    /// <summary>Drops the members that are dead, and takes or gives up partitions.</summary>
    /// <param name="readyPartitions">The partitions in which a job is waiting for its owner.</param>
    /// <param name="mayOwn">Whether this member is able to assign jobs.</param>
    public void Review(ulong readyPartitions, bool mayOwn)
    {
        bool isUnheld = (readyPartitions & ~_held & ~HeldByOthers) != 0;
        foreach (Peer peer in _peers.Values.ToArray())
        {
            Watch(peer, isNeeded: peer.Claims > 0 || isUnheld || (readyPartitions & (peer.State?.Held ?? 0)) != 0);
        }

        _assigned ??= Partitions.AssignedTo(Run, _peers.Values.Where(peer => peer.State is not null).Select(peer => peer.Run));
        ulong assigned = mayOwn ? _assigned.Value : 0;
        Hold((_held & assigned) | (assigned & ~HeldByOthers));
        if (_mayBeDeleted)
        {
            TakeAgain(isNeeded: (readyPartitions & _held) != 0);
        }
    }

    /// <summary>Returns this member's part of its next record.</summary>
    /// <param name="expectsEcho">False for a consumer without a group, which has no lease to renew.</param>
    public MemberState NextState(bool expectsEcho)
    {
        MemberState state = new()
        {
            Run = Run,
            Number = ++Written,
            TimeMs = Math.Max(clock.WallMs, 0),
            Held = _held,
            IsRollCall = WantsRollCall,
            Dropped = [.. _dropped],
        };
        if (expectsEcho)
        {
            _unheard.Enqueue((Written, clock.NowMs));
        }

        _dropped.Clear();
        _owesRollCall &= !WantsRollCall;
        (_rollCallNumber, RollCallHeardAtMs) = WantsRollCall ? (Written, null) : (_rollCallNumber, RollCallHeardAtMs);
        (HasNews, WantsRollCall, _mayBeDeleted) = (false, false, false);
        return state;
    }

    private void OnOwnRecord(long number)
    {
        HasHeardItself = true;
        while (_unheard.TryPeek(out (long Number, long AtMs) written) && written.Number <= number)
        {
            bool hasLapsed = clock.NowMs - _leaseFromMs > LeaseMs;
#if PLANTED
            hasLapsed &= !Crypto.Planted.Is("group-wakes-unread");
#endif
            _leaseCatchUp = hasLapsed ? CatchUp() : _leaseCatchUp;
            _leaseFromMs = _unheard.Dequeue().AtMs;
            ExcuseIfSlow(written.AtMs);
            if (written.Number == _rollCallNumber)
            {
                OnOwnRollCall(written.AtMs);
            }
        }

        ulong recorded = Partitions.In(_held & ~_recorded).Where(partition => _heldSince[partition] <= number)
            .Aggregate(0UL, (mask, partition) => mask | Partitions.Bit(partition));
        if (recorded != 0)
        {
            _recorded |= recorded;
            _taking.Enqueue((CatchUp(), recorded));
        }
    }

    private void OnOwnRollCall(long writtenAtMs)
    {
        (_rollCallNumber, RollCallHeardAtMs) = (0, clock.NowMs);
        foreach (Peer peer in _peers.Values.Where(peer => !peer.IsLive || peer.HeardAtMs < writtenAtMs))
        {
            peer.AskedAtMs ??= clock.NowMs;
        }
    }

    private void OnPeerRecord(StreamKey from, MemberState state, bool isLive)
    {
        Peer peer = PeerOf(state.Run);
        if (state.Number <= peer.State?.Number)
        {
            return;
        }

        // A member that takes what this one holds has not heard of it.
        HasNews |= isLive && (state.IsRollCall || (state.Held & ~(peer.State?.Held ?? 0) & _held) != 0);
        _assigned = peer.State is null ? null : _assigned;
        (peer.State, peer.Stream, peer.IsLive, peer.AskedAtMs, peer.LastChance) = (state, from, peer.IsLive || isLive, null, null);
        peer.Excuses = 0;
        peer.HeardAtMs = clock.NowMs - (isLive ? 0 : Math.Clamp(clock.WallMs - state.TimeMs, 0, SilenceMs));
    }

    /// <summary>If the cluster was slow for this member, it may have been so for the others, and their time begins again.</summary>
    private void ExcuseIfSlow(long sinceMs)
    {
        if (clock.NowMs - sinceMs > AnswerMs)
        {
            foreach (Peer peer in _peers.Values.Where(peer => peer.Excuses < ExcusesMax))
            {
                peer.Excuses += peer.LastChance is null ? 0 : 1;
                (peer.HeardAtMs, peer.LastChance) = (clock.NowMs, null);
            }
        }
    }

    private void Watch(Peer peer, bool isNeeded)
    {
        peer.NeededSinceMs = isNeeded ? peer.NeededSinceMs ?? clock.NowMs : null;
        if (peer.AskedAtMs is not { } askedAtMs)
        {
            long waitedMs = clock.NowMs - Math.Max(peer.NeededSinceMs ?? clock.NowMs, peer.HeardAtMs);
            WantsRollCall |= _rollCallNumber == 0 && waitedMs >= SilenceMs - AnswerMs;
        }
        else if (clock.NowMs >= Math.Max(askedAtMs + AnswerMs, peer.HeardAtMs + SilenceMs) && HasCaughtUp(peer.LastChance ??= CatchUp()))
        {
            Drop(peer.Run);
        }
    }

    /// <summary>A newcomer may have found no record of this member, so its partitions count as newly taken.</summary>
    private void TakeAgain(bool isNeeded)
    {
        (ulong held, bool hasNews) = (_held, HasNews || isNeeded);
        if (_recorded != 0)
        {
            Hold(0);
            Hold(held);
        }

        HasNews = hasNews;
    }

    private void Hold(ulong partitions)
    {
        if (partitions == _held)
        {
            return;
        }

        foreach (int taken in Partitions.In(partitions & ~_held))
        {
            _heldSince[taken] = Written + 1;
        }

        for (int count = _taking.Count; count > 0; count--)
        {
            (long catchUp, ulong taking) = _taking.Dequeue();
            _taking.Enqueue((catchUp, taking & partitions));
        }

        (_held, _recorded, _confirmed, HasNews) = (partitions, _recorded & partitions, _confirmed & partitions, true);
    }

    private void Drop(ulong member)
    {
        Remove(member, isClean: false);
        if (!_dropped.Contains(member) && _dropped.Count < PeersMax)
        {
            _dropped.Add(member);
            HasNews = true;
        }
    }

    private void Remove(ulong member, bool isClean)
    {
        _assigned = _peers.Remove(member) ? null : _assigned;
        if (member != 0 && _gone.TryAdd(member, isClean))
        {
            _goneOrder.Enqueue(member);
            _ = _gone.Count > GoneMax && _gone.Remove(_goneOrder.Dequeue());
        }

        if (member == Run)
        {
            // The others have taken this run's jobs, so the process joins again as a new member.
            Hold(0);
            _formerRuns = [.. _formerRuns.TakeLast(8), Run];
            (Run, _assigned, _leaseFromMs) = (Partitions.Mix(Run) | 1, null, long.MinValue / 2);
            OnGap();
        }
    }
}
